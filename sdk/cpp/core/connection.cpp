#include "core/connection.h"

#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>

#include "core/proto.h"

namespace yr::core {
namespace {

constexpr int kStream = SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK;

class Socket final : public Connection {
public:
    explicit Socket(Fd socket) : socket_(std::move(socket)) { fd_ = socket_.get(); }

    ssize_t Send(Bytes bytes) override {
        return Outcome(send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL));
    }
    ssize_t Receive(char *to, size_t size) override {
        ssize_t n = recv(socket_.get(), to, size, 0);
        return n == 0 ? kBroken : Outcome(n);
    }
    void AwaitClose(Time deadline) override {
        if (shutdown(socket_.get(), SHUT_WR) == 0) AwaitReady(socket_.get(), POLLRDHUP, deadline);
    }

private:
    static ssize_t Outcome(ssize_t n) { return n < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : n; }

    Fd socket_;
};

// A socket message that carries a descriptor. Its payload is one byte by default.
struct Rights {
    Rights() {
        message.msg_iov = &data;
        message.msg_iovlen = 1;
        message.msg_control = control;
        message.msg_controllen = sizeof control;
    }
    Rights(const Rights &) = delete;

    char byte = 0;
    iovec data{&byte, 1};
    alignas(cmsghdr) char control[CMSG_SPACE(sizeof(int))] = {};
    msghdr message{};
};

Disconnected HungUp() { return Disconnected("the node closed the connection"); }

Disconnected Unanswered(const std::string &where, int error) {
    return Disconnected("nobody answers at " + where + " (" + std::generic_category().message(error) +
                            "); start a cluster with `yr start --master`, or check the address",
                        error == ENOENT || error == ECONNREFUSED);
}

void Await(int fd, short events, Time deadline) {
    if (!AwaitReady(fd, events, deadline)) throw Disconnected("the node did not answer in time; see `yr status`");
}

void SetOption(const Fd &socket, int level, int name, int value) {
    setsockopt(socket.get(), level, name, &value, sizeof value);
}

// Returns errno.
int Connect(const Fd &socket, const addrinfo &to, Time deadline) {
    if (!socket || (connect(socket.get(), to.ai_addr, to.ai_addrlen) != 0 && errno != EINPROGRESS)) return errno;
    int error = ETIMEDOUT;
    socklen_t size = sizeof error;
    if (AwaitReady(socket.get(), POLLOUT, deadline)) getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &error, &size);
    return error;
}

}  // namespace

bool AwaitReady(int fd, short events, Time deadline) {
    pollfd one{fd, events, 0};
    do {
        int64_t left = std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now()).count();
        if (poll(&one, 1, std::clamp<int64_t>(left, 0, INT32_MAX)) > 0) return true;
    } while (Clock::now() < deadline);
    return false;
}

void Connection::SendAll(Bytes bytes, Time deadline) {
    for (;; Await(fd(), POLLOUT, deadline)) {
        ssize_t n = Send(bytes);
        if (n == kBroken) throw HungUp();
        bytes.remove_prefix(n);
        if (bytes.empty() && !HasPendingOutput()) return;
    }
}

size_t Connection::ReceiveSome(char *to, size_t size, Time deadline) {
    for (;;) {
        if (ssize_t n = Receive(to, size)) return n == kBroken ? 0 : n;
        if (!Buffered()) Await(fd(), POLLIN, deadline);
    }
}

std::string Connection::ReceiveAll(size_t size, Time deadline) {
    std::string bytes(size, '\0');
    for (size_t have = 0; have < size;) {
        size_t n = ReceiveSome(bytes.data() + have, size - have, deadline);
        if (n == 0) throw HungUp();
        have += n;
    }
    return bytes;
}

std::unique_ptr<Connection> Adopt(Fd socket) { return std::make_unique<Socket>(std::move(socket)); }

