// Selects the driver of a process.
#include "devices/driver.h"

#include <dlfcn.h>

#include <atomic>

namespace yr::devices {
namespace {

struct Vendor {
    const char *name, *library;
    std::unique_ptr<Driver> (*make)(void *);
};

constexpr Vendor kVendors[] = {{"cuda", "libcuda.so.1", CudaDriver}, {"ascend", "libascendcl.so", AscendDriver}};

std::unique_ptr<Driver> Choose() {
    const std::string wanted = Env("YR_DEVICE");
    if (wanted == "host") return HostDriver();
    std::string failures;
    for (int only_loaded : {RTLD_NOLOAD, 0}) {
        for (const Vendor &vendor : kVendors) {
            if (!wanted.empty() && wanted != vendor.name) continue;
            if (void *library = dlopen(vendor.library, RTLD_NOW | only_loaded)) return vendor.make(library);
            if (!only_loaded) failures += std::string(Of(dlerror())) + "; ";
        }
    }
    if (failures.empty()) throw Error(YR_INVALID, "YR_DEVICE is \"" + wanted + "\"; it may be cuda, ascend or host");
    throw Error(YR_NO_DEVICE,
                "no device driver: " + failures + "install one, or set YR_DEVICE=host for memory of the process");
}

}  // namespace

Driver &TheDriver() {
    static std::atomic<Driver *> chosen{nullptr};  // never destroyed: threads serve until the process ends
    if (!chosen) {
        Driver *none = nullptr;
        if (auto made = Choose(); chosen.compare_exchange_strong(none, made.get())) static_cast<void>(made.release());
    }
    return *chosen;
}

Copies Gather(uint64_t buffer, const std::vector<Range> &ranges) {
    Copies copies;
    for (Range range : ranges) {
        copies.push_back({buffer, range.address, range.size});
        buffer += range.size;
    }
    return copies;
}

Copies Scatter(uint64_t buffer, const std::vector<Range> &ranges) {
    Copies copies = Gather(buffer, ranges);
    for (Copy &copy : copies) std::swap(copy.to, copy.from);
    return copies;
}

Process Process::Own() {
    static const auto *const mark = new std::string(Hex(RandomBytes(16)));
    return {getpid(), AddressOf(mark->data()), *mark};
}

void *Symbol(void *library, const char *name, bool required) {
    void *symbol = dlsym(library, name);
    if (!symbol && required) throw Error(YR_NO_DEVICE, std::string("the device driver lacks ") + name + "; upgrade it");
    return symbol;
}

int64_t EnvMs(const char *name, int64_t otherwise) {
    const std::string text = Env(name);
    if (text.empty()) return otherwise;
    if (text.size() > 9 || text.find_first_not_of("0123456789") != text.npos) {
        throw Error(YR_INVALID, std::string(name) + " is \"" + text + "\"; give a number of milliseconds");
    }
    return std::stoll(text);
}

void NotOnDevice(Range blob, int device) {
    char text[128];
    std::snprintf(text, sizeof text, "the %llu bytes at %p are not memory of device %d; check address and device index",
                  static_cast<unsigned long long>(blob.size), PointerTo(blob.address), device);
    throw Error(YR_NO_DEVICE, text);
}

}  // namespace yr::devices
