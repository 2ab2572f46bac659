// Stands in for libcuda.so.1 and libascendcl.so, with two devices, and forgives less than they do: the host faults on
// a device address, an asynchronous copy happens only when its stream is synchronised, and every call needs the right
// context. Copies must not use a stream that waits for the program's, and no call may disturb a graph capture. Misuse
// ends the process.
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "devices/acl_calls.h"
#include "devices/cuda_calls.h"

namespace cuda = yr::devices::cuda;
namespace acl = yr::devices::acl;
using cuda::Pointer;

namespace {

constexpr int kDevices = 2, kInvalid = 1;

struct Allocation {
    size_t size;
    int device, file;  // file -1: another process's
    char *bytes;
    unsigned long long id;
};

struct Queued {
    char *to;
    const char *from;
    size_t size;
};

struct Handle {
    pid_t pid;
    int file;
    size_t size;
};

struct Fault {
    long after;
    int result;  // below 0: the signal that the process gets
};

struct State {
    std::mutex mutex;
    std::map<Pointer, Allocation> allocations;
    std::map<void *, size_t> registered;
    std::map<std::string, long> calls;
    std::map<std::string, Fault> faults;
    std::map<cuda::Stream, int> streams;  // the non-blocking ones, with their devices
    unsigned long long last_id = 0;
    bool initialized = false, capturing = false;
    int contexts[kDevices] = {0, 1};
} &state = *new State;

thread_local std::vector<int> current;  // a stack of devices
thread_local std::vector<Queued> stream;
thread_local int capture_mode = 0;

void Require(bool holds, const char *what) {
    if (holds) return;
    std::fprintf(stderr, "strict driver: %s\n", what);
    std::abort();
}

int Count(const char *name) {
    const bool harmless = capture_mode == cuda::kRelaxedCapture || std::string(name) == "cuInit";
    Require(!state.capturing || harmless, "a call invalidates a graph capture");
    const long calls = ++state.calls[name];
    const auto fault = state.faults.find(name);
    if (fault == state.faults.end() || calls <= fault->second.after) return 0;
    const int result = fault->second.result;
    if (result >= 0) return result;
    state.faults.erase(fault);
    raise(-result);
    return 0;
}

#define ENTER                          \
    std::lock_guard lock(state.mutex); \
    if (int fault = Count(__func__)) return fault

auto Find(Pointer address) {
    auto at = state.allocations.upper_bound(address);
    if (at == state.allocations.begin()) return state.allocations.end();
    --at;
    return address < at->first + at->second.size ? at : state.allocations.end();
}

// Null unless the range lies in one allocation.
char *OnDevice(Pointer address, size_t size) {
    Require(!current.empty(), "a copy without a context");
    const auto at = Find(address);
    if (at == state.allocations.end() || address + size > at->first + at->second.size) return nullptr;
    Require(at->second.device == current.back(), "a copy in the context of another device");
    return at->second.bytes + (address - at->first);
}

char *OnHost(const void *address) {
    Require(Find(reinterpret_cast<Pointer>(address)) == state.allocations.end(), "device memory given as the host's");
    return static_cast<char *>(const_cast<void *>(address));
}

Pointer Map(int file, size_t size, bool own) {
    Require(!current.empty(), "memory without a context");
    auto *bytes = static_cast<char *>(mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0));
    auto address = reinterpret_cast<Pointer>(mmap(nullptr, size, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0));
    Require(bytes != MAP_FAILED, "no memory");
    state.allocations[address] = {size, current.back(), own ? file : -1, bytes, ++state.last_id};
    return address;
}

Pointer Allocate(size_t size) {
    const int file = memfd_create("device", MFD_CLOEXEC);
    Require(ftruncate(file, size) == 0, "no memory");
    return Map(file, size, true);
}

int Queue(char *to, const char *from, size_t size, cuda::Stream on) {
    Require(state.streams.count(on), "a copy on a stream that waits for the default stream");
    Require(state.streams[on] == current.back(), "a stream of another device");
    if (!to || !from) return kInvalid;
    stream.push_back({to, from, size});
    return 0;
}

int CopyNow(void *to, const void *from, size_t size, bool to_device) {
    char *target = to_device ? OnDevice(reinterpret_cast<Pointer>(to), size) : OnHost(to);
    const char *source = to_device ? OnHost(from) : OnDevice(reinterpret_cast<Pointer>(from), size);
    if (!target || !source) return kInvalid;
    std::memcpy(target, source, size);
    return 0;
}

}  // namespace

