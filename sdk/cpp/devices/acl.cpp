// The driver for Ascend's cards. The program has called aclInit, since it has device memory. Copies are the
// synchronous ones, which take any host memory at any alignment.
#include <map>
#include <optional>

#include "core/boolean.h"
#include "devices/acl_calls.h"
#include "devices/driver.h"

namespace yr::devices {
namespace acl {
namespace {

constexpr size_t kBatch = 4096;  // copies in one call

class Ascend final : public Driver {
public:
    explicit Ascend(void *library) {
#define YR_BIND(symbol, required, parameters) Bind(symbol, library, #symbol, required);
        YR_ACL_CALLS(YR_BIND)
#undef YR_BIND
        if (!core::VariableIsOn("YR_DEVICE_ACL_BATCH")) aclrtMemcpyBatch = nullptr;  // CANN calls it experimental
    }

    const char *name() const override { return "ascend"; }

    int Current() override {
        int32_t device = -1;
        if (int result = aclrtGetDevice(&device); result != kNoContext) Must(result, "aclrtGetDevice");
        return device;
    }

    void Check(int device, const std::vector<Range> &blobs) override {
        Entered entered(*this, device);
        if (!aclrtPointerGetAttributes) return;
        for (Range blob : blobs) {
            Attributes of{};
            if (aclrtPointerGetAttributes(PointerTo(blob.address), &of)) continue;  // it cannot tell; the copy will
            if (of.location.type != kOnDevice || of.location.id != uint32_t(device)) NotOnDevice(blob, device);
        }
    }

    void Move(int device, Direction direction, const Copies &copies) override {
        Entered entered(*this, device);
        const int kind = direction == kToHost     ? kDeviceToHost
                         : direction == kToDevice ? kHostToDevice
                                                  : kDeviceToDevice;
        for (size_t first = 0; first < copies.size(); first += kBatch) {
            const Copies some(copies.begin() + first, copies.begin() + std::min(first + kBatch, copies.size()));
            if (direction != kWithinDevice && Batch(device, direction, some)) continue;
            for (const Copy &copy : some) {
                Must(aclrtMemcpy(PointerTo(copy.to), copy.size, PointerTo(copy.from), copy.size, kind), "aclrtMemcpy");
            }
        }
    }

    std::shared_ptr<void> Allocate(int device, uint64_t size) override {
        Entered entered(*this, device);
        void *address;
        Must(aclrtMalloc(&address, size, kHugePagesOnly), "aclrtMalloc");
        return std::shared_ptr<void>(address, [this, device](void *start) {
            Guard([&] {
                Entered entered(*this, device);
                aclrtFree(start);
            });
        });
    }

    std::shared_ptr<void> Enter(int device) override { return std::make_shared<Entered>(*this, device); }

private:
    // Sets the thread's current device for a scope.
    class Entered {
    public:
        Entered(Ascend &acl, int device) : acl_(acl), mode_(acl.aclmdlRICaptureThreadExchangeMode, kRelaxedCapture) {
            if (acl.aclrtGetCurrentContext(&before_)) before_ = nullptr;
            acl.Must(acl.aclrtSetCurrentContext(acl.ContextOf(device)), "aclrtSetCurrentContext");
            if (!before_) late_mode_.emplace(acl.aclmdlRICaptureThreadExchangeMode, kRelaxedCapture);
        }
        Entered(const Entered &) = delete;
        ~Entered() {
            if (before_) acl_.aclrtSetCurrentContext(before_);
        }

    private:
        Ascend &acl_;
        CaptureMode mode_;
        std::optional<CaptureMode> late_mode_;  // CANN refuses mode_ in a thread that has no context yet
        Context before_ = nullptr;
    };

    // False where the release or the card has no batches, or one of the copies fails.
    bool Batch(int device, Direction direction, const Copies &copies) {
        if (!aclrtMemcpyBatch || copies.size() < 2) return false;
        std::vector<void *> to, from;
        std::vector<size_t> sizes;
        for (const Copy &copy : copies) {
            to.push_back(PointerTo(copy.to));
            from.push_back(PointerTo(copy.from));
            sizes.push_back(copy.size);
        }
        BatchAttributes way{{0, kOnHost}, {uint32_t(device), kOnDevice}, {}};
        if (direction == kToDevice) std::swap(way.to, way.from);
        size_t first = 0, failed = 0;
        return !aclrtMemcpyBatch(to.data(), sizes.data(), from.data(), sizes.data(), to.size(), &way, &first, 1,
                                 &failed);
    }

    // aclrtSetDevice counts its calls, so it is called once for each device.
    Context ContextOf(int device) {
        Lock lock(mutex_);
        if (!contexts_.count(device)) {
            Context context;
            Must(aclrtSetDevice(device), "aclrtSetDevice");
            Must(aclrtGetCurrentContext(&context), "aclrtGetCurrentContext");
            contexts_[device] = context;
        }
        return contexts_[device];
    }

    void Must(int result, const char *what) {
        if (result == kOutOfMemory) throw Error(YR_NO_MEMORY, std::string(what) + ": the device's memory is full");
        if (result) throw Error(YR_ACL_ERROR, std::string(what) + " failed with error " + std::to_string(result));
    }

#define YR_DECLARE(symbol, required, parameters) int(*symbol) parameters = nullptr;
    YR_ACL_CALLS(YR_DECLARE)
#undef YR_DECLARE

    std::mutex mutex_;
    std::map<int, Context> contexts_;
};

}  // namespace
}  // namespace acl

std::unique_ptr<Driver> AscendDriver(void *library) { return std::make_unique<acl::Ascend>(library); }

}  // namespace yr::devices
