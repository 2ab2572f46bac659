// What we use of libnixl_capi.so, the C interface of NIXL 1.5. The tests run every call against the real library.
#pragma once

#include <cstddef>
#include <cstdint>

namespace yr::devices::nixl {

using Handle = void *;

struct AgentConfig {
    bool progress_thread, listen_thread;
    int listen_port, thread_sync;
    unsigned workers;
    uint64_t progress_delay_us, listen_delay_us;
    bool telemetry;
};

constexpr int kInProgress = 1;                     // a result
constexpr int kHostMemory = 0, kDeviceMemory = 1;  // types of memory
constexpr int kReadWriteLock = 2;                  // a value of thread_sync
constexpr int kRead = 0;                           // an operation

// X(symbol without "nixl_capi_", parameters); each returns an int.
#define YR_NIXL_CALLS(X)                                                                                             \
    X(create_configured_agent, (const char *name, const AgentConfig *config, Handle *agent))                         \
    X(destroy_agent, (Handle agent))                                                                                 \
    X(create_params, (Handle * params))                                                                              \
    X(params_add, (Handle params, const char *key, const char *value))                                               \
    X(destroy_params, (Handle params))                                                                               \
    X(create_backend, (Handle agent, const char *plugin, Handle params, Handle *backend))                            \
    X(destroy_backend, (Handle backend))                                                                             \
    X(create_reg_dlist, (int memory, Handle *list))                                                                  \
    X(reg_dlist_add_desc, (Handle list, uintptr_t address, size_t size, uint64_t device, const void *, size_t))      \
    X(destroy_reg_dlist, (Handle list))                                                                              \
    X(register_mem, (Handle agent, Handle list, Handle options))                                                     \
    X(get_local_md, (Handle agent, void **data, size_t *size))                                                       \
    X(load_remote_md, (Handle agent, const void *data, size_t size, char **peer))                                    \
    X(invalidate_remote_md, (Handle agent, const char *peer))                                                        \
    X(create_xfer_dlist, (int memory, Handle *list))                                                                 \
    X(xfer_dlist_add_desc, (Handle list, uintptr_t address, size_t size, uint64_t device))                           \
    X(destroy_xfer_dlist, (Handle list))                                                                             \
    X(create_xfer_req, (Handle agent, int operation, Handle own, Handle remote, const char *peer, Handle *, Handle)) \
    X(post_xfer_req, (Handle agent, Handle request, Handle options))                                                 \
    X(get_xfer_status, (Handle agent, Handle request))                                                               \
    X(release_xfer_req, (Handle agent, Handle request))                                                              \
    X(destroy_xfer_req, (Handle request))

}  // namespace yr::devices::nixl
