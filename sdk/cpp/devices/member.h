// A client's connection to the table of locations, which leads through its node's daemon. After a break, the client
// reconnects and resends its holdings, subscriptions and open requests.
#pragma once

#include <deque>
#include <functional>
#include <thread>

#include "core/session.h"
#include "devices/holdings.h"

namespace yr::devices {

class Member {
public:
    // Collects the grants of one call, in the batches that the table sent.
    using Inbox = std::deque<std::vector<Item>>;

    // Both are called by the member's thread, and must not wait.
    struct Handlers {
        std::function<void(Fd)> accepted;
        std::function<void(const Message &)> drop;
    };

    Member(Session &session, Holdings &holdings, int64_t timeout_ms, Handlers handlers);
    ~Member();
    // Waiters get YR_CLOSED. No handler is called after it.
    void Close();

    const std::string &id() const { return id_; }

    // Sends a message that need not be resent after a reconnect.
    void Notify(const Message &message);
    // Adds bytes to the metrics of the node, which gets them once a second.
    void Count(const Totals &totals);
    // Throws if the response is an error or does not come.
    Message RoundTrip(Message query, Fd *descriptor = nullptr);

    void Want(Inbox &inbox, std::vector<Item> wants, bool again);
    // Empty if the deadline came first.
    std::vector<Item> AwaitGrants(Inbox &inbox, Time deadline);
    // The table forgets these tickets, and nothing of them reaches an inbox any more.
    void Retract(const std::vector<uint64_t> &tickets);

private:
    struct PendingRequest {
        Message message;
        std::unique_ptr<Message> response;
        Fd descriptor;
    };
    struct WantedItem {
        Item item;
        Inbox *inbox;
    };

    void Run();
    std::shared_ptr<Channel> Connect();
    void Resume();
    void Listen(Channel &channel);
    void Report();
    void File(Message message, Channel &channel);
    void Send(const Message &message);

    Session &session_;
    Holdings &holdings_;
    const int64_t timeout_ms_;
    const Handlers handlers_;
    const std::string id_;

    std::mutex mutex_;  // also while a message is written: the daemon always reads
    SteadyCondition changed_;
    std::shared_ptr<Channel> channel_;  // null: there is no connection,
    std::string last_error_;            // and why
    std::map<uint64_t, PendingRequest *> questions_;
    std::map<uint64_t, WantedItem> wanted_;  // by ticket
    Totals unreported_;
    uint64_t requests_ = 0;
    bool closed_ = false;
    std::thread thread_;
};

}  // namespace yr::devices