extern "C" {

// For tests: from the `after` + 1st call from now on, a function gives `result`, or the process gets signal -result.
void strict_fault(const char *name, long after, int result) {
    std::lock_guard lock(state.mutex);
    state.faults[name] = {state.calls[name] + after, result};
}

// Begins or ends a graph capture in the global mode. Returns the capture mode of the calling thread.
int strict_capture(int on) {
    std::lock_guard lock(state.mutex);
    state.capturing = on;
    return capture_mode;
}

// Frees the allocation at an address and makes another one there, with the same IPC handle. Mappings keep the old
// bytes.
void strict_reallocate(Pointer address) {
    std::lock_guard lock(state.mutex);
    Allocation &old = Find(address)->second;
    Allocation fresh = state.allocations.extract(Allocate(old.size)).mapped();
    fresh.file = dup2(fresh.file, old.file);
    old = fresh;
}

// Lets the host use an allocation at its device address, as a network adapter does.
void strict_expose(Pointer address, int device) {
    std::lock_guard lock(state.mutex);
    const Allocation &found = state.allocations.at(address);
    Require(OnDevice(address, 1) && found.device == device, "memory is registered for another device");
    mmap(reinterpret_cast<void *>(address), found.size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, found.file, 0);
}

// Counts a call of another strict library, and returns its fault.
int strict_count(const char *name) {
    std::lock_guard lock(state.mutex);
    return Count(name);
}

long strict_calls(const char *name) {
    std::lock_guard lock(state.mutex);
    return state.calls[name];
}

// The declarations that the drivers use, so that the definitions below have to agree with them.
namespace yr::devices::cuda {
#define DECLARE(symbol, parameters) int symbol parameters;
YR_CUDA_CALLS(DECLARE)
#undef DECLARE
}  // namespace yr::devices::cuda
namespace yr::devices::acl {
#define DECLARE(symbol, required, parameters) int symbol parameters;
YR_ACL_CALLS(DECLARE)
}  // namespace yr::devices::acl

int cuInit(unsigned) {
    ENTER;
    state.initialized = true;
    return 0;
}

int cuGetErrorName(int result, const char **name) {
    *name = result == 700 ? "CUDA_ERROR_ILLEGAL_ADDRESS" : nullptr;
    return *name ? 0 : kInvalid;
}

int cuDeviceGet(int *device, int ordinal) {
    ENTER;
    Require(state.initialized, "a call before cuInit");
    *device = ordinal;
    return ordinal >= 0 && ordinal < kDevices ? 0 : 101;
}

int cuDevicePrimaryCtxRetain(cuda::Context *context, int device) {
    ENTER;
    *context = &state.contexts[device];
    return 0;
}

int cuCtxGetDevice(int *device) {
    if (current.empty()) return cuda::kNoContext;
    *device = current.back();
    return 0;
}

int cuCtxSetCurrent(cuda::Context context) {
    current = {*static_cast<int *>(context)};
    return 0;
}

int cuCtxPushCurrent_v2(cuda::Context context) {
    current.push_back(*static_cast<int *>(context));
    return 0;
}

int cuCtxPopCurrent_v2(cuda::Context *context) {
    Require(!current.empty() && stream.empty(), "a context is left that was not entered, or with copies under way");
    *context = &state.contexts[current.back()];
    current.pop_back();
    return 0;
}

int cuThreadExchangeStreamCaptureMode(int *mode) {
    std::swap(*mode, capture_mode);
    return 0;
}

int cuStreamCreate(cuda::Stream *created, unsigned flags) {
    ENTER;
    Require(!current.empty(), "a stream without a context");
    *created = new char;
    if (flags & cuda::kNonBlocking) state.streams[*created] = current.back();
    return 0;
}

int cuMemAlloc_v2(Pointer *address, size_t size) {
    ENTER;
    *address = Allocate(size);
    return 0;
}

int cuMemFree_v2(Pointer address) {
    ENTER;
    Require(OnDevice(address, 1) && state.allocations.erase(address), "freeing what is no allocation");
    return 0;
}

int cuPointerGetAttribute(void *value, int attribute, Pointer pointer) {
    ENTER;
    const auto at = Find(pointer);
    if (attribute == cuda::kBufferId && at != state.allocations.end()) {
        *static_cast<unsigned long long *>(value) = at->second.id;
        return 0;
    }
    if (attribute != cuda::kDeviceOrdinal || at == state.allocations.end()) return kInvalid;
    *static_cast<int *>(value) = at->second.device;
    return 0;
}

int cuMemGetAddressRange_v2(Pointer *base, size_t *size, Pointer in) {
    ENTER;
    if (!OnDevice(in, 1)) return kInvalid;
    *base = Find(in)->first;
    *size = Find(in)->second.size;
    return 0;
}

int cuMemHostRegister_v2(void *host, size_t size, unsigned flags) {
    ENTER;
    Require(!current.empty(), "registering without a context");
    if (!(flags & cuda::kReadOnly)) *static_cast<volatile char *>(host) = *OnHost(host);
    return state.registered.emplace(host, size).second ? 0 : 712;
}

int cuMemHostUnregister(void *host) {
    ENTER;
    Require(!current.empty() && stream.empty() && state.registered.erase(host), "unregistering what is not, or in use");
    static_cast<void>(*static_cast<volatile char *>(host));  // it is still mapped
    return 0;
}

int cuMemcpyHtoD_v2(Pointer to, const void *from, size_t size) {
    ENTER;
    return CopyNow(reinterpret_cast<void *>(to), from, size, true);
}

int cuMemcpyDtoH_v2(void *to, Pointer from, size_t size) {
    ENTER;
    return CopyNow(to, reinterpret_cast<void *>(from), size, false);
}

int cuCtxSynchronize() { return 0; }

int cuMemcpyHtoDAsync_v2(Pointer to, const void *from, size_t size, cuda::Stream on) {
    ENTER;
    return Queue(OnDevice(to, size), OnHost(from), size, on);
}

int cuMemcpyDtoHAsync_v2(void *to, Pointer from, size_t size, cuda::Stream on) {
    ENTER;
    return Queue(OnHost(to), OnDevice(from, size), size, on);
}

int cuMemcpyDtoDAsync_v2(Pointer to, Pointer from, size_t size, cuda::Stream on) {
    ENTER;
    return Queue(OnDevice(to, size), OnDevice(from, size), size, on);
}

int cuStreamSynchronize(cuda::Stream) {
    const std::vector<Queued> queued = std::move(stream);
    stream.clear();
    ENTER;
    Require(!current.empty(), "synchronising without a context");
    for (const Queued &copy : queued) std::memmove(copy.to, copy.from, copy.size);
    return 0;
}

int cuIpcGetMemHandle(cuda::IpcHandle *handle, Pointer base) {
    ENTER;
    Require(OnDevice(base, 1) && Find(base)->first == base, "a handle of what is no allocation");
    const Handle own{getpid(), Find(base)->second.file, Find(base)->second.size};
    std::memcpy(handle->bytes, &own, sizeof own);
    return 0;
}

int cuIpcOpenMemHandle_v2(Pointer *base, cuda::IpcHandle handle, unsigned) {
    ENTER;
    Handle other;
    std::memcpy(&other, handle.bytes, sizeof other);
    Require(other.pid != getpid(), "a process opens its own handle");
    const int file = open(("/proc/" + std::to_string(other.pid) + "/fd/" + std::to_string(other.file)).c_str(), O_RDWR);
    if (file < 0) return 400;
    *base = Map(file, other.size, false);
    return close(file);
}

int cuIpcCloseMemHandle(Pointer base) {
    ENTER;
    Require(OnDevice(base, 1) && Find(base)->second.file < 0 && stream.empty(), "closing what is not open, or in use");
    const Allocation opened = state.allocations.extract(base).mapped();
    munmap(opened.bytes, opened.size);
    return munmap(reinterpret_cast<void *>(base), opened.size);
}

int aclInit(const char *) { return cuInit(0); }

int aclmdlRICaptureThreadExchangeMode(int *mode) {
    return current.empty() ? acl::kNoContext : cuThreadExchangeStreamCaptureMode(mode);
}

int aclrtSetDevice(int32_t device) {
    ENTER;
    Require(state.initialized, "a call before aclInit");
    return device >= 0 && device < kDevices ? cuCtxSetCurrent(&state.contexts[device]) : 107001;
}

int aclrtGetDevice(int32_t *device) { return cuCtxGetDevice(device) ? acl::kNoContext : 0; }

int aclrtGetCurrentContext(acl::Context *context) {
    if (current.empty()) return acl::kNoContext;
    *context = &state.contexts[current.back()];
    return 0;
}

int aclrtSetCurrentContext(acl::Context context) { return cuCtxSetCurrent(context); }

int aclrtMalloc(void **address, size_t size, int) {
    ENTER;
    *address = reinterpret_cast<void *>(Allocate(size));
    return 0;
}

int aclrtFree(void *address) { return cuMemFree_v2(reinterpret_cast<Pointer>(address)); }

int aclrtPointerGetAttributes(const void *pointer, acl::Attributes *attributes) {
    ENTER;
    const auto at = Find(reinterpret_cast<Pointer>(pointer));
    attributes->location = {0, 2};
    if (at != state.allocations.end()) attributes->location = {uint32_t(at->second.device), acl::kOnDevice};
    return 0;
}

int aclrtMemcpy(void *to, size_t room, const void *from, size_t size, int kind) {
    ENTER;
    if (kind == acl::kDeviceToDevice && size <= room) {
        const char *source = OnDevice(reinterpret_cast<Pointer>(from), size);
        return source ? CopyNow(to, source, size, true) : kInvalid;
    }
    Require(size <= room && (kind == acl::kHostToDevice || kind == acl::kDeviceToHost), "a copy of no known kind");
    return CopyNow(to, from, size, kind == acl::kHostToDevice);
}

int aclrtMemcpyBatch(void **to, size_t *rooms, void **from, size_t *sizes, size_t count, acl::BatchAttributes *way,
                     size_t *firsts, size_t nways, size_t *failed) {
    ENTER;
    const bool to_device = way->to.type == acl::kOnDevice;
    const acl::Location device = to_device ? way->to : way->from, host = to_device ? way->from : way->to;
    Require(nways == 1 && firsts[0] == 0 && host.type == acl::kOnHost && device.type == acl::kOnDevice &&
                !current.empty() && int(device.id) == current.back(),
            "a batch between wrong locations");
    for (*failed = 0; *failed < count; ++*failed) {
        const size_t i = *failed;
        if (sizes[i] > rooms[i] || CopyNow(to[i], from[i], sizes[i], to_device)) return kInvalid;
    }
    return 0;
}
}