std::unique_ptr<Connection> DialUnix(const std::string &path, Time deadline) {
    sockaddr_un to{AF_UNIX, {}};
    if (path.size() >= sizeof to.sun_path) throw Unanswered(path, ENAMETOOLONG);
    path.copy(to.sun_path, path.size());
    Fd fd(socket(AF_UNIX, kStream, 0));
    if (!fd) throw SystemError(YR_UNREACHABLE, "cannot make a socket");
    const int capacity = 256 << 10;  // the kernel doubles it; a batch that does not fit needs the background thread
    setsockopt(fd.get(), SOL_SOCKET, SO_SNDBUF, &capacity, sizeof capacity);
    while (connect(fd.get(), reinterpret_cast<sockaddr *>(&to), sizeof to) != 0) {
        if (errno != EAGAIN || Clock::now() > deadline) throw Unanswered(path, errno);
        poll(nullptr, 0, 1);  // its backlog is full, which cannot be polled for
    }
    return std::make_unique<Socket>(std::move(fd));
}

std::unique_ptr<Connection> DialTcp(const Address &address, Time deadline) {
    addrinfo hints{}, *found = nullptr;
    hints.ai_socktype = SOCK_STREAM;
    if (int error = getaddrinfo(address.host.c_str(), address.port.c_str(), &hints, &found)) {
        throw Disconnected("cannot find " + address.host + ": " + gai_strerror(error) + "; check the address");
    }
    Defer forget([&] { freeaddrinfo(found); });
    int error = 0;
    for (const addrinfo *to = found; to; to = to->ai_next) {
        Fd fd(socket(to->ai_family, kStream, 0));
        if ((error = Connect(fd, *to, deadline))) continue;
        SetOption(fd, IPPROTO_TCP, TCP_NODELAY, 1);
        SetOption(fd, SOL_SOCKET, SO_KEEPALIVE, 1);  // with the same intervals as the node
        SetOption(fd, IPPROTO_TCP, TCP_KEEPIDLE, 5);
        SetOption(fd, IPPROTO_TCP, TCP_KEEPINTVL, 3);
        SetOption(fd, IPPROTO_TCP, TCP_KEEPCNT, 3);
        return std::make_unique<Socket>(std::move(fd));
    }
    throw Unanswered(address.Text(), error);
}

std::string ReceiveResponse(Connection &connection, std::string bytes, uint8_t type, Time deadline) {
    while (size_t missing = FrameSize(bytes) - bytes.size()) bytes += connection.ReceiveAll(missing, deadline);
    Bytes rest = bytes;
    Frame frame;
    NextFrame(rest, frame);
    if (frame.type == kReject) CheckStatus(frame.body);
    if (frame.type != type) throw Error(YR_UNREACHABLE, "what answers is no yr daemon; check the address");
    return std::string(frame.body);
}

std::string Handshake(Connection &connection, Bytes hello, int descriptor, Time deadline) {
    Writer out;
    Bytes frame = WriteHello(out, hello);
    if (descriptor >= 0) {
        Rights rights;
        rights.data = {const_cast<char *>(frame.data()), frame.size()};
        cmsghdr *header = CMSG_FIRSTHDR(&rights.message);
        header->cmsg_len = CMSG_LEN(sizeof descriptor);
        header->cmsg_level = SOL_SOCKET;
        header->cmsg_type = SCM_RIGHTS;
        std::memcpy(CMSG_DATA(header), &descriptor, sizeof descriptor);
        ssize_t n = sendmsg(connection.fd(), &rights.message, MSG_NOSIGNAL);
        if (n <= 0) throw HungUp();
        frame.remove_prefix(n);
    }
    if (!frame.empty()) connection.SendAll(frame, deadline);
    return ReceiveResponse(connection, {}, kWelcome, deadline);
}

Fd FetchSegment(const std::string &socket, Bytes request, Time deadline) {
    auto connection = DialUnix(socket, deadline);
    connection->SendAll(Writer().Begin(kMap).Append(request).End(), deadline);
    Await(connection->fd(), POLLIN, deadline);
    Rights rights;
    if (recvmsg(connection->fd(), &rights.message, MSG_CMSG_CLOEXEC) <= 0) throw HungUp();
    int descriptor = -1;
    cmsghdr *header = CMSG_FIRSTHDR(&rights.message);
    if (header && header->cmsg_type == SCM_RIGHTS) std::memcpy(&descriptor, CMSG_DATA(header), sizeof descriptor);
    Fd segment(descriptor);
    CheckStatus(ReceiveResponse(*connection, {rights.byte}, kMapped, deadline));
    if (!segment) throw Error(YR_STORE_ERROR, "cannot map shared memory: too many files are open; raise `ulimit -n`");
    return segment;
}

}  // namespace yr::core
