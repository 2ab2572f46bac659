// Compiles only if the types of hixl_calls.h are those of CANN's headers. test_hixl.py compares the symbols that the
// result needs with those that we look up.
#include <hixl/hixl.h>

#include <string_view>

#include "devices/hixl_calls.h"

namespace ours = yr::devices::hixl;

static_assert(sizeof(ours::Engine) == sizeof(hixl::Hixl) && sizeof(ours::String) == sizeof(hixl::AscendString));
static_assert(sizeof(ours::Memory) == sizeof(hixl::MemDesc) && sizeof(ours::Operation) == sizeof(hixl::TransferOpDesc));
static_assert(offsetof(ours::Memory, size) == offsetof(hixl::MemDesc, len));
static_assert(offsetof(ours::Operation, remote) == offsetof(hixl::TransferOpDesc, remote_addr));
static_assert(offsetof(ours::Operation, size) == offsetof(hixl::TransferOpDesc, len));
static_assert(ours::kDeviceMemory == hixl::MEM_DEVICE && ours::kRead == hixl::READ);
static_assert(sizeof(int) == sizeof(hixl::MemType) && sizeof(int) == sizeof(hixl::TransferOp));
static_assert(std::is_same_v<hixl::Status, uint32_t> && hixl::SUCCESS == 0);
static_assert(ours::kAlreadyConnected == hixl::ALREADY_CONNECTED);
static_assert(std::string_view(ours::kBufferPool) == hixl::OPTION_BUFFER_POOL);

void UseEveryCall(hixl::MemHandle handle) {
    hixl::Hixl engine;
    engine.Initialize("", {});
    engine.RegisterMem({}, hixl::MEM_DEVICE, handle);
    engine.Connect("");
    engine.TransferSync("", hixl::READ, {});
    engine.Disconnect("");
    engine.Finalize();
}
