// For YR_NIXL_LIBRARY: the real NIXL, with a point at which a test can stop a reader. With $STRICT_CARD, NIXL also
// takes memory of the strict driver, which it would otherwise refuse as not being on a card.
#include <dlfcn.h>

#include <csignal>
#include <cstdlib>

#include "devices/nixl_calls.h"

using namespace yr::devices::nixl;

#define REAL(function) reinterpret_cast<decltype(&function)>(dlsym(RTLD_NEXT, #function))

namespace {

const bool strict_card = std::getenv("STRICT_CARD");
bool stop_before_read;
uintptr_t last_addresses[2];  // of the last read: its destination and its source

int RealType(int memory) {
    if (strict_card && memory != kDeviceMemory) std::abort();
    return strict_card ? kHostMemory : memory;
}

}  // namespace

extern "C" {

void hooks_stop_before_read() { stop_before_read = true; }
uintptr_t hooks_last_destination() { return last_addresses[0]; }

int nixl_capi_post_xfer_req(Handle agent, Handle request, Handle options) {
    if (stop_before_read) raise(SIGSTOP);
    stop_before_read = false;
    return REAL(nixl_capi_post_xfer_req)(agent, request, options);
}

int nixl_capi_xfer_dlist_add_desc(Handle list, uintptr_t address, size_t size, uint64_t device) {
    last_addresses[0] = last_addresses[1];
    last_addresses[1] = address;
    return REAL(nixl_capi_xfer_dlist_add_desc)(list, address, size, device);
}

int nixl_capi_create_reg_dlist(int memory, Handle *list) {
    return REAL(nixl_capi_create_reg_dlist)(RealType(memory), list);
}

int nixl_capi_create_xfer_dlist(int memory, Handle *list) {
    return REAL(nixl_capi_create_xfer_dlist)(RealType(memory), list);
}

int nixl_capi_reg_dlist_add_desc(Handle list, uintptr_t address, size_t size, uint64_t device, const void *data,
                                 size_t length) {
    if (strict_card) {
        reinterpret_cast<void (*)(uintptr_t, int)>(dlsym(dlopen("libcuda.so.1", RTLD_NOW), "strict_expose"))(address,
                                                                                                             device);
    }
    return REAL(nixl_capi_reg_dlist_add_desc)(list, address, size, device, data, length);
}
}
