// What we use of libcann_hixl.so. Its interface is a C++ class, so methods are looked up by their mangled names, and
// take the object first. test/devices/hixl_declarations.cpp compares this file with the vendor's headers.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

namespace yr::devices::hixl {

// hixl::Hixl.
struct Engine {
    void *implementation;
};

// ge::AscendString. The library's constructor fills it.
struct String {
    std::shared_ptr<void> text;

    // This is not the library's order, so Options may have only one entry.
    bool operator<(const String &) const { return false; }
};

struct Memory {
    uintptr_t address;
    size_t size;
    uint8_t reserved[128];
};

struct Operation {
    uintptr_t local, remote;
    size_t size;
};

using Options = std::map<String, String>;
using Operations = std::vector<Operation>;

constexpr uint32_t kAlreadyConnected = 103903;  // a result
constexpr int kDeviceMemory = 0;                // a type of memory
constexpr int kRead = 0;                        // an operation
constexpr char kBufferPool[] = "BufferPool";    // an option

// X(our name, result, parameters, symbol)
#define YR_HIXL_CALLS(X)                                                                                         \
    X(construct_string, void, (String *, const char *), "_ZN2ge12AscendStringC1EPKc")                            \
    X(construct, void, (Engine *), "_ZN4hixl4HixlC1Ev")                                                          \
    X(destroy, void, (Engine *), "_ZN4hixl4HixlD1Ev")                                                            \
    X(initialize, uint32_t, (Engine *, const String &address, const Options &),                                  \
      "_ZN4hixl4Hixl10InitializeERKN2ge12AscendStringERKSt3mapIS2_S2_St4lessIS2_ESaISt4pairIS3_S2_EEE")          \
    X(finalize, void, (Engine *), "_ZN4hixl4Hixl8FinalizeEv")                                                    \
    X(register_memory, uint32_t, (Engine *, const Memory &, int type, void *&handle),                            \
      "_ZN4hixl4Hixl11RegisterMemERKNS_7MemDescENS_7MemTypeERPv")                                                \
    X(connect, uint32_t, (Engine *, const String &peer, int32_t timeout_ms),                                     \
      "_ZN4hixl4Hixl7ConnectERKN2ge12AscendStringEi")                                                            \
    X(disconnect, uint32_t, (Engine *, const String &peer, int32_t timeout_ms),                                  \
      "_ZN4hixl4Hixl10DisconnectERKN2ge12AscendStringEi")                                                        \
    X(transfer, uint32_t, (Engine *, const String &peer, int operation, const Operations &, int32_t timeout_ms), \
      "_ZN4hixl4Hixl12TransferSyncERKN2ge12AscendStringENS_10TransferOpERKSt6vectorINS_14TransferOpDescESaIS7_EEi")

}  // namespace yr::devices::hixl
