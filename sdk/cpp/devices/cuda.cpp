// The driver for NVIDIA's cards. It works in each device's primary context, which is the one that CUDA's runtime and
// PyTorch use, and on non-blocking streams, which do not synchronize with the program's default stream.
#include <cstddef>
#include <cstring>
#include <functional>
#include <map>
#include <thread>
#include <tuple>

#include "devices/cuda_calls.h"
#include "devices/driver.h"

namespace yr::devices {
namespace cuda {
namespace {

constexpr int64_t kMappingIdleMs = 1000;  // short, because a mapping keeps memory that its owner has freed
constexpr auto kRetryOpenAfter = 60s;

// An allocation, as another process opens it.
struct Exported {
    IpcHandle handle;
    Pointer base;
    unsigned long long buffer_id;  // tells apart allocations at one address; older holders do not send it
};

// Another process's allocation that is open in this one.
struct Mapping {
    Exported exported;
    Pointer base;
    int transfers;  // that use it
    Time expires;   // once no transfer uses it
};

using MappingKey = std::tuple<int, std::string, std::string>;  // this device, the holder's mark, the exported bytes

class Cuda final : public Driver {
public:
    explicit Cuda(void *library) {
#define YR_BIND(symbol, parameters) Bind(symbol, library, #symbol);
        YR_CUDA_CALLS(YR_BIND)
#undef YR_BIND
        if (int result = cuInit(0)) {
            throw Error(YR_NO_DEVICE, "no device driver: cuInit gave " + NameOf(result) +
                                          "; check nvidia-smi, or set YR_DEVICE=host for memory of the process");
        }
    }

    const char *name() const override { return "cuda"; }

    int Current() override {
        int device = -1;
        if (int result = cuCtxGetDevice(&device); result != kNoContext) Must(result, "cuCtxGetDevice");
        return device;
    }

    void Check(int device, const std::vector<Range> &blobs) override {
        Entered entered(*this, device);
        for (Range blob : blobs) {
            for (Pointer byte : {blob.address, blob.address + blob.size - 1}) {
                int on = -1;
                if (cuPointerGetAttribute(&on, kDeviceOrdinal, byte) || on != device) NotOnDevice(blob, device);
            }
        }
    }

    void Move(int device, Direction direction, const Copies &copies) override {
        Entered entered(*this, device);
        Batch(device, copies, [&](const Copy &copy, Stream stream) {
            if (direction == kWithinDevice) return cuMemcpyDtoDAsync_v2(copy.to, copy.from, copy.size, stream);
            return direction == kToHost ? cuMemcpyDtoHAsync_v2(PointerTo(copy.to), copy.from, copy.size, stream)
                                        : cuMemcpyHtoDAsync_v2(copy.to, PointerTo(copy.from), copy.size, stream);
        });
    }

    // Threads that copy the same value share its registration. It is not kept, because the mapping may go.
    Pin PinHost(int device, Range host, bool read_only) override {
        Entered entered(*this, device);
        Lock lock(mutex_);
        char *start = PointerTo(host.address);
        if (!pins_.count(start) && cuMemHostRegister_v2(start, host.size, kPortable | (read_only ? kReadOnly : 0))) {
            return nullptr;
        }
        pins_[start]++;
        return Pin(start, [this, device](char *start) {
            Guard([&] {
                Entered entered(*this, device);
                Lock lock(mutex_);
                if (--pins_[start] > 0) return;
                pins_.erase(start);
                cuMemHostUnregister(start);
            });
        });
    }

    std::shared_ptr<void> Allocate(int device, uint64_t size) override {
        Entered entered(*this, device);
        Pointer address;
        Must(cuMemAlloc_v2(&address, size), "cuMemAlloc");
        return std::shared_ptr<void>(PointerTo(address), [this, device](void *start) {
            Guard([&] {
                Entered entered(*this, device);
                cuMemFree_v2(AddressOf(start));
            });
        });
    }

    std::shared_ptr<void> Enter(int device) override { return std::make_shared<Entered>(*this, device); }

