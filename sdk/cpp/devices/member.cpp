#include "devices/member.h"

#include <fcntl.h>

#include "core/config.h"
#include "core/fields.h"
#include "core/node.h"
#include "core/proto.h"

namespace yr::devices {
namespace {

constexpr uint8_t kDevicesFrame = 76;
constexpr auto kReconnectPause = 50ms;
constexpr auto kReportEvery = 1s;
constexpr size_t kResumeWeight = 16 << 20;  // approximate size of each message of a resync

Error Closed() { return Error(YR_CLOSED, "the client was shut down"); }

}  // namespace

Member::Member(Session &session, Holdings &holdings, int64_t timeout_ms, Handlers handlers)
    : session_(session),
      holdings_(holdings),
      timeout_ms_(timeout_ms),
      handlers_(std::move(handlers)),
      id_(Hex(RandomBytes(8))) {
    if (session.node().remote()) throw Error(YR_MISUSE, "device objects need a node on this machine; start one");
    thread_ = StartThread("yr.devices", [this] { Run(); });
}

Member::~Member() { Close(); }

void Member::Close() {
    Lock lock(mutex_);
    closed_ = true;
    Report();
    if (channel_) channel_->Shut();
    changed_.notify_all();
    lock.unlock();
    if (thread_.joinable()) thread_.join();
}

void Member::Run() {
    for (;;) {
        try {
            const auto channel = Connect();
            Lock lock(mutex_);
            if (closed_) return;
            channel_ = channel;
            Resume();
            lock.unlock();
            Listen(*channel);
        } catch (const std::exception &e) {
            Lock lock(mutex_);
            channel_ = nullptr;
            last_error_ = e.what();
            if (changed_.wait_for(lock, kReconnectPause, [this] { return closed_; })) return;
        }
    }
}

std::shared_ptr<Channel> Member::Connect() {
    namespace F = pb::Hello;
    ProtoWriter hello;
    {
        Lock lock = session_.EnterAnyway();
        const Config &config = session_.config();
        hello.Text(F::kPrefix, id_).Text(F::kTenant, config.tenant).Text(F::kCommand, config.command);
        if (config.role != Config::kWorker) hello.Text(F::kToken, config.token).Text(F::kAmbientToken, Env("YR_TOKEN"));
        hello.Text(F::kAccessKey, config.access_key).Text(F::kSecretKey, config.secret_key);
    }
    const Time deadline = After(timeout_ms_);
    const auto connection = DialUnix(session_.node().socket, deadline);
    connection->SendAll(Writer().Begin(kDevicesFrame).Append(hello.bytes()).End(), deadline);
    ReceiveResponse(*connection, {}, kDevicesFrame, deadline);
    return std::make_shared<Channel>(Fd(fcntl(connection->fd(), F_DUPFD_CLOEXEC, 0)));
}

void Member::Resume() {
    auto tell = [this](Message::Kind kind, bool again, std::vector<Item> items) {
        Message message(kind);
        message.again = again;
        size_t weight = 0;
        for (Item &item : items) {
            weight += 64 + item.key.size() + item.sizes.size() * sizeof(uint64_t);
            message.items.push_back(std::move(item));
            if (weight < kResumeWeight && &item != &items.back()) continue;
            Send(message);
            message.items.clear();
            weight = 0;
        }
    };
    tell(Message::kOffer, true, holdings_.Describe());
    for (const auto &[request, query] : questions_) Send(query->message);
    // Call by call, as at first: the order of grants keeps receivers from waiting for each other.
    std::map<Inbox *, std::vector<Item>> calls;
    for (const auto &[ticket, wanted] : wanted_) calls[wanted.inbox].push_back(wanted.item);
    for (auto &[inbox, wants] : calls) tell(Message::kWant, false, std::move(wants));
}

void Member::Listen(Channel &channel) {
    for (;;) {
        const Time report = Clock::now() + kReportEvery;
        while (Clock::now() < report && !channel.Quiet(report)) File(channel.Receive(YR_FOREVER), channel);
        Lock lock(mutex_);
        Report();
    }
}

void Member::Count(const Totals &totals) {
    Lock lock(mutex_);
    for (const auto &[path, bytes] : totals) unreported_[path] += bytes;
}

void Member::Report() {
    if (unreported_.empty()) return;
    Message report(Message::kReceived);
    report.totals.swap(unreported_);
    Send(report);
}

void Member::File(Message message, Channel &channel) {
    if (message.kind == Message::kAccepted) return handlers_.accepted(channel.TakeDescriptor());
    if (message.kind == Message::kDrop) return handlers_.drop(message);
    Lock lock(mutex_);
    if (message.kind == Message::kOffered) {
        std::vector<uint64_t> accepted;
        for (const Item &item : message.items) {
            if (item.code) holdings_.Revoke(holdings_.Withdraw({item.ticket}), item.code, item.text);
            if (!item.code) accepted.push_back(item.ticket);
        }
        holdings_.Known(accepted);
    }
    if (message.kind == Message::kGrant) {
        std::map<Inbox *, std::vector<Item>> calls;
        for (Item &grant : message.items) {
            if (auto wanted = wanted_.extract(grant.ticket)) calls[wanted.mapped().inbox].push_back(std::move(grant));
        }
        for (auto &[inbox, grants] : calls) inbox->push_back(std::move(grants));
    }
    Fd descriptor = channel.TakeDescriptor();
    if (auto query = questions_.extract(message.request)) {
        query.mapped()->descriptor = std::move(descriptor);
        query.mapped()->response = std::make_unique<Message>(std::move(message));
    }
    changed_.notify_all();
}

void Member::Send(const Message &message) {
    try {
        if (channel_) channel_->Send(message, timeout_ms_);
    } catch (const Error &) {
        channel_->Shut();  // the thread makes a new one
    }
}

void Member::Notify(const Message &message) {
    Lock lock(mutex_);
    Send(message);
}

Message Member::RoundTrip(Message message, Fd *descriptor) {
    Lock lock(mutex_);
    const uint64_t request = message.request = ++requests_;
    PendingRequest query{std::move(message), nullptr, Fd()};
    questions_[request] = &query;
    Defer forget([&] { questions_.erase(request); });
    Send(query.message);
    changed_.wait_until(lock, After(timeout_ms_), [&] { return query.response || closed_; });
    if (closed_) throw Closed();
    if (!query.response && !channel_)
        throw Error(YR_LOST, "the table of device objects is out of reach: " + last_error_);
    if (!query.response) {
        throw Error(YR_TIMEOUT, "no answer about device objects within " + std::to_string(timeout_ms_) +
                                    " ms: a daemon, or a process that holds them, stands still; see `yr status`");
    }
    if (query.response->code) throw Error(query.response->code, query.response->text);
    if (descriptor) *descriptor = std::move(query.descriptor);
    return std::move(*query.response);
}

void Member::Want(Inbox &inbox, std::vector<Item> wants, bool again) {
    Message message(Message::kWant);
    message.items = std::move(wants);
    message.again = again;
    Lock lock(mutex_);
    Send(message);
    for (Item &item : message.items) wanted_.emplace(uint64_t{item.ticket}, WantedItem{std::move(item), &inbox});
}

std::vector<Item> Member::AwaitGrants(Inbox &inbox, Time deadline) {
    Lock lock(mutex_);
    changed_.wait_until(lock, deadline, [&] { return !inbox.empty() || closed_; });
    if (closed_) throw Closed();
    if (inbox.empty()) return {};
    std::vector<Item> grants = std::move(inbox.front());
    inbox.pop_front();
    return grants;
}

void Member::Retract(const std::vector<uint64_t> &tickets) {
    if (tickets.empty()) return;
    Lock lock(mutex_);
    for (uint64_t ticket : tickets) wanted_.erase(ticket);
    Send(Message(Message::kRetract).Add(tickets));
}

}  // namespace yr::devices
