// The interface to a library that reads memory on other nodes: NIXL or HIXL. Only Endpoint calls it.
#pragma once

#include "devices/driver.h"

namespace yr::devices {

// Every method may be called from every thread that has entered the device, and throws Error.
class Transport {
public:
    // One read from a peer.
    struct Request {
        bool writing = false;  // bytes can still arrive, even if the read has failed
        std::string failure;
        void *handle = nullptr;  // the library's
    };

    virtual ~Transport() = default;

    // Registers the only memory that this process reads into and that peers read. Returns the description by which
    // peers connect.
    virtual std::string Register(Range memory, bool on_device) = 0;
    // Returns the value that names the peer in the other calls.
    virtual std::string Connect(const std::string &description, int64_t timeout_ms) = 0;
    virtual void Disconnect(const std::string &peer) = 0;
    // Begins a read from the start of one buffer to the start of another, and may block up to the timeout. It throws
    // only if the read has not begun.
    virtual Request Read(const std::string &peer, Copy copy, int64_t timeout_ms) = 0;
    // Updates a request that is still writing.
    virtual void Poll(Request &request) = 0;
};

std::unique_ptr<Transport> NixlTransport(int device);
// `ip` is an address of this machine that other nodes reach.
std::unique_ptr<Transport> HixlTransport(const std::string &ip);

}  // namespace yr::devices
