// What we use of CUDA's driver API. test/downstream/declarations.cpp compares it with the vendor's header.
#pragma once

#include <cstddef>

namespace yr::devices::cuda {

using Pointer = unsigned long long;
using Context = void *;
using Stream = void *;

struct IpcHandle {
    char bytes[64];
};

constexpr int kOutOfMemory = 2, kNoContext = 201;  // results
constexpr int kBufferId = 7, kDeviceOrdinal = 9;   // attributes of a pointer
constexpr unsigned kPortable = 1, kReadOnly = 8;   // flags of host memory
constexpr unsigned kLazyPeerAccess = 1;            // of a handle
constexpr unsigned kNonBlocking = 1;               // of a stream
constexpr int kRelaxedCapture = 2;                 // a capture mode

// X(symbol, parameters); each returns an int.
#define YR_CUDA_CALLS(X)                                                    \
    X(cuInit, (unsigned flags))                                             \
    X(cuGetErrorName, (int result, const char **name))                      \
    X(cuDeviceGet, (int *device, int ordinal))                              \
    X(cuDevicePrimaryCtxRetain, (Context * context, int device))            \
    X(cuCtxGetDevice, (int *device))                                        \
    X(cuCtxPushCurrent_v2, (Context context))                               \
    X(cuCtxPopCurrent_v2, (Context * context))                              \
    X(cuPointerGetAttribute, (void *value, int attribute, Pointer pointer)) \
    X(cuMemGetAddressRange_v2, (Pointer * base, size_t * size, Pointer in)) \
    X(cuMemAlloc_v2, (Pointer * address, size_t size))                      \
    X(cuMemFree_v2, (Pointer address))                                      \
    X(cuMemHostRegister_v2, (void *host, size_t size, unsigned flags))      \
    X(cuMemHostUnregister, (void *host))                                    \
    X(cuMemcpyHtoDAsync_v2, (Pointer to, const void *from, size_t, Stream)) \
    X(cuMemcpyDtoHAsync_v2, (void *to, Pointer from, size_t, Stream))       \
    X(cuMemcpyDtoDAsync_v2, (Pointer to, Pointer from, size_t, Stream))     \
    X(cuThreadExchangeStreamCaptureMode, (int *mode))                       \
    X(cuStreamCreate, (Stream * stream, unsigned flags))                    \
    X(cuStreamSynchronize, (Stream stream))                                 \
    X(cuIpcGetMemHandle, (IpcHandle * handle, Pointer base))                \
    X(cuIpcOpenMemHandle_v2, (Pointer * base, IpcHandle handle, unsigned))  \
    X(cuIpcCloseMemHandle, (Pointer base))

}  // namespace yr::devices::cuda
