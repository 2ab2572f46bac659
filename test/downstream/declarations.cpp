// Compiles only if what sdk/cpp/devices declares is what the vendors' headers do. `make test-downstream` fetches those.
#include <acl/acl.h>
#include <cuda.h>

#include <type_traits>

#include "devices/acl_calls.h"
#include "devices/cuda_calls.h"

using namespace yr::devices;

// Types that are passed alike: the same size and kind, and pointers to such or to something opaque.
template <typename Ours, typename Theirs>
constexpr bool Alike() {
    if constexpr (std::is_pointer_v<Ours> && std::is_pointer_v<Theirs>) {
        using To = std::remove_pointer_t<Ours>;
        if constexpr (std::is_void_v<To>) {
            return true;
        } else {
            return Alike<To, std::remove_pointer_t<Theirs>>();
        }
    } else {
        return sizeof(Ours) == sizeof(Theirs) && std::is_class_v<Ours> == std::is_class_v<Theirs> &&
               std::is_pointer_v<Ours> == std::is_pointer_v<Theirs>;
    }
}

template <typename... Ours, typename Result, typename... Theirs>
constexpr bool Same(int (*)(Ours...), Result (*)(Theirs...)) {
    return Alike<int, Result>() && (Alike<Ours, Theirs>() && ...);
}

namespace yr::devices::cuda {
#define CUDA(symbol, parameters) static_assert(Same(static_cast<int(*) parameters>(nullptr), &::symbol), #symbol);
YR_CUDA_CALLS(CUDA)
static_assert(kOutOfMemory == CUDA_ERROR_OUT_OF_MEMORY && kNoContext == CUDA_ERROR_INVALID_CONTEXT);
static_assert(kDeviceOrdinal == CU_POINTER_ATTRIBUTE_DEVICE_ORDINAL);
static_assert(kPortable == CU_MEMHOSTREGISTER_PORTABLE && kReadOnly == CU_MEMHOSTREGISTER_READ_ONLY);
static_assert(kLazyPeerAccess == CU_IPC_MEM_LAZY_ENABLE_PEER_ACCESS);
static_assert(kBufferId == CU_POINTER_ATTRIBUTE_BUFFER_ID && kNonBlocking == CU_STREAM_NON_BLOCKING);
static_assert(kRelaxedCapture == CU_STREAM_CAPTURE_MODE_RELAXED);
}  // namespace yr::devices::cuda

namespace yr::devices::acl {
#define ACL(symbol, required, parameters) \
    static_assert(Same(static_cast<int(*) parameters>(nullptr), &::symbol), #symbol);
YR_ACL_CALLS(ACL)
static_assert(kNoContext == ACL_ERROR_RT_CONTEXT_NULL && kOutOfMemory == ACL_ERROR_RT_MEMORY_ALLOCATION);
static_assert(kHostToDevice == ACL_MEMCPY_HOST_TO_DEVICE && kDeviceToHost == ACL_MEMCPY_DEVICE_TO_HOST);
static_assert(kDeviceToDevice == ACL_MEMCPY_DEVICE_TO_DEVICE && kHugePagesOnly == ACL_MEM_MALLOC_HUGE_ONLY);
static_assert(kOnHost == ACL_MEM_LOCATION_TYPE_HOST && kOnDevice == ACL_MEM_LOCATION_TYPE_DEVICE);
static_assert(kRelaxedCapture == ACL_MODEL_RI_CAPTURE_MODE_RELAXED);
static_assert(offsetof(Location, type) == offsetof(aclrtMemLocation, type));
static_assert(offsetof(Attributes, location) == offsetof(aclrtPtrAttributes, location));
static_assert(offsetof(BatchAttributes, from) == offsetof(aclrtMemcpyBatchAttr, srcLoc));
}  // namespace yr::devices::acl

int main() {}