    // Fails for memory of pools and of cuMemMap.
    bool Export(int device, Range range, std::string &handle) override {
        Entered entered(*this, device);
        Exported exported{};
        size_t size = 0;
        if (cuMemGetAddressRange_v2(&exported.base, &size, range.address)) return false;
        if (range.address + range.size > exported.base + size) return false;
        if (cuIpcGetMemHandle(&exported.handle, exported.base)) return false;
        if (cuPointerGetAttribute(&exported.buffer_id, kBufferId, exported.base)) return false;
        handle.assign(reinterpret_cast<const char *>(&exported), sizeof exported);
        return true;
    }

    std::unique_ptr<Window> Open(int device, const Process &process) override {
        {
            Lock lock(mappings_mutex_);
            for (auto at = refused_.begin(); at != refused_.end();)
                at = at->second < Clock::now() ? refused_.erase(at) : std::next(at);
            if (refused_.count({device, process.mark})) return nullptr;
        }
        return std::make_unique<Ipc>(*this, device, process.mark, process.IsOwn());
    }

private:
    // Sets the thread's current device for a scope.
    struct Entered {
        Entered(Cuda &cuda, int device)
            : cuda(cuda),
              mode(cuda.cuThreadExchangeStreamCaptureMode, kRelaxedCapture),
              context(cuda.ContextOf(device)) {
            cuda.Must(cuda.cuCtxPushCurrent_v2(context), "cuCtxPushCurrent");
        }
        Entered(const Entered &) = delete;
        ~Entered() { cuda.cuCtxPopCurrent_v2(&context); }

        Cuda &cuda;
        CaptureMode mode;
        Context context;
    };

    // The mappings that one transfer uses.
    class Ipc final : public Window {
    public:
        Ipc(Cuda &cuda, int device, std::string holder, bool own)
            : cuda_(cuda), entered_(cuda, device), device_(device), holder_(std::move(holder)), own_(own) {}

        ~Ipc() override {
            for (const auto &one : open_) Guard([&] { cuda_.Release(*one.second); });
        }

        void Read(const Copies &copies, const std::vector<std::string> &handles) override {
            Copies here = copies;
            for (size_t i = 0; !own_ && i < here.size(); i++) here[i].from = Translate(here[i].from, handles[i]);
            cuda_.Batch(device_, here, [&](const Copy &c, Stream stream) {
                return cuda_.cuMemcpyDtoDAsync_v2(c.to, c.from, c.size, stream);
            });
        }

    private:
        Pointer Translate(Pointer address, const std::string &handle) {
            if (!open_.count(handle)) open_.emplace(handle, &cuda_.Acquire(device_, holder_, handle));
            const Mapping &mapping = *open_[handle];
            return mapping.base + (address - mapping.exported.base);
        }

        Cuda &cuda_;
        Entered entered_;
        const int device_;
        const std::string holder_;
        const bool own_;  // a process cannot open its own handles, and need not
        std::map<std::string, Mapping *> open_;
    };

    // Opening a handle takes far longer than a small copy, so transfers share mappings.
    Mapping &Acquire(int device, const std::string &holder, const std::string &handle) {
        Exported exported{};
        if (handle.size() != sizeof exported && handle.size() != offsetof(Exported, buffer_id)) {
            throw Error(YR_MALFORMED, "the holder sent no handle of CUDA");
        }
        std::memcpy(&exported, handle.data(), handle.size());
        const MappingKey key{device, holder, handle};
        Lock lock(mappings_mutex_);
        if (!mappings_.count(key)) {
            CloseIdle([&](const Mapping &old) { return old.exported.base == exported.base; });  // it was freed
            Pointer base;
            int result = cuIpcOpenMemHandle_v2(&base, exported.handle, kLazyPeerAccess);
            if (result && CloseIdle([](const Mapping &) { return true; })) {  // a freed allocation may overlap this one
                result = cuIpcOpenMemHandle_v2(&base, exported.handle, kLazyPeerAccess);
            }
            if (result) refused_[{device, holder}] = Clock::now() + kRetryOpenAfter;
            Must(result, "cuIpcOpenMemHandle");
            mappings_[key] = {exported, base, 0, {}};
        }
        Mapping &mapping = mappings_[key];
        mapping.transfers++;
        return mapping;
    }

