// TCP connections between all ranks, and tagged messages on them. Keys are used only for discovery, because connections
// give back-pressure and detect the death of a rank at once.
//
// In a cluster with TLS each rank publishes a random key with its address, which thus travels over the nodes' encrypted
// links, and its connections are TLS with that key.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "api/collective_socket.h"
#include "yr/api/exception.h"

namespace YR::Collective {

// Throws 1001 unless the condition holds.
void Require(bool holds, std::string_view message);

// 64 bits from the system's generator.
uint64_t Random();

struct Span {
    char *data = nullptr;
    size_t size = 0;
};

class Mesh {
public:
    using Clock = std::chrono::steady_clock;

    Mesh(std::string name, int rank, int size) : name_(std::move(name)), rank_(rank), peers_(size) {}

    // Begins an operation; every other method needs the lock that this returns. Tags below 2^32 belong to users and may
    // arrive in any order. Other tags must arrive in the expected order.
    std::unique_lock<std::mutex> Begin(uint64_t tag, int timeoutMs);

    void Connect(const std::string &prefix);

    // Sends and receives at the same time, so that a ring of large messages does not lock up.
    void Exchange(int to, Span out, int from, Span in);
    void Send(int to, Span out) { Exchange(to, out, kNobody, {}); }
    void Receive(int from, Span in) { Exchange(kNobody, {}, from, in); }

private:
    static constexpr int kNobody = -1;

    struct Peer {
        Socket socket;
        std::multimap<uint64_t, std::string> early;  // by tag: messages that arrived before their receive call
    };
    struct Address;
    struct Transfer;

    Socket Listen(Address &own);
    Socket Dial(const std::string &key);
    void Accept(const Socket &listener, const Address &own, int awaited);
    bool Encrypt(Socket &peer, const Address &listener, yr::core::Side side);
    void WarnOfPlainPeers() const;

    bool TakeEarly(int from, Span in);
    bool Push(Transfer &message);
    bool Pull(Transfer &message, Span in);
    bool Advance(Transfer &message, ssize_t moved);
    void CheckSize(int from, size_t sent, size_t wanted);
    void CheckTime(int awaited);
    [[noreturn]] void Fail(int code, const std::string &why);

    const std::string name_;
    const int rank_;

    std::mutex mutex_;
    std::vector<Peer> peers_;
    std::optional<Exception> failure_;  // after which the connections are closed
    uint64_t tag_ = 0;
    int timeoutMs_ = 0;
    Clock::time_point deadline_;
};

}  // namespace YR::Collective
