// Streams of bytes to a node: a socket, TLS over one, or a resumable connection over either.
#pragma once

#include <atomic>
#include <memory>

#include "core/wire.h"

namespace yr::core {

struct Config;

// The other end could not be reached, or hung up. Unlike a refusal, this error may be transient.
struct Disconnected : Error {
    explicit Disconnected(const std::string &text, bool absent = false) : Error(YR_UNREACHABLE, text), absent(absent) {}
    bool absent;  // no process listens there
};

// One thread may send while another receives.
class Connection {
public:
    static constexpr ssize_t kBroken = -1;

    virtual ~Connection() = default;

    // These never block. They return the number of bytes transferred, which may be 0, or kBroken.
    virtual ssize_t Send(Bytes bytes) = 0;
    virtual ssize_t Receive(char *to, size_t size) = 0;
    // Whether the connection has buffered output, which any Send flushes.
    virtual bool HasPendingOutput() { return false; }
    // Whether the connection may have buffered input, which poll does not report.
    virtual bool Buffered() { return false; }
    // Resumes a broken connection, or returns false if that is impossible. After Disconnected, try again.
    virtual bool Reconnect() { return false; }
    // Tells the node that the connection will not be resumed.
    virtual void SendClose() {}
    // After SendClose, waits until the node has closed its end. Only a plain socket can tell.
    virtual void AwaitClose(Time /*deadline*/) {}
    // The DER of the other end's certificate.
    virtual std::string Certificate() { return {}; }

    // The descriptor to poll.
    int fd() const { return fd_; }

    // These wait, and throw Disconnected. ReceiveSome returns 0 at the end of the stream.
    void SendAll(Bytes bytes, Time deadline);
    size_t ReceiveSome(char *to, size_t size, Time deadline);
    std::string ReceiveAll(size_t size, Time deadline);

protected:
    std::atomic<int> fd_{-1};
};

struct Address {
    std::string host, port;

    std::string Text() const { return (host.find(':') == host.npos ? host : "[" + host + "]") + ":" + port; }
};

// False if the deadline came first.
bool AwaitReady(int fd, short events, Time deadline);

// Takes over a connected socket that does not block.
std::unique_ptr<Connection> Adopt(Fd socket);
std::unique_ptr<Connection> DialUnix(const std::string &path, Time deadline);
std::unique_ptr<Connection> DialTcp(const Address &address, Time deadline);

// The body of the frame that begins with `bytes`, which is of this type or REJECT.
std::string ReceiveResponse(Connection &connection, std::string bytes, uint8_t type, Time deadline);

// Sends HELLO, with a descriptor unless that is -1. Returns the body of WELCOME, or throws the refusal.
std::string Handshake(Connection &connection, Bytes hello, int descriptor, Time deadline);

// Sends MAP over a connection of its own, and returns the segment's descriptor.
Fd FetchSegment(const std::string &socket, Bytes request, Time deadline);

}  // namespace yr::core
