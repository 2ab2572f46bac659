// A session's object table: reference counts, values, views and waiters. All methods need the session's lock.
#pragma once

#include <unordered_map>
#include <unordered_set>

#include "core/blob.h"
#include "core/envelope.h"
#include "core/memory.h"

namespace yr::core {

// Is notified, under the lock, when an object is in the node's memory or has failed.
struct Watcher {
    virtual void Settled() = 0;

    bool fetch = true;  // false: it is enough that the object is ready somewhere

protected:
    ~Watcher() = default;
};

class Objects : public Part {
public:
    // Ordered by progress.
    enum State : uint8_t {
        kUnrequested,  // created elsewhere; needs a GET
        kRequested,    // OBJECT will come
        kCalled,       // RESULT will come
        kPromised,     // this process will make it; the node does not know it yet
        kAway,         // ready, but not in the node's memory
        kFetching,     // the same, and OBJECT will come
        kInline,
        kPlaced,
        kFailed,
    };
    // Rarely needed fields.
    struct Extra {
        Place place;  // also while it is leaving one of our slabs
        uint32_t views = 0;
        yr_code code = YR_OK;
        bool serialized = false;
        yr_detail detail = YR_DETAIL_NONE;
        std::string contains;
        std::vector<Id> pins;  // the call's dependencies, which are resent to a restarted daemon
        std::vector<Watcher *> watchers;
    };
    struct Entry {
        uint32_t count = 0;  // references, views and pins; an unfinished call is one more
        State state = kUnrequested;
        bool budgeted = false;  // counts against the budget of inline puts
        bool marked = false;    // for a moment, to count distinct entries
        Blob::Ptr bytes;        // the value, the error, or while kCalled the CALL
        std::unique_ptr<Extra> extra;

        Extra &More() { return *(extra ? extra : extra = std::make_unique<Extra>()); }
    };

    explicit Objects(Session &session);

    // Values of keys. The node counts a reference for each place in a response. The handler notes it with Lend, before
    // an EVICT can be read; the reference is released by Unlend, or with the view from ViewLent (also if that throws).
    void Lend(const Id &id, const Place &place);
    void Unlend(const Id &id);
    yr_view ViewLent(Lock &lock, const Id &id, const Place &place);

    Entry &Retain(const Id &id);
    void Release(const Id &id);
    void Release(const Id &id, Entry &entry) {
        if (entry.count > 1) {
            entry.count--;
        } else {
            Release(id);
        }
    }
    bool Promised(const Id &id);
    Entry *Find(const Id &id);
    // Adds an object that this session creates, with one reference.
    Entry &Add(const Id &id, State state);
    // Gives an object its value, and notifies its waiters.
    void Settle(const Id &id, Entry &entry, const Value &value);

    // These make the object `id`, which is new or promised.
    void Put(Lock &lock, const Id &id, const Envelope &envelope, Bytes contains);
    void Publish(const Id &id, const Value &value);
    void PutCopy(Lock &lock, const Id &id, Bytes serialised, Bytes contains);
    // Call this before sending IDs to the node. It validates them and waits for promised objects.
    void ResolveIds(Lock &lock, const Id *ids, size_t count);

    yr_code Get(Lock &lock, const Id &id, int64_t timeout_ms, yr_view &view);
    void Wait(Lock &lock, const Id *ids, size_t count, size_t least, uint32_t flags, Time deadline, uint8_t *states);
    // Waits as Get does: a worker counts as blocked, and a driver explains a long delay of the call `id`.
    bool AwaitCondition(Lock &lock, Time deadline, const Id &id, const std::function<bool()> &done);
    // Registers a watcher for one notification. Returns false instead if the object is already settled.
    bool Watch(const Id &id, Entry &entry, Watcher &watcher);
    // A view that counts as a reference, and keeps the object at its place.
    yr_view View(Lock &lock, const Id &id, Place place);
    // Turns all views into copies, because the node reuses their memory. The session must end under the same lock.
    void DetachViews();

    // GET and RELEASE are batched and written last, so a RELEASE never overtakes a frame that names its id.
    bool gathered() const { return !wanted_.empty() || !released_.empty(); }
    void WriteGathered(Writer &out);
    // The CALLs that have no result yet.
    std::vector<Bytes> Unfinished();

    void Resume(Writer &out) override;
    // Frees the table, when no thread can be using it.
    void Clear() { table_ = decltype(table_)(); }

private:
    struct Loan {
        Place place;
        size_t count = 0;
    };
    struct SharedView;

    bool FitsInline(size_t size) const;
    template <typename Source>
    void PutFrom(Lock &lock, const Id &id, const Source &source, Bytes contains);
    void Want(const Id &id, Entry &entry, bool fetch);
    template <typename Done>
    bool Await(Lock &lock, Time deadline, const Id &id, const Done &done);
    void Unview(const Id &id);
    void OnObject(const Frame &frame);
    void OnEvict(const Frame &frame);
    void OnFreed(const Place &place);

    Session &session_;
    std::unordered_map<Id, Entry, IdHash> table_;  // an entry stays at its address while it is counted
    std::unordered_map<Id, Loan, IdHash> lent_;
    std::unordered_set<const SharedView *> views_;  // valid until the session ends
    std::map<Place, Id> leaving_;                   // evicted from our slabs, and not FREED yet
    std::vector<Id> wanted_, released_;
    Writer scratch_;
    size_t inline_bytes_ = 0;
    uint64_t settled_ = 0, failed_ = 0;  // totals, from which a waiter decides when to rescan
    Time silent_until_;
};

}  // namespace yr::core
