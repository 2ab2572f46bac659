// One get or subscription: asking the table for sources, reading from them, and asking again when one fails.
#include <algorithm>
#include <cstdlib>

#include "devices/client.h"

namespace yr::devices {
namespace {

constexpr size_t kAttempts = 8;

}  // namespace

class Client::Receiving {
public:
    Receiving(Client &client, Batch batch, bool once, int64_t wait_ms, Outcomes &outcomes)
        : client_(client),
          table_(client.member()),
          batch_(std::move(batch)),
          once_(once),
          wait_ms_(wait_ms < 0 ? wait_ms : std::max(wait_ms, EnvMs("YR_DEVICE_WAIT_MS", 60'000))),
          deadline_(After(wait_ms_)),
          outcomes_(outcomes) {
        std::vector<Key> keys(batch_.keys.size());
        for (size_t i = 0; i < keys.size(); i++) keys[i].index = i;
        Want(std::move(keys), false);
    }

    Receiving(const Receiving &) = delete;
    ~Receiving() { GiveUp(YR_INTERNAL, "the transfer could not be carried out"); }

    // Grants are read in order, because the readers of this client's copies got later grants.
    void Run() {
        try {
            while (!open_.empty()) {
                std::vector<Item> grants = table_.AwaitGrants(inbox_, deadline_);
                if (grants.empty()) {  // any pending grants arrive before the table's response
                    table_.RoundTrip(Message(Message::kRetract));
                    grants = table_.AwaitGrants(inbox_, Time());
                }
                if (grants.empty()) {
                    throw Error(YR_NO_KEY, std::string("nobody has ") + (once_ ? "published" : "set") + " it within " +
                                               std::to_string(wait_ms_) + " ms");
                }
                Take(std::move(grants));
            }
        } catch (const Error &e) {
            GiveUp(e.code, e.what());
        }
    }

private:
    struct Key {
        size_t index = 0;
        Held holding;                            // of this attempt
        std::vector<std::string> failed, avoid;  // members
        yr_code code = YR_OK;                    // of the last attempt that failed
        std::string text;
    };

    void Want(std::vector<Key> keys, bool again) {
        std::vector<Item> wants;
        std::vector<uint64_t> overwritten;
        for (Key &key : keys) {
            key.holding = client_.NewHolding(batch_.keys[key.index], batch_.device, batch_.blobs[key.index]);
            key.holding->copy = true;
            key.holding->arrived = 0;
            key.holding->whole = false;
            for (uint64_t ticket : client_.holdings_.Overwrite(key.holding->blobs)) overwritten.push_back(ticket);
            // Register the copy before the grant arrives, because the next reader may learn of it first.
            if (!once_) client_.holdings_.Add({key.holding});
            Item &want = wants.emplace_back(key.holding->Describe());
            want.offset = batch_.offsets[key.index];
            want.once = once_;
            want.avoid = key.avoid;
            open_.emplace(want.ticket, std::move(key));
        }
        table_.Retract(overwritten);
        table_.Want(inbox_, std::move(wants), again);
    }

    void Take(std::vector<Item> grants) {
        std::map<std::string, std::vector<Item>> by_source;
        for (Item &grant : grants) {
            if (!grant.code) {
                by_source[grant.member].push_back(std::move(grant));
                continue;
            }
            const Key key = Close(grant.ticket);
            if (key.code) {
                outcomes_.Set(key.index, key.code, key.text + ", and no other process holds it");
            } else {
                outcomes_.Set(key.index, grant.code, grant.text);
            }
        }
        for (const auto &[member, some] : by_source) Read(some);
    }

    void Read(const std::vector<Item> &grants) {
        std::vector<Pull> pulls;
        bool direct = true;
        for (const Item &grant : grants) {
            const Key &key = open_.at(grant.ticket);
            Pull &pull = pulls.emplace_back();
            pull.ticket = grant.source;
            pull.offset = batch_.offsets[key.index];
            pull.blobs = batch_.blobs[key.index];
            pull.copy = grant.copy ? key.holding.get() : nullptr;
            direct = direct && !Failed(key, grant.member);
        }
        try {
            client_.Read(grants[0], batch_.device, pulls, direct);
        } catch (const Error &e) {
            if (e.code == YR_CLOSED) throw;
            for (Pull &pull : pulls) {
                pull.code = e.code;
                pull.text = e.what();
            }
        }
        Conclude(grants, pulls);
    }

    void Conclude(const std::vector<Item> &grants, const std::vector<Pull> &pulls) {
        std::vector<uint64_t> received, retracted;
        std::vector<size_t> done;
        std::vector<Key> again;
        for (size_t i = 0; i < grants.size(); i++) {
            const Item &grant = grants[i];
            if (!pulls[i].code) {
                Key &key = open_.at(grant.ticket);
                done.push_back(key.index);
                const bool serves = grant.copy && client_.holdings_.Complete(*key.holding, grant.object);
                (serves || once_ ? received : retracted).push_back(grant.ticket);
                if (!grant.copy) Close(grant.ticket);
                open_.erase(grant.ticket);
                continue;
            }
            Key key = Close(grant.ticket);
            retracted.push_back(grant.ticket);
            key.code = pulls[i].code;
            key.text =
                About(batch_.keys[key.index]) + "reading from a process on node " + grant.node + ": " + pulls[i].text;
            // A source gets a second chance, through the socket: the cause may be another key, or the direct transfer.
            if (key.code == YR_TIMEOUT || Failed(key, grant.member)) key.avoid.push_back(grant.member);
            key.failed.push_back(grant.member);
            if (key.failed.size() < kAttempts) {
                again.push_back(std::move(key));
            } else {
                outcomes_.Set(key.index, key.code, key.text);
            }
        }
        table_.Retract(retracted);
        if (!received.empty()) table_.Notify(Message(Message::kReceived).Add(received));
        for (size_t index : done) outcomes_.Set(index, YR_OK);
        if (!again.empty()) Want(std::move(again), true);
    }

    static bool Failed(const Key &key, const std::string &member) {
        return std::find(key.failed.begin(), key.failed.end(), member) != key.failed.end();
    }

    // Ends an attempt that leaves no copy.
    Key Close(uint64_t ticket) {
        Key key = std::move(open_.extract(ticket).mapped());
        client_.holdings_.Revoke({key.holding}, YR_OK, {});
        return key;
    }

    void GiveUp(yr_code code, const std::string &why) {
        std::vector<uint64_t> tickets;
        for (const auto &[ticket, key] : open_) tickets.push_back(ticket);
        table_.Retract(tickets);
        for (uint64_t ticket : tickets) {
            const size_t index = Close(ticket).index;
            outcomes_.Set(index, code, About(batch_.keys[index]) + why);
        }
    }

    Client &client_;
    Member &table_;
    const Batch batch_;
    const bool once_;
    const int64_t wait_ms_;
    const Time deadline_;  // for keys to appear; a transfer may take any time while it moves
    Outcomes &outcomes_;
    Member::Inbox inbox_;
    std::map<uint64_t, Key> open_;  // by ticket
};

void Client::Get(Batch batch, int64_t wait_ms, Outcomes &outcomes) {
    Receiving(*this, std::move(batch), false, wait_ms, outcomes).Run();
}

void Client::Subscribe(Batch batch, std::shared_ptr<Outcomes> outcomes) {
    struct Subscription {
        std::shared_ptr<Outcomes> outcomes;
        Receiving receiving;
    };
    const std::shared_ptr<Subscription> subscription(
        new Subscription{outcomes, {*this, std::move(batch), true, 0, *outcomes}});
    Spawn("yr.subscribe", [subscription] { subscription->receiving.Run(); });
}

}  // namespace yr::devices
