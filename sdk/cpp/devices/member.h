// A client's connection to the table of locations, which leads through its node's daemon. When it breaks it is made
// anew, and the table is told again what the client holds, wants and has asked.
#pragma once

#include <deque>
#include <functional>
#include <thread>

#include "core/session.h"
#include "devices/holdings.h"

namespace yr::devices {

class Member {
public:
    // Where the grants of one call gather, as the table sent them.
    using Inbox = std::deque<std::vector<Item>>;

    // Both are called by the member's thread, and must not wait.
    struct Handlers {
        std::function<void(Fd)> accepted;
        std::function<void(const Message &)> drop;
    };

    Member(Session &session, Holdings &holdings, int64_t timeout_ms, Handlers handlers);
    ~Member();
    // Whoever waits gets YR_CLOSED. No handler is called after it.
    void Close();

    const std::string &id() const { return id_; }

    // Says what the table would not miss after a break.
    void Tell(const Message &message);
    // Throws if the answer is an error or does not come.
    Message Ask(Message question, Fd *descriptor = nullptr);

    void Want(Inbox &inbox, std::vector<Item> wants, bool again);
    // Empty if the deadline came first.
    std::vector<Item> AwaitGrants(Inbox &inbox, Time deadline);
    // The table forgets these tickets, and nothing of them reaches an inbox any more.
    void Retract(const std::vector<uint64_t> &tickets);

private:
    struct Question {
        Message message;
        std::unique_ptr<Message> answer;
        Fd descriptor;
    };
    struct Wish {
        Item item;
        Inbox *inbox;
    };

    void Run();
    std::shared_ptr<Channel> Connect();
    void Resume();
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
    std::string trouble_;               // and why
    std::map<uint64_t, Question *> questions_;
    std::map<uint64_t, Wish> wishes_;  // by ticket
    uint64_t requests_ = 0;
    bool closed_ = false;
    std::thread thread_;
};

}  // namespace yr::devices
