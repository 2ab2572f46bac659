// The transport through HIXL, for Ascend's cards. A peer's description is the address at which its engine listens.
#include <dlfcn.h>
#include <netinet/in.h>

#include <algorithm>

#include "devices/hixl_calls.h"
#include "devices/transport.h"

namespace yr::devices {
namespace hixl {
namespace {

constexpr int32_t kDisconnectMs = 1000;

// HIXL does not listen at port 0, so the kernel chooses a port beforehand.
std::string WithFreePort(const std::string &ip) {
    const Fd probe(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in any{};
    any.sin_family = AF_INET;
    auto *address = reinterpret_cast<sockaddr *>(&any);
    socklen_t size = sizeof any;
    if (bind(probe.get(), address, size) || getsockname(probe.get(), address, &size)) {
        throw SystemError(YR_LOST, "cannot find a free port");
    }
    const bool ipv6 = ip.find(':') != ip.npos;
    return (ipv6 ? "[" + ip + "]" : ip) + ":" + std::to_string(ntohs(any.sin_port));
}

class Hixl final : public Transport {
public:
    explicit Hixl(const std::string &ip) : address_(WithFreePort(ip)) {
        if (Of(TheDriver().name()) != "ascend") throw Error(YR_NO_DEVICE, "HIXL needs YR_DEVICE=ascend");
        void *library = dlopen("libcann_hixl.so", RTLD_NOW);
        if (!library) throw Error(YR_NO_DEVICE, std::string(Of(dlerror())) + "; add CANN's lib64 to LD_LIBRARY_PATH");
#define YR_BIND(name, result, parameters, symbol) Bind(name, library, symbol);
        YR_HIXL_CALLS(YR_BIND)
#undef YR_BIND
        construct(&engine_);
        // HIXL's own buffers are for memory that is not registered.
        const uint32_t result = initialize(&engine_, Text(address_), {{Text(kBufferPool), Text("0:0")}});
        if (result) destroy(&engine_);
        Must(result, "Initialize");
    }

    ~Hixl() override {
        finalize(&engine_);
        destroy(&engine_);
    }

    std::string Register(Range memory, bool on_device) override {
        if (!on_device) throw Error(YR_NO_DEVICE, "HIXL needs its buffers on the device");
        void *handle = nullptr;
        Must(register_memory(&engine_, {memory.address, memory.size, {}}, kDeviceMemory, handle), "RegisterMem");
        return address_;
    }

    std::string Connect(const std::string &description, int64_t timeout_ms) override {
        const uint32_t result = connect(&engine_, Text(description), Narrow(timeout_ms));
        if (result != kAlreadyConnected) Must(result, "Connect");
        return description;
    }

    void Disconnect(const std::string &peer) override { disconnect(&engine_, Text(peer), kDisconnectMs); }

    Request Read(const std::string &peer, Copy copy, int64_t timeout_ms) override {
        const Operations operations{{copy.to, copy.from, copy.size}};
        const uint32_t result = transfer(&engine_, Text(peer), kRead, operations, Narrow(timeout_ms));
        return result ? Request{true, Failure(result, "TransferSync")} : Request{};
    }

    // HIXL does not say when a failed read has stopped, so the request counts as writing for ever.
    void Poll(Request &) override {}

private:
    String Text(const std::string &text) {
        String made;
        construct_string(&made, text.c_str());
        return made;
    }

    static int32_t Narrow(int64_t ms) { return std::min<int64_t>(ms, INT32_MAX); }

    static std::string Failure(uint32_t result, const char *what) {
        return std::string(what) + " failed with HIXL's error " + std::to_string(result);
    }

    static void Must(uint32_t result, const char *what) {
        if (result) throw Error(YR_LOST, Failure(result, what));
    }

#define YR_DECLARE(name, result, parameters, symbol) result(*name) parameters = nullptr;
    YR_HIXL_CALLS(YR_DECLARE)
#undef YR_DECLARE

    const std::string address_;
    Engine engine_{};
};

}  // namespace
}  // namespace hixl

std::unique_ptr<Transport> HixlTransport(const std::string &ip) { return std::make_unique<hixl::Hixl>(ip); }

}  // namespace yr::devices
