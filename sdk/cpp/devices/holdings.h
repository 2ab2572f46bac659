// The memory that a client offers to readers, and its current readers. No other memory is ever served.
#pragma once

#include <functional>
#include <map>
#include <unordered_map>

#include "core/steady.h"
#include "devices/message.h"

namespace yr::devices {

// The outcome of each key of a call. The first outcome of a key counts.
class Outcomes {
public:
    explicit Outcomes(size_t count) : all_(count) {}

    void Set(size_t index, yr_code code, std::string text = {});
    // As yr_transfers_wait.
    yr_code Wait(size_t index, Time deadline);
    // What a call of the C interface returns. A key without an outcome has succeeded.
    yr_code Report(yr_code *codes);

private:
    struct Outcome {
        bool known = false;
        yr_code code = YR_OK;
        std::string text;
    };

    std::mutex mutex_;
    SteadyCondition changed_;
    std::vector<Outcome> all_;
};

struct Holding {
    uint64_t ticket = 0;
    std::string key;  // empty: registered memory, which has one blob
    int device = 0;
    std::vector<Range> blobs;
    bool copy = false;  // received from another holder
    // For a published object: receives the outcome.
    std::shared_ptr<Outcomes> publisher;
    size_t index = 0;

    // Under the lock of Holdings.
    std::string object;
    uint64_t arrived = UINT64_MAX;  // bytes of a copy, blob after blob
    bool whole = true;              // the source has confirmed all bytes
    bool known = false;             // the table lists it as complete
    bool revoked = false;           // no read of it is confirmed any more
    int readers = 0;

    Item Describe() const;
};

using Held = std::shared_ptr<Holding>;

class Holdings {
public:
    void Add(const std::vector<Held> &holdings);
    // The table has accepted these.
    void Known(const std::vector<uint64_t> &tickets);
    // Returns the entries to register with a new table.
    std::vector<Item> Describe();
    // The tickets of a key, and of registered memory that begins at an address.
    std::vector<uint64_t> Find(const std::string &key);
    std::vector<uint64_t> Find(uint64_t address);

    // Removal has three steps: reject new readers, let current readers finish, and fail the remaining reads.
    std::vector<Held> Withdraw(const std::vector<uint64_t> &tickets);
    bool AwaitReaders(const std::vector<Held> &holdings, Time deadline);
    void Revoke(const std::vector<Held> &holdings, yr_code code, const std::string &why);
    // Withdraws them if they are all without readers before the deadline.
    bool WithdrawIdle(const std::vector<uint64_t> &tickets, Time deadline);
    // This memory is about to be written: revokes the copies in it. Returns those that the table has to forget.
    std::vector<uint64_t> Overwrite(const std::vector<Range> &blobs);
    void Close();

    // For receivers.
    void Advance(Holding &holding, uint64_t arrived);
    // False if it was withdrawn meanwhile.
    bool Complete(Holding &holding, const std::string &object);

    // For servers. Enter returns null for an unknown item. Otherwise it counts a reader until Leave.
    Held Enter(const Item &item);
    void Leave(const std::vector<Held> &holdings);
    // Waits for more than `have` bytes, and returns how many there are. Throws if it is revoked.
    uint64_t AwaitBytes(const Holding &holding, uint64_t have, Time deadline);
    // Runs `read` while the owner cannot revoke these holdings and free their memory. Throws if one is revoked.
    void WhileValid(const std::vector<const Holding *> &holdings, const std::function<void()> &read);
    // False until it is whole or revoked.
    bool AwaitEnd(const Holding &holding, Time deadline);
    // Returns whether a finished read is valid. A published object is then removed.
    bool Confirm(const Held &holding);

private:
    Held Remove(uint64_t ticket);
    // The object that this client has set under a key, and that the table has accepted; null if there is none.
    Held Original(const std::string &key);
    static bool Idle(const std::vector<Held> &holdings);

    std::mutex mutex_;
    SteadyCondition changed_;
    std::unordered_map<uint64_t, Held> all_;
    std::unordered_multimap<std::string, uint64_t> by_key_;
    std::multimap<uint64_t, Held> registered_;                  // by address
    std::map<uint64_t, std::pair<uint64_t, uint64_t>> copies_;  // the address of each blob: its end, and the ticket
    bool closed_ = false;
};

}  // namespace yr::devices
