// The generators that a session has called, and their items that were not taken. All methods need the session's lock.
#pragma once

#include <deque>
#include <optional>

#include "core/objects.h"

namespace yr::core {

class Items {
public:
    explicit Items(Session &session) : session_(session), objects_(session.objects()) {}

    // Returns the ID for a new call. The generator will own the caller's reference to it.
    Id Open(uint32_t window);
    // As yr_items_next.
    std::optional<Id> Next(Lock &lock, const Id &call, int64_t timeout_ms);
    void Close(const Id &call);
    // The watchers to notify when Next would not wait; null if it would not wait now.
    std::vector<Watcher *> *Watchers(const Id &call);

    bool Has(const Id &call) const { return !generators_.empty() && generators_.count(call); }
    void OnItem(const Id &call, uint64_t index, const Value &value);
    // Takes the result of a generator's call, and returns the value that the call should have.
    Value OnResult(const Id &call, const Value &result);

    // An ID that sorts among those of ordinary calls in the order in which the calls were made.
    Id Order(const Id &call) const { return Has(call) ? generators_.at(call).order : call; }
    // Write what a restarted daemon must read before and after the repeated CALL.
    void BeforeResend(const Id &call);
    void AfterResend(const Id &call);
    void Clear() { generators_.clear(); }

private:
    struct Item {
        Id id;        // with one reference
        size_t size;  // bytes that it counts against the window
    };
    // Lives until it is both closed and ended.
    struct Generator {
        Id order;
        uint64_t sequence = 0;  // of the call; those of its items follow
        uint32_t window = 0;
        std::deque<Item> queue;
        uint64_t received = 0, taken = 0, reported = 0;  // numbers of items
        size_t unreported_bytes = 0;
        bool ended = false;   // the call has its result
        bool failed = false;  // an error was queued, and is the last item
        bool closed = false;
        std::vector<Watcher *> watchers;
    };

    void WriteTaken(const Id &call, uint64_t count);
    // Notifies the watchers, and forgets a generator that is closed and has ended.
    void Changed(const Id &call, Generator &generator);

    Session &session_;
    Objects &objects_;
    std::unordered_map<Id, Generator, IdHash> generators_;
    // Each call reserves a range of sequence numbers for its items. A later call gets the unused rest.
    uint64_t ranges_ = 0;
    std::vector<uint64_t> unused_;  // the first number of each such rest
};

}  // namespace yr::core
