// A device's end of transfers through NIXL or HIXL: the transport, its buffers and its peers. A transport never gets
// the program's memory, because neither side can stop a read. See agent/devices/DESIGN.md.
#pragma once

#include <list>
#include <map>
#include <shared_mutex>

#include "core/steady.h"
#include "devices/message.h"
#include "devices/transport.h"

namespace yr::devices {

struct TransportSettings {
    std::string name;      // "nixl" or "hixl"; empty: only sockets
    uint64_t buffer_size;  // of each buffer, in bytes

    // Reads the environment once. Throws YR_INVALID.
    static const TransportSettings &Get();
};

// Says on standard error why the transport is not used. Each reason is printed once.
void WarnOfFallback(const std::string &why);

// The clients of a process share one endpoint for each device, until the process ends.
class Endpoint {
public:
    // Registered memory, which is free again when its last owner is gone.
    using Buffer = std::shared_ptr<const Range>;

    // The first call for a device starts the transport in the background. `channel` leads to another node. Null in the
    // child of a fork whose parent has an endpoint.
    static Endpoint *Of(int device, const Channel &channel);

    // False if the start is still worth waiting for at the deadline.
    bool AwaitStart(Time deadline);
    // Null if the transport has not started, or all buffers are in use.
    Buffer Take();

    // The rest needs a buffer from Take.
    const std::string &description() const { return description_; }
    // Copies the program's ranges into a buffer, one after the other, or out of it.
    void Fill(const Buffer &buffer, const std::vector<Range> &ranges) const;
    void Drain(const Buffer &buffer, const std::vector<Range> &ranges) const;
    // Reads the bytes that a holder's kStep names. Throws YR_LOST, also after the timeout, so that the next attempt
    // asks the same holder through the socket. The buffer must not be used after that.
    void Read(const Buffer &buffer, const Message &step, const Process &holder, const Channel &channel,
              int64_t timeout_ms);
    bool RecentlyFailed(const Process &holder);

private:
    struct Peer {
        std::mutex connecting;  // protects name
        std::string name;       // the transport's; empty before the connection
        Time expires;           // under peers_mutex_
    };

    // A read that was given up, and keeps its buffer while bytes can still arrive.
    struct AbandonedRead {
        Transport::Request request;
        Buffer buffer;
        std::shared_ptr<Peer> peer;  // keeps the connection, unless the read has failed
    };

    explicit Endpoint(int device) : device_(device) {}

    void Start(const std::string &ip);
    Range Open(const std::string &ip);
    static void StopAll();
    void Stop();
    // Calls a method of the transport in the device's context.
    template <typename Method, typename... Arguments>
    auto Call(Method method, Arguments &&...arguments);
    std::shared_ptr<Peer> Connect(const std::string &description, int64_t timeout_ms);
    void Await(Transport::Request &request, const Channel &channel, int64_t timeout_ms);
    void ReclaimBuffers();

    const int device_;
    const Time created_ = Clock::now();

    // Start sets these before it frees the first buffer.
    std::shared_ptr<void> memory_;
    Driver::Pin pin_;
    bool through_host_ = false;  // the transport has refused memory of the device
    std::string description_;

    std::shared_mutex transport_mutex_;  // exclusive only to set transport_
    std::unique_ptr<Transport> transport_;

    std::mutex peers_mutex_;
    std::map<std::string, std::shared_ptr<Peer>> peers_;  // by description

    std::mutex mutex_;  // protects the rest
    SteadyCondition started_;
    bool starting_ = true;
    std::vector<Range> free_;
    std::list<AbandonedRead> abandoned_;
    std::map<std::pair<pid_t, std::string>, Time> failed_;  // until when a holder is read through the socket
};

}  // namespace yr::devices
