// One get or subscription: asking the table for sources, reading from them, and asking again when one fails.
#include <algorithm>
#include <cstdlib>
#include <future>

#include "devices/client.h"

namespace yr::devices {
namespace {

constexpr size_t kAttempts = 8;
constexpr size_t kSourcesAtOnce = 4;
constexpr uint64_t kSmallCall = 8 << 20;  // up to this size, round trips and new threads take much of a call's time

// Whether a grant names the process that has set the object. Client::Offer makes the IDs of objects.
bool NamesOriginal(const Item &grant) {
    return grant.object == grant.member.substr(grant.member.rfind('/') + 1) + "-" + std::to_string(grant.source);
}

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
            if (!once_ && IsSmall()) ReadAhead();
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
        if (!once_) client_.RememberHolder(holders_.size() == 1 ? *holders_.begin() : "");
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

    bool IsSmall() const {
        uint64_t size = 0;
        for (const std::vector<Range> &blobs : batch_.blobs) {
            for (Range blob : blobs) size += blob.size;
        }
        return size <= kSmallCall;
    }

    Pull PullFor(const Key &key) const {
        Pull pull;
        pull.offset = batch_.offsets[key.index];
        pull.blobs = batch_.blobs[key.index];
        return pull;
    }

    // Reads from the usual holder while the table answers. Nobody gets these bytes unless a grant confirms them,
    // because a holder that has lost the table does not know what has been deleted.
    void ReadAhead() {
        Item holder;
        holder.member = usual_holder_ = client_.UsualHolder();
        if (usual_holder_.empty()) return;
        std::vector<Pull> pulls;
        for (const auto &[ticket, key] : open_) pulls.emplace_back(PullFor(key)).key = batch_.keys[key.index];
        if (Guard([&] { client_.Read(holder, batch_.device, pulls, true); })) return;
        auto pull = pulls.begin();
        for (const auto &[ticket, key] : open_) ahead_[ticket] = std::move(*pull++);
    }

    // Whether ReadAhead has read exactly what the grant names. A member never uses a ticket twice.
    bool Confirms(const Item &grant) const {
        const auto read = ahead_.find(grant.ticket);
        if (read == ahead_.end() || read->second.code) return false;
        return grant.member == usual_holder_ && grant.source == read->second.ticket;
    }

    void Take(std::vector<Item> grants) {
        std::map<std::string, std::vector<Item>> by_source;
        std::vector<Item> confirmed;
        std::vector<Pull> pulls;  // of the confirmed grants
        for (Item &grant : grants) {
            holders_.insert(NamesOriginal(grant) ? grant.member : "");
            if (Confirms(grant)) {
                client_.holdings_.Advance(*open_.at(grant.ticket).holding, UINT64_MAX);
                pulls.push_back(std::move(ahead_[grant.ticket]));
                confirmed.push_back(std::move(grant));
                continue;
            }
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
        Conclude(confirmed, pulls);
        ReadAll(by_source);
    }

    // A large call reads from several sources at once. Its threads take turns in everything but the transfers.
    void ReadAll(const std::map<std::string, std::vector<Item>> &by_source) {
        std::mutex mutex;
        auto next = by_source.begin();
        auto read = [&] {
            Lock lock(mutex);
            while (next != by_source.end()) Read((next++)->second, lock);
        };
        const size_t threads = std::min(by_source.size(), kSourcesAtOnce);
        std::vector<std::future<void>> others;  // deferred to this thread if the process may have no more
        while (others.size() + 1 < threads && !IsSmall()) others.push_back(std::async(read));
        read();
        for (auto &other : others) other.get();
    }

    void Read(const std::vector<Item> &grants, Lock &lock) {
        std::vector<Pull> pulls;
        bool direct = true;
        for (const Item &grant : grants) {
            const Key &key = open_.at(grant.ticket);
            Pull &pull = pulls.emplace_back(PullFor(key));
            pull.ticket = grant.source;
            pull.copy = grant.copy ? key.holding.get() : nullptr;
            direct = direct && !Failed(key, grant.member);
        }
        try {
            Unlocked unlocked(lock);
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
        Message received(Message::kReceived);
        std::vector<uint64_t> retracted;
        std::vector<size_t> done;
        std::vector<Key> again;
        for (size_t i = 0; i < grants.size(); i++) {
            const Item &grant = grants[i];
            if (!pulls[i].code) {
                Key &key = open_.at(grant.ticket);
                done.push_back(key.index);
                const bool serves = grant.copy && client_.holdings_.Complete(*key.holding, grant.object);
                if (serves || once_) {
                    received.Add({grant.ticket}).items.back().path = pulls[i].path;
                } else {
                    retracted.push_back(grant.ticket);
                }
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
        if (!received.items.empty()) table_.Notify(received);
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
    std::string usual_holder_;
    std::map<uint64_t, Pull> ahead_;  // by ticket: what was read from usual_holder_ before the grants
    std::set<std::string> holders_;   // the members that grants have named; an empty name stands for any copy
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
