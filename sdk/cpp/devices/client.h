// One holder of device objects: the implementation of yr_devices.
#pragma once

#include <atomic>
#include <set>

#include "devices/batch.h"
#include "devices/transfer.h"

struct yr_devices {};

namespace yr::devices {

class Client : public yr_devices {
public:
    Client(Session &session, int64_t timeout_ms);
    ~Client();

    yr_session *session() const { return session_.get(); }
    int64_t timeout_ms() const { return timeout_ms_; }
    // Whether this process is a fork of the client's creator. The client must not be used then.
    bool inherited() const { return getpid() != pid_; }

    // `publisher` makes them objects that one subscriber takes.
    void Offer(const Batch &batch, Outcomes &outcomes, const std::shared_ptr<Outcomes> &publisher);
    void Get(Batch batch, int64_t wait_ms, Outcomes &outcomes);
    void Subscribe(Batch batch, std::shared_ptr<Outcomes> outcomes);
    void Delete(const std::vector<std::string> &keys);
    void DeleteOwn(const std::vector<std::string> &keys, Outcomes &outcomes);
    std::vector<std::vector<uint64_t>> Sizes(const std::vector<std::string> &keys, Outcomes &outcomes);
    // Invalidates the copies in memory that is about to be written.
    void Overwrite(const std::vector<Range> &blobs);

    void Name(const std::string &name);
    void Register(int device, const std::vector<Range> &ranges);
    void Unregister(const std::vector<uint64_t> &addresses);
    void ReadFrom(const std::string &name, int device, std::vector<Pull> pulls);

private:
    class Receiving;

    // Joins the location table on first use. Transfers through the node's memory do not need the table.
    Member &member();
    Held NewHolding(const std::string &key, int device, std::vector<Range> blobs);
    // Reads from the member that a grant names, over a connection that is kept for the next time.
    void Read(const Item &from, int device, std::vector<Pull> &pulls, bool direct);
    // Records the member that has set and served all keys of a get, or an empty name if there is no such member.
    void RememberHolder(const std::string &member);
    // The member that has served the last two gets, if it is connected and finds keys; otherwise empty.
    std::string UsualHolder();
    void Accept(Fd socket);
    void Drop(const Message &drop);
    // Readers get half of a deletion's usual timeout to finish.
    void End(const std::vector<Held> &withdrawn);

    // The destructor waits for these threads, after it has shut the channels that are in use.
    void Spawn(const char *name, std::function<void()> run);
    class InUse;

    const std::shared_ptr<Session> session_;
    const int64_t timeout_ms_;
    const pid_t pid_ = getpid();
    std::atomic<uint64_t> tickets_{0};
    Holdings holdings_;

    std::mutex mutex_;
    SteadyCondition ended_;
    std::unique_ptr<Member> member_;                                    // set once
    std::deque<std::pair<std::string, std::unique_ptr<Source>>> idle_;  // by member, in LRU order
    std::map<std::string, Item> peers_;                                 // the last known location of each name
    std::string last_holder_, holder_before_;                           // of the last two gets
    std::set<Channel *> in_use_;
    size_t threads_ = 0;
    bool closing_ = false;
};

}  // namespace yr::devices
