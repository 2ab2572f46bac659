// The interface between device objects and a kind of memory. Nothing above it touches a device address.
#pragma once

#include <memory>
#include <vector>

#include "core/base.h"
#include "yr/core/devices.h"

namespace yr::devices {

using namespace core;

struct Range {
    uint64_t address = 0, size = 0;
};

struct Copy {
    uint64_t to, from, size;
};

using Copies = std::vector<Copy>;

// The copies that put ranges into a buffer, one after the other, and those that take them out.
Copies Gather(uint64_t buffer, const std::vector<Range> &ranges);
Copies Scatter(uint64_t buffer, const std::vector<Range> &ranges);

inline uint64_t AddressOf(const void *pointer) { return reinterpret_cast<uintptr_t>(pointer); }
inline char *PointerTo(uint64_t address) { return reinterpret_cast<char *>(address); }

// Another process of this node. It has `mark` at `mark_address`, which distinguishes it from a process with the same
// PID in another namespace.
struct Process {
    pid_t pid = 0;
    uint64_t mark_address = 0;
    std::string mark;

    static Process Own();
    bool IsOwn() const { return pid == getpid() && mark == Own().mark; }
};

// Reads the memory of another process without its help. Throws if that fails.
class Window {
public:
    virtual ~Window() = default;
    // `handles` has what Driver::Export gave there for each copy.
    virtual void Read(const Copies &copies, const std::vector<std::string> &handles) = 0;
};

// Every method may be called from every thread, and throws Error.
class Driver {
public:
    enum Direction { kToHost, kToDevice, kWithinDevice };
    using Pin = std::shared_ptr<void>;

    virtual ~Driver() = default;

    virtual const char *name() const = 0;
    // Whether system calls take its addresses.
    virtual bool IsHost() const { return false; }
    // The calling thread's device; -1 if it has none.
    virtual int Current() = 0;
    // Throws YR_NO_DEVICE for memory that is not of this device.
    virtual void Check(int device, const std::vector<Range> &blobs) = 0;
    // Returns when all bytes have arrived.
    virtual void Move(int device, Direction direction, const Copies &copies) = 0;
    // Makes copies to and from host memory faster while the result lives, if it can.
    virtual Pin PinHost(int /*device*/, Range /*host*/, bool /*read_only*/) { return nullptr; }
    // Returns memory of the device, which lives as long as the result.
    virtual std::shared_ptr<void> Allocate(int device, uint64_t size) = 0;
    // Makes the device the calling thread's while the result lives, for calls of other libraries.
    virtual std::shared_ptr<void> Enter(int /*device*/) { return nullptr; }

    // What a Window needs to read this range; false if none can.
    virtual bool Export(int /*device*/, Range /*range*/, std::string & /*handle*/) { return false; }
    // Null if that process cannot be read.
    virtual std::unique_ptr<Window> Open(int /*device*/, const Process & /*process*/) { return nullptr; }
};

// The driver of this process, chosen at the first call that succeeds.
Driver &TheDriver();

std::unique_ptr<Driver> HostDriver();
std::unique_ptr<Driver> CudaDriver(void *library);
std::unique_ptr<Driver> AscendDriver(void *library);

// Looks up a function of a driver's library; throws YR_NO_DEVICE if it is required and missing.
void *Symbol(void *library, const char *name, bool required);

template <typename Function>
void Bind(Function &function, void *library, const char *name, bool required = true) {
    function = reinterpret_cast<Function>(Symbol(library, name, required));
}

// While any thread captures a graph, many driver calls fail and invalidate the graph, unless the calling thread is in
// the relaxed capture mode. This sets a mode for a scope. `exchange` is null if the driver has no graphs.
class CaptureMode {
public:
    CaptureMode(int (*exchange)(int *), int mode) : exchange_(exchange), mode_(mode) {
        if (exchange_ && exchange_(&mode_)) exchange_ = nullptr;
    }
    CaptureMode(const CaptureMode &) = delete;
    ~CaptureMode() {
        if (exchange_) exchange_(&mode_);
    }

private:
    int (*exchange_)(int *);
    int mode_;
};

// Reads milliseconds from an environment variable; throws YR_INVALID if it is not a number.
int64_t EnvMs(const char *name, int64_t otherwise);

[[noreturn]] void NotOnDevice(Range blob, int device);

}  // namespace yr::devices
