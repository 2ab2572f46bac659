#include "devices/client.h"

#include <algorithm>

namespace yr::devices {
namespace {

constexpr size_t kIdleSources = 64;
constexpr char kNamePrefix[] = "engine/";  // no key has a slash

Message AboutKeys(Message::Kind kind, const std::vector<std::string> &keys) {
    Message message(kind);
    for (const std::string &key : keys) message.items.emplace_back().key = key;
    return message;
}

}  // namespace

class Client::InUse {
public:
    InUse(Client &client, Channel &channel) : client_(client), channel_(channel) {
        Lock lock(client.mutex_);
        if (client.closing_) channel.Shut();
        client.in_use_.insert(&channel);
    }
    InUse(const InUse &) = delete;
    ~InUse() {
        Lock lock(client_.mutex_);
        client_.in_use_.erase(&channel_);
    }

private:
    Client &client_;
    Channel &channel_;
};

Client::Client(Session &session, int64_t timeout_ms) : session_(session.shared_from_this()), timeout_ms_(timeout_ms) {
    if (timeout_ms <= 0) throw Error(YR_INVALID, "the timeout of device objects must be above 0");
    TransportSettings::Get();  // reports a wrong setting
}

Client::~Client() {
    if (member_) member_->Close();
    holdings_.Close();
    Lock lock(mutex_);
    closing_ = true;
    for (Channel *channel : in_use_) channel->Shut();
    ended_.wait(lock, [this] { return threads_ == 0; });
}

Member &Client::member() {
    Lock lock(mutex_);
    if (!member_) {
        Member::Handlers handlers{[this](Fd socket) { Accept(std::move(socket)); },
                                  [this](const Message &drop) { Drop(drop); }};
        member_ = std::make_unique<Member>(*session_, holdings_, timeout_ms_, std::move(handlers));
    }
    return *member_;
}

void Client::Spawn(const char *name, std::function<void()> run) {
    Lock lock(mutex_);
    StartThread(name, [this, run = std::move(run)]() mutable {
        Guard(std::exchange(run, nullptr));  // its captures must be destroyed before the client
        Lock lock(mutex_);
        threads_--;
        ended_.notify_all();
    }).detach();
    threads_++;
}

void Client::Accept(Fd socket) {
    // Without a descriptor or a thread for it, the reader finds its connection closed.
    Guard([&] {
        Spawn("yr.serve", [this, channel = std::make_shared<Channel>(std::move(socket))] {
            InUse in_use(*this, *channel);
            Serve(*channel, holdings_, member());
        });
    });
}

void Client::Drop(const Message &drop) {
    const std::vector<Held> withdrawn = holdings_.Withdraw(drop.Tickets());
    auto end = [this, withdrawn, request = drop.request] {
        End(withdrawn);
        if (request) member().Notify(Message(Message::kDropped, request));
    };
    if (holdings_.AwaitReaders(withdrawn, Time()) || Guard([&] { Spawn("yr.drop", end); })) end();
}

void Client::End(const std::vector<Held> &withdrawn) {
    holdings_.AwaitReaders(withdrawn, After(timeout_ms_ / 2));
    holdings_.Revoke(withdrawn, YR_NO_KEY, "it was deleted before anybody received it");
}

Held Client::NewHolding(const std::string &key, int device, std::vector<Range> blobs) {
    Held holding = std::make_shared<Holding>();
    holding->ticket = ++tickets_;
    holding->key = key;
    holding->device = device;
    holding->blobs = std::move(blobs);
    return holding;
}

void Client::Offer(const Batch &batch, Outcomes &outcomes, const std::shared_ptr<Outcomes> &publisher) {
    Member &table = member();
    Message offer(Message::kOffer);
    std::vector<Held> offered;
    std::set<Bytes> seen;
    for (size_t i = 0; i < batch.keys.size(); i++) {
        if (!seen.insert(batch.keys[i]).second) {
            outcomes.Set(i, YR_INVALID, About(batch.keys[i]) + "it stands twice in the list");
            continue;
        }
        Holding &holding = *offered.emplace_back(NewHolding(batch.keys[i], batch.device, batch.blobs[i]));
        holding.object = table.id() + "-" + std::to_string(holding.ticket);
        holding.publisher = publisher;
        holding.index = i;
        offer.items.push_back(holding.Describe());
    }
    const std::vector<uint64_t> tickets = offer.Tickets();
    holdings_.Add(offered);
    try {
        const Message response = table.RoundTrip(std::move(offer));
        for (size_t i = 0; i < offered.size(); i++) {
            const Item &result = response.items.at(i);
            if (result.code) outcomes.Set(offered[i]->index, result.code, result.text);
        }
    } catch (const Error &e) {
        holdings_.Revoke(offered, e.code, e.what());
        table.Retract(tickets);
        throw;
    }
}

void Client::Delete(const std::vector<std::string> &keys) { member().RoundTrip(AboutKeys(Message::kDelete, keys)); }

void Client::DeleteOwn(const std::vector<std::string> &keys, Outcomes &outcomes) {
    Message retract(Message::kRetract);
    const Time deadline = After(timeout_ms_);
    for (size_t i = 0; i < keys.size(); i++) {
        const std::vector<uint64_t> tickets = holdings_.Find(keys[i]);
        if (holdings_.WithdrawIdle(tickets, Time())) {
            retract.Add(tickets);
            continue;
        }
        member().Notify(std::exchange(retract, Message(Message::kRetract)));  // before more readers are sent here
        if (holdings_.WithdrawIdle(tickets, deadline)) {
            retract.Add(tickets);
        } else {
            outcomes.Set(i, YR_BUSY, About(keys[i]) + "another process still reads it; try again");
        }
    }
    member().RoundTrip(std::move(retract));
}

std::vector<std::vector<uint64_t>> Client::Sizes(const std::vector<std::string> &keys, Outcomes &outcomes) {
    Message response = member().RoundTrip(AboutKeys(Message::kDescribe, keys));
    std::vector<std::vector<uint64_t>> sizes;
    for (size_t i = 0; i < keys.size(); i++) {
        Item &item = response.items.at(i);
        if (item.code) outcomes.Set(i, item.code, item.text);
        sizes.push_back(std::move(item.sizes));
    }
    return sizes;
}

void Client::Overwrite(const std::vector<Range> &blobs) {
    if (const std::vector<uint64_t> tickets = holdings_.Overwrite(blobs); !tickets.empty()) member().Retract(tickets);
}

void Client::Read(const Item &from, int device, std::vector<Pull> &pulls, bool direct) {
    std::unique_ptr<Source> source;
    Lock lock(mutex_);
    auto kept = std::find_if(idle_.begin(), idle_.end(), [&](const auto &one) { return one.first == from.member; });
    if (kept != idle_.end()) {
        source = std::move(kept->second);
        idle_.erase(kept);
    }
    lock.unlock();
    if (!source || !source->channel().Quiet()) {
        if (from.node.empty()) throw Error(YR_LOST, "the connection to the usual holder has ended");
        Message dial(Message::kDial);
        dial.node = from.node;
        dial.member = from.member;
        Fd socket;
        const bool same_node = member().RoundTrip(std::move(dial), &socket).node == from.node;
        source = std::make_unique<Source>(std::move(socket), same_node, timeout_ms_);
    }
    {
        InUse in_use(*this, source->channel());
        member().Count(source->Read(device, pulls, holdings_, direct));
    }
    lock.lock();
    idle_.emplace_back(from.member, std::move(source));
    if (idle_.size() > kIdleSources) idle_.pop_front();
}

void Client::RememberHolder(const std::string &member) {
    Lock lock(mutex_);
    holder_before_ = std::exchange(last_holder_, member);
}

std::string Client::UsualHolder() {
    Lock lock(mutex_);
    auto usable = [this](const auto &one) { return one.first == last_holder_ && one.second->finds_keys(); };
    return last_holder_ == holder_before_ && std::any_of(idle_.begin(), idle_.end(), usable) ? last_holder_ : "";
}

void Client::Name(const std::string &name) {
    const Held holding = NewHolding(kNamePrefix + name, 0, {});
    holding->object = member().id();
    Message offer(Message::kOffer);
    offer.items = {holding->Describe()};
    holdings_.Add({holding});
    if (const Item result = member().RoundTrip(std::move(offer)).items.at(0); result.code)
        throw Error(result.code, result.text);
}

void Client::Register(int device, const std::vector<Range> &ranges) {
    std::vector<Held> registered;
    for (Range range : ranges) registered.push_back(NewHolding("", device, {range}));
    holdings_.Add(registered);
}

void Client::Unregister(const std::vector<uint64_t> &addresses) {
    std::vector<uint64_t> tickets;
    for (size_t i = 0; i < addresses.size(); i++) {
        const std::vector<uint64_t> found = holdings_.Find(addresses[i]);
        if (found.empty())
            throw Error(YR_NO_KEY, "no registered memory begins at address " + std::to_string(i) + " of the call");
        tickets.insert(tickets.end(), found.begin(), found.end());
    }
    End(holdings_.Withdraw(tickets));
}

void Client::ReadFrom(const std::string &name, int device, std::vector<Pull> pulls) {
    for (const Pull &pull : pulls) Overwrite(pull.blobs);
    // The second attempt looks the name up again and uses the socket, which always works.
    for (bool first : {true, false}) {
        Lock lock(mutex_);
        auto known = peers_.extract(name);
        lock.unlock();
        const Item peer = known ? known.mapped()
                                : member().RoundTrip(AboutKeys(Message::kDescribe, {kNamePrefix + name})).items.at(0);
        if (peer.code) throw Error(peer.code, "no process of this cluster and tenant has the name " + name);
        try {
            Read(peer, device, pulls, first);
        } catch (const Error &e) {
            if (first && e.code != YR_TIMEOUT) continue;
            throw Error(e.code, "reading from " + name + ": " + e.what());
        }
        lock.lock();
        peers_[name] = peer;
        break;
    }
    for (size_t i = 0; i < pulls.size(); i++) {
        if (pulls[i].code)
            throw Error(pulls[i].code, "range " + std::to_string(i) + " of " + name + ": " + pulls[i].text);
    }
}

}  // namespace yr::devices
