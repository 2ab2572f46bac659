// What we use of Ascend's runtime. test/downstream/declarations.cpp compares it with the vendor's header.
#pragma once

#include <cstddef>
#include <cstdint>

namespace yr::devices::acl {

using Context = void *;

struct Location {
    uint32_t id;
    int type;
};

struct Attributes {
    Location location;
    uint32_t page_size, reserved[4];
};

struct BatchAttributes {
    Location to, from;
    uint8_t reserved[16];
};

constexpr int kNoContext = 107002, kOutOfMemory = 207001;                 // results
constexpr int kHostToDevice = 1, kDeviceToHost = 2, kDeviceToDevice = 3;  // kinds of copies
constexpr int kOnHost = 0, kOnDevice = 1;                                 // types of locations
constexpr int kRelaxedCapture = 2;                                        // a capture mode
constexpr int kHugePagesOnly = 1;  // a policy of allocation, which HIXL needs over HCCS

// X(symbol, whether every release has it, parameters); each returns an int.
#define YR_ACL_CALLS(X)                                                                                 \
    X(aclrtGetDevice, true, (int32_t * device))                                                         \
    X(aclrtSetDevice, true, (int32_t device))                                                           \
    X(aclrtGetCurrentContext, true, (Context * context))                                                \
    X(aclrtSetCurrentContext, true, (Context context))                                                  \
    X(aclrtMalloc, true, (void **address, size_t size, int policy))                                     \
    X(aclrtFree, true, (void *address))                                                                 \
    X(aclrtMemcpy, true, (void *to, size_t room, const void *from, size_t size, int kind))              \
    X(aclmdlRICaptureThreadExchangeMode, false, (int *mode))                                            \
    X(aclrtPointerGetAttributes, false, (const void *pointer, Attributes *attributes))                  \
    X(aclrtMemcpyBatch, false,                                                                          \
      (void **to, size_t *rooms, void **from, size_t *sizes, size_t count, BatchAttributes *attributes, \
       size_t *firsts, size_t nattributes, size_t *failed))

}  // namespace yr::devices::acl
