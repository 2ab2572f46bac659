#include "devices/message.h"

#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>

#include <climits>
#include <set>

#include "core/connection.h"
#include "core/fields.h"
#include "core/proto.h"

namespace yr::devices {
namespace {

namespace Field = core::pb::DeviceMessage;
namespace ItemField = core::pb::DeviceItem;
namespace TotalField = core::pb::DeviceTotal;

constexpr uint32_t kMaxMessage = 64 << 20;

Bytes Packed(const std::vector<uint64_t> &numbers) {
    return {reinterpret_cast<const char *>(numbers.data()), numbers.size() * sizeof(uint64_t)};
}

std::vector<uint64_t> Unpacked(Bytes bytes) {
    std::vector<uint64_t> numbers(bytes.size() / sizeof(uint64_t));
    bytes.copy(reinterpret_cast<char *>(numbers.data()), numbers.size() * sizeof(uint64_t));
    return numbers;
}

// hot: once per message.
std::string Encode(const Message &m) {
    ProtoWriter out;
    out.Int(Field::kKind, m.kind).Int(Field::kRequest, m.request);
    for (const Item &i : m.items) {
        ProtoWriter item;
        item.Text(ItemField::kKey, i.key).Int(ItemField::kTicket, i.ticket).Text(ItemField::kSizes, Packed(i.sizes));
        item.Int(ItemField::kOffset, i.offset).Int(ItemField::kDevice, i.device);
        item.Text(ItemField::kObject, i.object).Int(ItemField::kOnce, i.once).Int(ItemField::kCopy, i.copy);
        for (const std::string &member : i.avoid) item.Item(ItemField::kAvoid, member);
        item.Int(ItemField::kCode, i.code).Text(ItemField::kText, i.text).Int(ItemField::kAddress, i.address);
        out.Item(Field::kItems, item.Text(ItemField::kPath, i.path).bytes());
    }
    for (const auto &[path, bytes] : m.totals) {
        out.Item(Field::kTotals, ProtoWriter().Text(TotalField::kPath, path).Int(TotalField::kBytes, bytes).bytes());
    }
    out.Int(Field::kAgain, m.again).Text(Field::kMember, m.member).Text(Field::kNode, m.node);
    out.Int(Field::kCode, m.code).Text(Field::kText, m.text).Int(Field::kPid, m.pid);
    out.Int(Field::kSize, m.size).Text(Field::kPlaces, Packed(m.places)).Text(Field::kTransport, m.transport);
    for (const std::string &handle : m.handles) out.Item(Field::kHandles, handle);
    return out.Int(Field::kFlag, m.flag).Int(Field::kChecksums, m.checksums).bytes();
}

Message Decode(Bytes bytes) {
    const ProtoReader in(bytes);
    Message m(static_cast<Message::Kind>(in.Int(Field::kKind) & 31), in.Int(Field::kRequest));
    for (Bytes one : in.Items(Field::kItems)) {
        const ProtoReader item(one);
        Item &i = m.items.emplace_back();
        i.key = item.Text(ItemField::kKey);
        i.ticket = item.Int(ItemField::kTicket);
        i.sizes = Unpacked(item.Text(ItemField::kSizes));
        i.offset = item.Int(ItemField::kOffset);
        i.object = item.Text(ItemField::kObject);
        i.copy = item.Int(ItemField::kCopy);
        i.code = item.Int(ItemField::kCode);
        i.text = item.Text(ItemField::kText);
        i.node = item.Text(ItemField::kNode);
        i.member = item.Text(ItemField::kMember);
        i.source = item.Int(ItemField::kSource);
        i.address = item.Int(ItemField::kAddress);
    }
    m.member = in.Text(Field::kMember);
    m.node = in.Text(Field::kNode);
    m.code = in.Int(Field::kCode);
    m.text = in.Text(Field::kText);
    m.pid = in.Int(Field::kPid);
    m.size = in.Int(Field::kSize);
    m.places = Unpacked(in.Text(Field::kPlaces));
    for (Bytes handle : in.Items(Field::kHandles)) m.handles.emplace_back(handle);
    m.flag = in.Int(Field::kFlag);
    m.checksums = in.Int(Field::kChecksums);
    m.transport = in.Text(Field::kTransport);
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

void Channel::Send(const Message &message, int64_t timeout_ms) {
    const std::string body = Encode(message);
    const uint32_t size = body.size();
    SendBytes({{AddressOf(&size), sizeof size}, {AddressOf(body.data()), size}}, timeout_ms);
}

Message Channel::Receive(int64_t timeout_ms) {
    uint32_t size = 0;
    ReceiveBytes({{AddressOf(&size), sizeof size}}, timeout_ms);
    if (size == 0 || size > kMaxMessage) Malformed("a message about device objects has no possible size");
    std::string body(size, '\0');
    ReceiveBytes({{AddressOf(body.data()), size}}, timeout_ms);
    return Decode(body);
}

Message Channel::ReceiveSoon(int64_t timeout_ms) {
    if (Quiet()) spinner_.Spin([this] { return !Quiet(); });
    return Receive(timeout_ms);
}

// hot: all bytes between nodes.
void Channel::Move(bool out, const std::vector<Range> &ranges, int64_t timeout_ms) {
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
            if (AwaitReady(socket_.get(), out ? POLLOUT : POLLIN, After(timeout_ms))) continue;
            throw Error(YR_TIMEOUT, "nothing has moved for " + std::to_string(timeout_ms) + " ms");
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

bool Channel::Quiet(Time deadline) const { return !AwaitReady(socket_.get(), POLLIN, deadline); }

bool Channel::Ended() const { return AwaitReady(socket_.get(), POLLRDHUP, Time()); }

std::string Channel::LocalIp() const {
    sockaddr_storage storage{};
    auto *address = reinterpret_cast<sockaddr *>(&storage);
    socklen_t size = sizeof storage;
    char text[NI_MAXHOST];
    if (getsockname(socket_.get(), address, &size) || storage.ss_family == AF_UNIX) return {};
    if (getnameinfo(address, size, text, sizeof text, nullptr, 0, NI_NUMERICHOST)) return {};
    constexpr Bytes kMappedIpv4 = "::ffff:";
    return text + (Of(text).rfind(kMappedIpv4, 0) == 0 ? kMappedIpv4.size() : 0);
}

void Channel::Shut() { shutdown(socket_.get(), SHUT_RDWR); }

}  // namespace yr::devices