    void Release(Mapping &mapping) {
        Lock lock(mappings_mutex_);
        mapping.transfers--;
        mapping.expires = Clock::now() + idle_time_;
        if (idle_time_ == 0ms || !mapping.exported.buffer_id) {
            CloseIdle([&](const Mapping &one) { return &one == &mapping; });
        } else if (!expiring_) {
            StartThread("yr.unmap", [this] { Expire(); }).detach();  // the driver is never destroyed
            expiring_ = true;
        }
    }

    // Runs while there are mappings.
    void Expire() {
        for (bool more = true; more;) {
            std::this_thread::sleep_for(idle_time_ / 4 + 1ms);
            Lock lock(mappings_mutex_);
            CloseIdle([now = Clock::now()](const Mapping &one) { return one.expires <= now; });
            more = expiring_ = !mappings_.empty();
        }
    }

    // Closes the unused mappings that match, and returns whether there were any. The caller holds mappings_mutex_.
    bool CloseIdle(const std::function<bool(const Mapping &)> &match) {
        const size_t before = mappings_.size();
        for (auto at = mappings_.begin(); at != mappings_.end();) {
            const auto one = at++;
            if (one->second.transfers > 0 || !match(one->second)) continue;
            Guard([&] {
                Entered entered(*this, std::get<int>(one->first));
                cuIpcCloseMemHandle(one->second.base);
            });
            mappings_.erase(one);
        }
        return mappings_.size() < before;
    }

    Stream TakeStream(int device) {
        Lock lock(mutex_);
        if (auto idle = streams_.extract(device)) return idle.mapped();
        Stream stream;
        Must(cuStreamCreate(&stream, kNonBlocking), "cuStreamCreate");
        return stream;
    }

    // Queues all copies and waits once, also after a failure: nothing may be under way when this returns.
    template <typename Queue>
    void Batch(int device, const Copies &copies, Queue queue) {
        const Stream stream = TakeStream(device);
        int result = 0;
        for (size_t i = 0; i < copies.size() && !result; i++) result = queue(copies[i], stream);
        const int finished = cuStreamSynchronize(stream);
        Lock lock(mutex_);
        streams_.emplace(device, stream);
        Must(result ? result : finished, "a copy");
    }

    Context ContextOf(int ordinal) {
        Lock lock(mutex_);
        if (!contexts_.count(ordinal)) {
            int device;
            Context context;
            if (cuDeviceGet(&device, ordinal))
                throw Error(YR_NO_DEVICE, "CUDA has no device " + std::to_string(ordinal));
            Must(cuDevicePrimaryCtxRetain(&context, device), "cuDevicePrimaryCtxRetain");
            contexts_[ordinal] = context;
        }
        return contexts_[ordinal];
    }

    std::string NameOf(int result) {
        const char *name = nullptr;
        return cuGetErrorName(result, &name) || !name ? "error " + std::to_string(result) : name;
    }

    void Must(int result, const char *what) {
        if (result == kOutOfMemory) throw Error(YR_NO_MEMORY, std::string(what) + ": the device's memory is full");
        if (result) throw Error(YR_CUDA_ERROR, std::string(what) + " failed with " + NameOf(result));
    }

#define YR_DECLARE(symbol, parameters) int(*symbol) parameters = nullptr;
    YR_CUDA_CALLS(YR_DECLARE)
#undef YR_DECLARE

    std::mutex mutex_;
    std::map<int, Context> contexts_;
    std::map<char *, int> pins_;
    std::multimap<int, Stream> streams_;  // the idle ones, by device

    const std::chrono::milliseconds idle_time_{EnvMs("YR_DEVICE_IPC_CACHE_MS", kMappingIdleMs)};
    std::mutex mappings_mutex_;  // protects the rest; taken before mutex_
    std::map<MappingKey, Mapping> mappings_;
    std::map<std::pair<int, std::string>, Time> refused_;  // until when a device does not open a holder's handles
    bool expiring_ = false;                                // a thread runs Expire
};

}  // namespace
}  // namespace cuda

std::unique_ptr<Driver> CudaDriver(void *library) { return std::make_unique<cuda::Cuda>(library); }

}  // namespace yr::devices
