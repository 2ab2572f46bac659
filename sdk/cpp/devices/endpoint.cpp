#include "devices/endpoint.h"

#include <algorithm>
#include <set>
#include <thread>

#include "core/session.h"

namespace yr::devices {
namespace {

constexpr uint64_t kBuffers = 16;      // a transfer takes one at the reader and two at the holder
constexpr auto kStartTimeout = 20s;    // then transfers take the socket until the transport has started
constexpr auto kRetryPeerAfter = 60s;  // also how long an unused connection is kept
constexpr auto kPollBusily = 300us, kShortestPollPause = 50us, kLongestPollPause = 10'000us;

struct Endpoints {
    const pid_t pid = getpid();
    std::mutex mutex;
    std::map<int, Endpoint *> by_device;
};

Endpoints &AllEndpoints() {
    static auto *const all = new Endpoints;  // never destroyed: threads serve until the process ends
    return *all;
}

TransportSettings ReadSettings() {
    std::string name = Env("YR_DEVICE_TRANSPORT");
    if (name == "socket") name.clear();
    if (!name.empty() && name != "nixl" && name != "hixl") {
        throw Error(YR_INVALID, "YR_DEVICE_TRANSPORT is \"" + name + "\"; it may be socket, nixl or hixl");
    }
    const std::string text = Env("YR_DEVICE_BUFFER_MB");
    char *end = nullptr;
    const uint64_t mb = std::strtoull(text.empty() ? "64" : text.c_str(), &end, 10);
    if (*end || mb < 1 || mb > 4096) {
        throw Error(YR_INVALID, "YR_DEVICE_BUFFER_MB is \"" + text + "\"; give a number from 1 to 4096");
    }
    return {name, (mb << 20) / kBuffers};
}

}  // namespace

const TransportSettings &TransportSettings::Get() {
    static const auto *const settings = new TransportSettings(ReadSettings());
    return *settings;
}

void WarnOfFallback(const std::string &why) {
    static std::mutex mutex;
    static auto *const said = new std::set<std::string>;
    Lock lock(mutex);
    if (!said->insert(why).second) return;
    std::fprintf(stderr, "yr: device memory takes the socket instead of %s: %s\n",
                 TransportSettings::Get().name.c_str(), why.c_str());
}

Endpoint *Endpoint::Of(int device, const Channel &channel) {
    Endpoints &all = AllEndpoints();
    if (all.pid != getpid()) {
        WarnOfFallback("the library does not survive a fork; start this process with spawn");
        return nullptr;
    }
    Lock lock(all.mutex);
    Endpoint *&endpoint = all.by_device[TheDriver().IsHost() ? 0 : device];
    if (!endpoint) {
        endpoint = new Endpoint(device);
        StartThread("yr.transport", [endpoint, ip = channel.LocalIp()] { endpoint->Start(ip); }).detach();
    }
    return endpoint;
}

void Endpoint::Start(const std::string &ip) {
    const TransportSettings &settings = TransportSettings::Get();
    Range memory;
    try {
        const auto entered = TheDriver().Enter(device_);
        memory = Open(ip);
        std::atexit(StopAll);  // now, so that the library's threads end before its static objects
    } catch (const std::exception &e) {
        pin_.reset();
        memory_.reset();
        WarnOfFallback(e.what());
    }
    Lock lock(mutex_);
    for (uint64_t at = 0; at < memory.size; at += settings.buffer_size) {
        free_.push_back({memory.address + at, settings.buffer_size});
    }
    starting_ = false;
    started_.notify_all();
}

// Creates the transport and returns its memory: on the device, or else on the host.
Range Endpoint::Open(const std::string &ip) {
    auto create = [&] { return TransportSettings::Get().name == "nixl" ? NixlTransport(device_) : HixlTransport(ip); };
    std::unique_ptr<Transport> transport = create();
    Driver &driver = TheDriver();
    const uint64_t size = kBuffers * TransportSettings::Get().buffer_size;
    try {
        memory_ = driver.Allocate(device_, size);
        description_ = transport->Register({AddressOf(memory_.get()), size}, !driver.IsHost());
    } catch (const Error &e) {
        if (driver.IsHost()) throw;
        std::fprintf(stderr, "yr: %s has no buffers on device %d, and tries host memory: %s\n",
                     TransportSettings::Get().name.c_str(), device_, e.what());
        transport = create();  // after a failed registration, peers reject the description of a NIXL agent
        through_host_ = true;
        memory_ = HostDriver()->Allocate(0, size);
        pin_ = driver.PinHost(device_, {AddressOf(memory_.get()), size}, false);
        description_ = transport->Register({AddressOf(memory_.get()), size}, false);
    }
    std::unique_lock lock(transport_mutex_);
    transport_ = std::move(transport);
    return {AddressOf(memory_.get()), size};
}

void Endpoint::StopAll() {
    Endpoints &all = AllEndpoints();
    if (all.pid != getpid()) return;
    Lock lock(all.mutex);
    for (const auto &one : all.by_device) {
        // The exiting thread has lost its thread-local objects, which drivers and libraries use.
        Guard([&] { StartThread("yr.transport", [&] { one.second->Stop(); }).join(); });
    }
}

void Endpoint::Stop() {
    std::shared_ptr<void> entered;
    Guard([&] { entered = TheDriver().Enter(device_); });  // the program may have shut the driver down
    std::unique_lock lock(transport_mutex_);
    transport_.reset();
}

template <typename Method, typename... Arguments>
auto Endpoint::Call(Method method, Arguments &&...arguments) {
    std::shared_lock lock(transport_mutex_);
    if (!transport_) throw Error(YR_LOST, "the process is ending");
    const auto entered = TheDriver().Enter(device_);
    return (*transport_.*method)(arguments...);
}

bool Endpoint::AwaitStart(Time deadline) {
    const Time limit = created_ + kStartTimeout;
    Lock lock(mutex_);
    return started_.wait_until(lock, std::min(deadline, limit), [this] { return !starting_; }) || deadline >= limit;
}

Endpoint::Buffer Endpoint::Take() {
    ReclaimBuffers();
    Lock lock(mutex_);
    if (free_.empty()) {
        if (abandoned_.size() == kBuffers)
            WarnOfFallback("reads that have not ended hold all buffers; check their holders, or restart this process");
        return nullptr;
    }
    const Range range = free_.back();
    free_.pop_back();
    lock.unlock();
    return Buffer(new Range(range), [this](const Range *unused) {
        Lock lock(mutex_);
        free_.push_back(*unused);
        delete unused;
    });
}

void Endpoint::ReclaimBuffers() {
    Lock lock(mutex_);
    std::list<AbandonedRead> reads = std::exchange(abandoned_, {});
    lock.unlock();
    for (AbandonedRead &read : reads) Guard([&] { Call(&Transport::Poll, read.request); });
    reads.remove_if([](const AbandonedRead &read) { return !read.request.writing; });
    lock.lock();
    abandoned_.splice(abandoned_.end(), reads);
}

void Endpoint::Fill(const Buffer &buffer, const std::vector<Range> &ranges) const {
    TheDriver().Move(device_, through_host_ ? Driver::kToHost : Driver::kWithinDevice, Gather(buffer->address, ranges));
}

void Endpoint::Drain(const Buffer &buffer, const std::vector<Range> &ranges) const {
    TheDriver().Move(device_, through_host_ ? Driver::kToDevice : Driver::kWithinDevice,
                     Scatter(buffer->address, ranges));
}

void Endpoint::Read(const Buffer &buffer, const Message &step, const Process &holder, const Channel &channel,
                    int64_t timeout_ms) {
    Transport::Request request;
    std::shared_ptr<Peer> peer;
    try {
        peer = Connect(step.handles[0], timeout_ms);
        request = Call(&Transport::Read, peer->name, Copy{buffer->address, step.places[0], step.size}, timeout_ms);
        Await(request, channel, timeout_ms);
    } catch (const std::exception &e) {
        Lock lock(mutex_);
        if (request.writing) abandoned_.push_back({request, buffer, request.failure.empty() ? peer : nullptr});
        if (!channel.Ended()) {  // otherwise the transport is not the cause
            failed_[{holder.pid, holder.mark}] = Clock::now() + kRetryPeerAfter;
            lock.unlock();
            WarnOfFallback(std::string(e.what()) + "; check the holder, and the network between the nodes");
        }
        throw Error(YR_LOST, e.what());
    }
}

// hot: NIXL has no call that blocks. The pauses grow with the wait, so they add a sixteenth to a long read.
void Endpoint::Await(Transport::Request &request, const Channel &channel, int64_t timeout_ms) {
    const Time begun = Clock::now(), deadline = After(timeout_ms);
    while (request.writing && request.failure.empty()) {
        const Time now = Clock::now();
        if (now > deadline)
            throw Error(YR_TIMEOUT, "a read has not ended within " + std::to_string(timeout_ms) + " ms");
        if (channel.Ended()) throw Error(YR_LOST, "the connection has ended");
        if (now - begun > kPollBusily) {
            std::this_thread::sleep_for(
                std::clamp<Clock::duration>((now - begun) / 16, kShortestPollPause, kLongestPollPause));
        }
        Call(&Transport::Poll, request);
    }
    if (!request.failure.empty()) throw Error(YR_LOST, request.failure);
}

bool Endpoint::RecentlyFailed(const Process &holder) {
    Lock lock(mutex_);
    for (auto at = failed_.begin(); at != failed_.end();) {
        at = at->second < Clock::now() ? failed_.erase(at) : std::next(at);
    }
    return failed_.count({holder.pid, holder.mark});
}

// A connection that has failed is not used until it has expired, so the next attempt makes a new one.
std::shared_ptr<Endpoint::Peer> Endpoint::Connect(const std::string &description, int64_t timeout_ms) {
    Lock lock(peers_mutex_);
    const Time now = Clock::now();
    for (auto at = peers_.begin(); at != peers_.end();) {
        const Peer &old = *at->second;
        const bool expired = at->second.use_count() == 1 && old.expires < now;
        if (expired && !old.name.empty()) Call(&Transport::Disconnect, old.name);
        at = expired ? peers_.erase(at) : std::next(at);
    }
    if (!peers_.count(description)) peers_.emplace(description, std::make_shared<Peer>());
    const std::shared_ptr<Peer> peer = peers_[description];
    peer->expires = now + kRetryPeerAfter;
    lock.unlock();
    Lock connecting(peer->connecting);
    if (peer->name.empty()) peer->name = Call(&Transport::Connect, description, timeout_ms);
    return peer;
}

}  // namespace yr::devices
