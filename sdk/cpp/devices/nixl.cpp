// The transport through NIXL, with its plug-in for UCX.
#include <dlfcn.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>

#include "core/wire.h"
#include "devices/nixl_calls.h"
#include "devices/transport.h"

namespace yr::devices {
namespace nixl {
namespace {

constexpr uint64_t kProgressDelayUs = 100'000;  // events wake NIXL's thread earlier; with 0 it would occupy a core
constexpr uint64_t kSmallestRead = 4096;  // UCX may have to emulate tiny reads even on RDMA; every buffer is larger

// By default, UCX blocks in connect() for minutes if a firewall drops the packets. It also emulates reads where there
// is no RDMA, and then aborts a holder whose reader dies. Variables of the environment override these settings.
constexpr char kUcxSettings[] = "TCP_CONN_NB=y,PROTO_EMULATION_ENABLE=n";

// Where an agent's registered memory is. These bytes precede NIXL's own in descriptions and in the names of peers.
struct Location {
    int32_t memory, device;

    static Location Of(const std::string &text) {
        Location location{};
        if (text.size() <= sizeof location) Malformed("a holder sent no description of NIXL");
        text.copy(reinterpret_cast<char *>(&location), sizeof location);
        return location;
    }
    std::string bytes() const { return {reinterpret_cast<const char *>(this), sizeof *this}; }
};

class Nixl final : public Transport {
public:
    explicit Nixl(int device) : device_(device) {
        const std::string path = Env("YR_NIXL_LIBRARY");
        void *library = dlopen(path.empty() ? "libnixl_capi.so" : path.c_str(), RTLD_NOW);
        if (!library) {
            throw Error(YR_NO_DEVICE,
                        std::string(Of(dlerror())) + "; install the package nixl, or set YR_NIXL_LIBRARY");
        }
#define YR_BIND(symbol, parameters) Bind(symbol, library, "nixl_capi_" #symbol);
        YR_NIXL_CALLS(YR_BIND)
#undef YR_BIND
        AgentConfig config{};
        config.progress_thread = true;
        config.progress_delay_us = kProgressDelayUs;
        config.thread_sync = kReadWriteLock;
        config.workers = 1;
        Handle made;
        Must(create_configured_agent(("yr-" + Hex(RandomBytes(8))).c_str(), &config, &made), "creating an agent");
        agent_ = Owned(made, destroy_agent);
        Must(create_params(&made), "creating parameters");
        const Owned params(made, destroy_params);
        Must(params_add(made, "engine_config", kUcxSettings), "creating parameters");
        Must(create_backend(agent_.get(), "UCX", params.get(), &made), "starting UCX");
        destroy_backend(made);  // only the handle; the agent keeps the back end
    }

    std::string Register(Range memory, bool on_device) override {
        own_ = on_device ? Location{kDeviceMemory, device_} : Location{kHostMemory, 0};
        Handle list;
        Must(create_reg_dlist(own_.memory, &list), "creating a list");
        const Owned owned_list(list, destroy_reg_dlist);
        Must(reg_dlist_add_desc(list, memory.address, memory.size, own_.device, nullptr, 0), "filling a list");
        Must(register_mem(agent_.get(), list, nullptr), "registering memory");
        void *data;
        size_t size;
        Must(get_local_md(agent_.get(), &data, &size), "describing the agent");
        const Owned owned_data(data, std::free);
        return own_.bytes().append(static_cast<char *>(data), size);
    }

    std::string Connect(const std::string &description, int64_t) override {
        const Location location = Location::Of(description);
        const Bytes metadata = Bytes(description).substr(sizeof location);
        char *name;
        Must(load_remote_md(agent_.get(), metadata.data(), metadata.size(), &name), "connecting");
        const Owned owned(name, std::free);
        return location.bytes() + name;
    }

    void Disconnect(const std::string &peer) override { invalidate_remote_md(agent_.get(), AgentName(peer)); }

    Request Read(const std::string &peer, Copy copy, int64_t) override {
        copy.size = std::max(copy.size, kSmallestRead);
        const Owned to = List(own_, {copy.to, copy.size}), from = List(Location::Of(peer), {copy.from, copy.size});
        Request request;
        Must(create_xfer_req(agent_.get(), kRead, to.get(), from.get(), AgentName(peer), &request.handle, nullptr),
             "preparing a read");
        Update(request, post_xfer_req(agent_.get(), request.handle, nullptr));
        return request;
    }

    void Poll(Request &request) override { Update(request, get_xfer_status(agent_.get(), request.handle)); }

private:
    using Owned = std::shared_ptr<void>;

    // A request is released only after its end: releasing it earlier does not stop the bytes.
    void Update(Request &request, int result) {
        request.writing = result == kInProgress;
        if (request.writing) return;
        if (result) {
            request.failure = "a read failed with NIXL's error " + std::to_string(result);
            if (!has_read_) request.failure += " (it needs RDMA, or UCX_PROTO_EMULATION_ENABLE=y for a trial over TCP)";
        } else {
            has_read_ = true;
        }
        release_xfer_req(agent_.get(), request.handle);
        destroy_xfer_req(request.handle);
    }

    Owned List(Location location, Range range) {
        Handle list;
        Must(create_xfer_dlist(location.memory, &list), "creating a list");
        Owned owned(list, destroy_xfer_dlist);
        Must(xfer_dlist_add_desc(list, range.address, range.size, location.device), "filling a list");
        return owned;
    }

    static const char *AgentName(const std::string &peer) { return peer.c_str() + sizeof(Location); }

    static void Must(int result, const char *what) {
        if (result) throw Error(YR_LOST, std::string(what) + " failed with NIXL's error " + std::to_string(result));
    }

#define YR_DECLARE(symbol, parameters) int(*symbol) parameters = nullptr;
    YR_NIXL_CALLS(YR_DECLARE)
#undef YR_DECLARE

    const int device_;
    Location own_{};
    Owned agent_;
    std::atomic<bool> has_read_{false};
};

}  // namespace
}  // namespace nixl

std::unique_ptr<Transport> NixlTransport(int device) { return std::make_unique<nixl::Nixl>(device); }

}  // namespace yr::devices
