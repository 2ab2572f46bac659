// The driver for NVIDIA's cards. It works in each device's primary context, which is the one that CUDA's runtime and
// PyTorch use, and on the calling thread's own stream.
#include <cstring>
#include <map>

#include "devices/cuda_calls.h"
#include "devices/driver.h"

namespace yr::devices {
namespace cuda {
namespace {

const Stream kStream = reinterpret_cast<Stream>(kStreamOfThread);

// An allocation, as another process opens it.
struct Exported {
    IpcHandle handle;
    Pointer base;
};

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
        Batch(copies, [&](const Copy &copy) {
            return direction == kToHost ? cuMemcpyDtoHAsync_v2(PointerTo(copy.to), copy.from, copy.size, kStream)
                                        : cuMemcpyHtoDAsync_v2(copy.to, PointerTo(copy.from), copy.size, kStream);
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
        return Pin(start, [this, context = entered.context](char *start) {
            Lock lock(mutex_);
            if (--pins_[start] > 0) return;
            pins_.erase(start);
            Context popped;
            if (cuCtxPushCurrent_v2(context)) return;
            cuMemHostUnregister(start);
            cuCtxPopCurrent_v2(&popped);
        });
    }

    // Fails for memory of pools and of cuMemMap.
    bool Export(int device, Range range, std::string &handle) override {
        Entered entered(*this, device);
        Exported exported{};
        size_t size = 0;
        if (cuMemGetAddressRange_v2(&exported.base, &size, range.address)) return false;
        if (range.address + range.size > exported.base + size) return false;
        if (cuIpcGetMemHandle(&exported.handle, exported.base)) return false;
        handle.assign(reinterpret_cast<const char *>(&exported), sizeof exported);
        return true;
    }

    std::unique_ptr<Window> Open(int device, const Process &process) override {
        const Process own = Process::Own();
        return std::make_unique<Ipc>(*this, device, process.pid == own.pid && process.mark == own.mark);
    }

private:
    // Makes a device the thread's own, and leaves the thread as it was.
    struct Entered {
        Entered(Cuda &cuda, int device) : cuda(cuda), context(cuda.ContextOf(device)) {
            cuda.Must(cuda.cuCtxPushCurrent_v2(context), "cuCtxPushCurrent");
        }
        Entered(const Entered &) = delete;
        ~Entered() { cuda.cuCtxPopCurrent_v2(&context); }

        Cuda &cuda;
        Context context;
    };

    // Lives for one transfer: an allocation that stayed open here could not be freed by its owner.
    class Ipc final : public Window {
    public:
        Ipc(Cuda &cuda, int device, bool own) : cuda_(cuda), entered_(cuda, device), own_(own) {}

        ~Ipc() override {
            for (const auto &[handle, base] : open_) cuda_.cuIpcCloseMemHandle(base);
        }

        void Read(const Copies &copies, const std::vector<std::string> &handles) override {
            Copies here = copies;
            for (size_t i = 0; !own_ && i < here.size(); i++) here[i].from = Translate(here[i].from, handles[i]);
            cuda_.Batch(here, [&](const Copy &c) { return cuda_.cuMemcpyDtoDAsync_v2(c.to, c.from, c.size, kStream); });
        }

    private:
        Pointer Translate(Pointer address, const std::string &handle) {
            Exported exported;
            if (handle.size() != sizeof exported) throw Error(YR_MALFORMED, "the holder sent no handle of CUDA");
            std::memcpy(&exported, handle.data(), sizeof exported);
            if (!open_.count(handle)) {
                Pointer base;
                cuda_.Must(cuda_.cuIpcOpenMemHandle_v2(&base, exported.handle, kLazyPeerAccess), "cuIpcOpenMemHandle");
                open_[handle] = base;
            }
            return open_[handle] + (address - exported.base);
        }

        Cuda &cuda_;
        Entered entered_;
        const bool own_;  // a process cannot open its own handles, and need not
        std::map<std::string, Pointer> open_;
    };

    // Queues all copies and waits once, also after a failure: nothing may be under way when this returns.
    template <typename Queue>
    void Batch(const Copies &copies, Queue queue) {
        int result = 0;
        for (size_t i = 0; i < copies.size() && !result; i++) result = queue(copies[i]);
        const int finished = cuStreamSynchronize(kStream);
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
};

}  // namespace
}  // namespace cuda

std::unique_ptr<Driver> CudaDriver(void *library) { return std::make_unique<cuda::Cuda>(library); }

}  // namespace yr::devices
