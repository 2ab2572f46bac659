#include "collective_mesh.h"

#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstring>
#include <random>
#include <thread>

#include "yr/api/kv_manager.h"
#include "yr/api/runtime_manager.h"
#include "yr/core/session.h"

namespace YR::Collective {
namespace {

using namespace std::chrono_literals;
using Clock = Mesh::Clock;

constexpr auto kGreetingTimeout = 2s;  // then the address is read again, because it may be stale
constexpr auto kHelloTimeout = 10s;    // then a connection that has not authenticated is dropped
constexpr auto kRedialPause = 20ms;
constexpr int kSocketFlags = SOCK_NONBLOCK | SOCK_CLOEXEC;

// A Hello with the greeting in place of the secret requests TLS. The real Hello follows inside TLS.
struct Hello {
    uint64_t secret;
    int32_t rank, size;
};

bool WouldBlock() { return errno == EAGAIN || errno == EINTR; }

void Poll(pollfd *fds, size_t count, Clock::time_point deadline) {
    poll(fds, count,
         std::max<int64_t>(0, std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now()).count()));
}

void AwaitInput(const Socket &socket, Clock::time_point deadline) {
    pollfd fd{socket.fd(), POLLIN, 0};
    Poll(&fd, 1, deadline);
}

template <typename T>
bool Read(Socket &socket, T &value, Clock::duration timeout) {
    auto deadline = Clock::now() + timeout;
    for (size_t done = 0; done < sizeof value;) {
        ssize_t n = socket.Receive({reinterpret_cast<char *>(&value) + done, sizeof value - done});
        if (n > 0) {
            done += n;
        } else if (n == Socket::kBroken || Clock::now() >= deadline) {
            return false;
        } else {
            AwaitInput(socket, deadline);
        }
    }
    return true;
}

// For the first few bytes of a connection, which always fit.
template <typename T>
bool WriteFirst(Socket &socket, T value) {
    int on = 1;
    setsockopt(socket.fd(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    return socket.Send({&value, sizeof value}) == sizeof value;
}

std::string Rank(int rank) { return "rank " + std::to_string(rank); }

}  // namespace

void Require(bool holds, std::string_view message) {
    if (!holds) {
        throw Exception::InvalidParamException(std::string(message));
    }
}

uint64_t Random() {
    std::random_device device;
    return std::uniform_int_distribution<uint64_t>()(device);
}

// The value of a rank's key while it listens. The listener sends first, so a process that reuses the port receives
// nothing.
struct Mesh::Address {
    sockaddr_storage where;
    uint64_t greeting, secret;
    yr::core::SharedKey key{};  // zeros without TLS, and from an older SDK, whose value ends before it

    bool OffersTls() const { return key != yr::core::SharedKey{}; }
};

// A message in flight.
struct Mesh::Transfer {
    int peer;
    struct {
        uint64_t tag, size;
    } header;
    char *body;
    size_t done = 0;  // bytes of header and body

    bool InHeader() const { return done < sizeof header; }
    bool Complete() const { return done == sizeof header + header.size; }

    // What remains of the header, or else of the body.
    iovec Rest() {
        if (InHeader()) {
            return {reinterpret_cast<char *>(&header) + done, sizeof header - done};
        }
        return {body + (done - sizeof header), sizeof header + header.size - done};
    }
};

std::unique_lock<std::mutex> Mesh::Begin(uint64_t tag, int timeoutMs) {
    std::unique_lock lock(mutex_);
    if (failure_) {
        throw *failure_;
    }
    tag_ = tag;
    timeoutMs_ = timeoutMs;
    deadline_ = Clock::now() + std::chrono::milliseconds(timeoutMs);
    return lock;
}

// Each rank dials the lower ranks, then accepts the higher ranks.
void Mesh::Connect(const std::string &prefix) {
    auto key = [&](int rank) { return "collective-rank/" + prefix + "/" + name_ + "/" + std::to_string(rank); };
    Address own{{}, Random(), Random()};
    if (!internal::IsLocalMode() && yr::core::Of(yr_info(internal::GetSession().get(), "cluster_tls", 0)) == "true") {
        yr::core::RandomBytes(own.key.size()).copy(own.key.data(), own.key.size());
    }
    Socket listener = Listen(own);
    SetParam expiring;
    expiring.ttlSecond = timeoutMs_ / 1000 + 1;
    KVManager::Set(key(rank_), reinterpret_cast<const char *>(&own), sizeof own, expiring);
    for (int rank = 0; rank < rank_; rank++) {
        while (!(peers_[rank].socket = Dial(key(rank)))) {
            CheckTime(rank);
            std::this_thread::sleep_for(kRedialPause);
        }
    }
    for (size_t rank = rank_ + 1; rank < peers_.size(); rank++) {
        while (!peers_[rank].socket) {
            Accept(listener, own, rank);
        }
    }
    KVManager::Del(key(rank_));
    if (own.OffersTls()) {
        WarnOfPlainPeers();
    }
}

// A cluster is upgraded node by node, so its groups must go on working meanwhile.
void Mesh::WarnOfPlainPeers() const {
    for (size_t rank = 0; rank < peers_.size(); rank++) {
        if (peers_[rank].socket && !peers_[rank].socket.encrypted()) {
            std::fprintf(stderr,
                         "yr: the connection to rank %zu of collective group %s is not encrypted; upgrade that rank's "
                         "node and C++ SDK\n",
                         rank, name_.c_str());
        }
    }
}

Socket Mesh::Listen(Address &own) {
    std::string host = internal::IsLocalMode() ? "127.0.0.1" : yr_info(internal::GetSession().get(), "node_ip", 0);
    addrinfo *found = nullptr;
    if (int error = getaddrinfo(host.c_str(), nullptr, nullptr, &found)) {
        Fail(ERR_INNER_COMMUNICATION, "cannot listen at " + host + ": " + gai_strerror(error));
    }
    socklen_t size = found->ai_addrlen;
    auto *where = static_cast<sockaddr *>(std::memcpy(&own.where, found->ai_addr, size));
    freeaddrinfo(found);
    Socket listener(socket(where->sa_family, SOCK_STREAM | kSocketFlags, 0));
    if (!listener || bind(listener.fd(), where, size) || listen(listener.fd(), SOMAXCONN) ||
        getsockname(listener.fd(), where, &size)) {
        Fail(ERR_INNER_COMMUNICATION, "cannot listen at " + host + ": " + std::strerror(errno));
    }
    return listener;
}

// Returns no socket if the rank is not listening yet.
Socket Mesh::Dial(const std::string &key) {
    Address other{};
    try {
        KVManager::Get(key, 1).copy(reinterpret_cast<char *>(&other), sizeof other);
    } catch (const Exception &e) {
        if (e.Code() != ERR_GET_OPERATION_FAILED) {
            throw;
        }
        return Socket();
    }
    Socket peer(socket(other.where.ss_family, SOCK_STREAM | kSocketFlags, 0));
    if (!peer) {
        Fail(ERR_INNER_COMMUNICATION, std::string("cannot make a socket: ") + std::strerror(errno));
    }
    uint64_t greeting = 0;
    bool met = (connect(peer.fd(), reinterpret_cast<sockaddr *>(&other.where), sizeof other.where) == 0 ||
                errno == EINPROGRESS) &&
               Read(peer, greeting, kGreetingTimeout) && greeting == other.greeting;
    if (met && other.OffersTls()) {
        met = WriteFirst(peer, Hello{greeting, 0, 0}) && Encrypt(peer, other, yr::core::Side::kClient);
    }
    met = met && WriteFirst(peer, Hello{other.secret, rank_, static_cast<int32_t>(peers_.size())});
    return met ? std::move(peer) : Socket();
}

// Accepts at most one connection.
void Mesh::Accept(const Socket &listener, const Address &own, int awaited) {
    CheckTime(awaited);
    AwaitInput(listener, deadline_);
    Socket peer(accept4(listener.fd(), nullptr, nullptr, kSocketFlags));
    if (!peer && !WouldBlock() && errno != ECONNABORTED) {
        Fail(ERR_INNER_COMMUNICATION, std::string("cannot accept a connection: ") + std::strerror(errno));
    }
    Hello hello{};
    bool met = peer && WriteFirst(peer, own.greeting) && Read(peer, hello, kHelloTimeout);
    if (met && own.OffersTls() && hello.secret == own.greeting) {
        met = Encrypt(peer, own, yr::core::Side::kServer) && Read(peer, hello, kHelloTimeout);
    }
    if (!met || hello.secret != own.secret) {
        return;
    }
    if (static_cast<size_t>(hello.size) != peers_.size()) {
        Fail(ERR_PARAM_INVALID, Rank(hello.rank) + " has worldSize " + std::to_string(hello.size) + ", not " +
                                    std::to_string(peers_.size()));
    }
    if (peers_.at(hello.rank).socket) {
        Fail(ERR_PARAM_INVALID, "two members have " + Rank(hello.rank));
    }
    peers_[hello.rank].socket = std::move(peer);
}

// False if the other end does not have the listener's key.
bool Mesh::Encrypt(Socket &peer, const Address &listener, yr::core::Side side) {
    try {
        peer.Encrypt(listener.key, side, Clock::now() + kHelloTimeout);
        return true;
    } catch (const yr::core::Disconnected &) {
        return false;
    } catch (const yr::core::Error &e) {
        Fail(ERR_INNER_COMMUNICATION, e.what());
    }
}

void Mesh::Exchange(int to, Span out, int from, Span in) {
    Transfer outgoing{to, {tag_, out.size}, out.data}, incoming{from, {}, nullptr};
    bool sent = to == kNobody, received = from == kNobody || TakeEarly(from, in);
    for (;;) {
        sent = sent || Push(outgoing);
        received = received || Pull(incoming, in);
        if (sent && received) {
            return;
        }
        CheckTime(received ? to : from);
        pollfd fds[] = {{sent ? -1 : peers_[to].socket.fd(), POLLOUT, 0},
                        {received ? -1 : peers_[from].socket.fd(), POLLIN, 0}};
        Poll(fds, std::size(fds), deadline_);
    }
}

bool Mesh::TakeEarly(int from, Span in) {
    auto &early = peers_[from].early;
    auto [oldest, end] = early.equal_range(tag_);
    if (oldest == end) {
        return false;
    }
    CheckSize(from, oldest->second.size(), in.size);
    oldest->second.copy(in.data, in.size);
    early.erase(oldest);
    return true;
}

// Push and Pull transfer bytes without blocking, and return whether the message is complete.
bool Mesh::Push(Transfer &message) {
    Socket &socket = peers_[message.peer].socket;
    for (;;) {
        iovec body{message.body, message.InHeader() ? message.header.size : 0};
        if (!Advance(message, socket.Send(message.Rest(), body)) || message.Complete()) {
            return message.Complete() && !socket.HasPendingOutput();
        }
    }
}

bool Mesh::Pull(Transfer &message, Span in) {
    Peer &peer = peers_[message.peer];
    const auto &header = message.header;
    for (;;) {
        if (!Advance(message, peer.socket.Receive(message.Rest()))) {
            return false;
        }
        if (message.done == sizeof header) {
            if (header.tag == tag_) {
                CheckSize(message.peer, header.size, in.size);
                message.body = in.data;
            } else if (std::min(header.tag, tag_) <= UINT32_MAX) {
                message.body = peer.early.emplace(header.tag, std::string(header.size, 0))->second.data();
            } else {
                Fail(ERR_PARAM_INVALID,
                     Rank(message.peer) + " is in another operation, or has another count, type or op");
            }
        }
        if (message.Complete()) {
            if (header.tag == tag_) {
                return true;
            }
            message.done = 0;
        }
    }
}

bool Mesh::Advance(Transfer &message, ssize_t moved) {
    if (moved > 0) {
        message.done += moved;
    } else if (moved == Socket::kBroken) {
        Fail(ERR_INNER_COMMUNICATION, Rank(message.peer) + " has ended, failed or left");
    }
    return moved > 0;
}

void Mesh::CheckSize(int from, size_t sent, size_t wanted) {
    if (sent != wanted) {
        Fail(ERR_PARAM_INVALID, Rank(from) + " sent " + std::to_string(sent) + " bytes, not " + std::to_string(wanted));
    }
}

void Mesh::CheckTime(int awaited) {
    if (Clock::now() >= deadline_) {
        Fail(ERR_GET_OPERATION_FAILED,
             "timeout after " + std::to_string(timeoutMs_) + " ms of waiting for " + Rank(awaited));
    }
}

// Closing the connections passes the failure on to the ranks that wait for this one.
void Mesh::Fail(int code, const std::string &why) {
    peers_.clear();
    throw failure_.emplace(
        code, Rank(rank_) + " of collective group " + name_ + ": " + why + "; destroy the group and make it again");
}

}  // namespace YR::Collective
