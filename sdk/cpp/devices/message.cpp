#include "devices/message.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>

#include <climits>
#include <set>

#include "core/connection.h"
#include "core/proto.h"

namespace yr::devices {
namespace {

constexpr uint32_t kMaxMessage = 64 << 20;

Bytes Packed(const std::vector<uint64_t> &numbers) {
    return {reinterpret_cast<const char *>(numbers.data()), numbers.size() * sizeof(uint64_t)};
}

std::vector<uint64_t> Unpacked(Bytes bytes) {
    std::vector<uint64_t> numbers(bytes.size() / sizeof(uint64_t));
    bytes.copy(reinterpret_cast<char *>(numbers.data()), numbers.size() * sizeof(uint64_t));
    return numbers;
}

// hot: the numbers are those of the .proto, in the order of the structures.
std::string Encode(const Message &m) {
    ProtoWriter out;
    out.Int(1, m.kind).Int(2, m.request);
    for (const Item &i : m.items) {
        ProtoWriter item;
        item.Text(1, i.key).Int(2, i.ticket).Text(3, Packed(i.sizes)).Int(4, i.offset).Int(5, i.device);
        item.Text(6, i.object).Int(7, i.once).Int(8, i.copy);
        for (const std::string &member : i.avoid) item.Item(9, member);
        out.Item(3, item.Int(10, i.code).Text(11, i.text).Int(15, i.address).bytes());
    }
    out.Int(4, m.again).Text(5, m.member).Text(6, m.node).Int(7, m.code).Text(8, m.text).Int(10, m.pid);
    out.Int(12, m.size).Text(13, Packed(m.places));
    for (const std::string &handle : m.handles) out.Item(14, handle);
    return out.Int(15, m.flag).bytes();
}

Message Decode(Bytes bytes) {
    const ProtoReader in(bytes);
    Message m(static_cast<Message::Kind>(in.Int(1) & 31), in.Int(2));
    for (Bytes one : in.Items(3)) {
        const ProtoReader item(one);
        Item &i = m.items.emplace_back();
        i.ticket = item.Int(2);
        i.sizes = Unpacked(item.Text(3));
        i.offset = item.Int(4);
        i.object = item.Text(6);
        i.copy = item.Int(8);
        i.code = item.Int(10);
        i.text = item.Text(11);
        i.node = item.Text(12);
        i.member = item.Text(13);
        i.source = item.Int(14);
        i.address = item.Int(15);
    }
    m.member = in.Text(5);
    m.node = in.Text(6);
    m.code = in.Int(7);
    m.text = in.Text(8);
    m.pid = in.Int(10);
    m.size = in.Int(12);
    m.places = Unpacked(in.Text(13));
    for (Bytes handle : in.Items(14)) m.handles.emplace_back(handle);
    m.flag = in.Int(15);
    return m;
}

struct OpenSockets {
    std::mutex mutex;
    std::set<int> all;
};

OpenSockets &Sockets() {
    static auto *const sockets = [] {
        auto *made = new OpenSockets;  // never destroyed: threads serve until the process ends
        pthread_atfork([] { Sockets().mutex.lock(); }, [] { Sockets().mutex.unlock(); },
                       [] {
                           for (int socket : std::exchange(Sockets().all, {})) close(socket);
                           Sockets().mutex.unlock();
                       });
        return made;
    }();
    return *sockets;
}

}  // namespace

Message &Message::Add(const std::vector<uint64_t> &tickets) {
    for (uint64_t ticket : tickets) items.emplace_back().ticket = ticket;
    return *this;
}

std::vector<uint64_t> Message::Tickets() const {
    std::vector<uint64_t> tickets;
    for (const Item &item : items) tickets.push_back(item.ticket);
    return tickets;
}

Channel::Channel(Fd socket) : socket_(std::move(socket)) {
    if (!socket_) throw Error(YR_LOST, "too many files are open for another connection; raise `ulimit -n`");
    Lock lock(Sockets().mutex);
    Sockets().all.insert(socket_.get());
}

Channel::~Channel() {
    Lock lock(Sockets().mutex);
    Sockets().all.erase(socket_.get());
    socket_ = Fd();
}

void Channel::Send(const Message &message, int64_t patience_ms) {
    const std::string body = Encode(message);
    const uint32_t size = body.size();
    SendBytes({{AddressOf(&size), sizeof size}, {AddressOf(body.data()), size}}, patience_ms);
}

Message Channel::Receive(int64_t patience_ms) {
    uint32_t size;
    ReceiveBytes({{AddressOf(&size), sizeof size}}, patience_ms);
    if (size == 0 || size > kMaxMessage) Malformed("a message about device objects has no possible size");
    std::string body(size, '\0');
    ReceiveBytes({{AddressOf(body.data()), size}}, patience_ms);
    return Decode(body);
}

// hot: all bytes between nodes.
void Channel::Move(bool out, const std::vector<Range> &ranges, int64_t patience_ms) {
    std::vector<iovec> parts;
    for (Range range : ranges) parts.push_back({PointerTo(range.address), range.size});
    for (size_t next = 0; next < parts.size();) {
        alignas(cmsghdr) char control[CMSG_SPACE(sizeof(int))];
        msghdr message{};
        message.msg_iov = &parts[next];
        message.msg_iovlen = std::min<size_t>(parts.size() - next, IOV_MAX);
        message.msg_control = out ? nullptr : control;
        message.msg_controllen = out ? 0 : sizeof control;
        const ssize_t moved = out ? sendmsg(socket_.get(), &message, MSG_DONTWAIT | MSG_NOSIGNAL)
                                  : recvmsg(socket_.get(), &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
        if (moved < 0 && (errno == EAGAIN || errno == EINTR)) {
            if (AwaitReady(socket_.get(), out ? POLLOUT : POLLIN, After(patience_ms))) continue;
            throw Error(YR_TIMEOUT, "nothing has moved for " + std::to_string(patience_ms) + " ms");
        }
        if (moved < 0 && errno == EFAULT) throw Error(YR_INVALID, "a blob is not memory of its process");
        if (moved <= 0) throw Error(YR_LOST, "the connection has ended");
        if (cmsghdr *rights = CMSG_FIRSTHDR(&message); rights && rights->cmsg_len == CMSG_LEN(sizeof(int))) {
            int descriptor;
            std::memcpy(&descriptor, CMSG_DATA(rights), sizeof descriptor);
            descriptor_ = Fd(descriptor);
        }
        for (size_t left = moved; left > 0;) {
            iovec &part = parts[next];
            const size_t size = std::min(left, part.iov_len);
            part = {static_cast<char *>(part.iov_base) + size, part.iov_len - size};
            left -= size;
            next += part.iov_len == 0;
        }
    }
}

bool Channel::Quiet() const { return !AwaitReady(socket_.get(), POLLIN, Clock::now()); }

void Channel::Shut() { shutdown(socket_.get(), SHUT_RDWR); }

}  // namespace yr::devices
