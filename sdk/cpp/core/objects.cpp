#include "core/objects.h"

#include <algorithm>

#include "core/json.h"
#include "core/node.h"
#include "core/unread.h"
#include "yr/core/objects.h"

namespace yr::core {
namespace {

constexpr auto kExplainAfter = 5s;  // a wait this long prints the reason for the delay
constexpr auto kExplainAgainAfter = 60s;

uint8_t StateOf(const Objects::Entry &entry, bool fetch) {
    if (entry.state == Objects::kFailed) return YR_FAILED;
    return entry.state >= (fetch ? Objects::kInline : Objects::kAway) ? YR_READY : YR_PENDING;
}

void Explain(const Node &node, const Id &id) try {
    std::string why = PendingReason(node.Api({"GET", "/yr/v1/why/" + Text(id)}, Clock::now() + 1s));
    if (!why.empty()) std::fprintf(stderr, "yr still waits for %s: %s\n", Text(id).c_str(), why.c_str());
} catch (const Error &) {
    // The explanation is optional.
}

}  // namespace

struct Objects::SharedView final : Hold {
    SharedView(Session &session, const Id &id, Mapped mapped, void (Objects::*end)(const Id &))
        : session(session.shared_from_this()), id(id), mapped(std::move(mapped)), end(end) {
        session.objects().views_.insert(this);
    }

    ~SharedView() override {
        Lock lock = session->EnterAnyway();
        if (session->ended()) return;
        session->objects().views_.erase(this);
        (session->objects().*end)(id);
    }

    std::shared_ptr<Session> session;
    Id id;
    Mapped mapped;
    void (Objects::*end)(const Id &);
};

Objects::Objects(Session &session) : session_(session) {
    session.On(kObject, [this](const Frame &frame) { OnObject(frame); });
    session.On(kEvict, [this](const Frame &frame) { OnEvict(frame); });
    session.memory().OnFreed([this](const Place &place) { OnFreed(place); });
}

Objects::Entry *Objects::Find(const Id &id) {
    auto found = table_.find(id);
    return found == table_.end() ? nullptr : &found->second;
}

Objects::Entry &Objects::Add(const Id &id, State state) {
    Entry &entry = table_[id];
    entry.count = std::max(entry.count, 1u);
    entry.state = state;
    return entry;
}

Objects::Entry &Objects::Retain(const Id &id) {
    if (Entry *known = Find(id)) {
        known->count++;
        return *known;
    }
    CheckIds(&id, 1);
    WriteIds(session_.out(), kRetain, &id, 1);
    session_.FlushSoon();
    return Add(id, kUnrequested);
}

void Objects::Release(const Id &id) {
    auto found = table_.find(id);
    if (found == table_.end() || --found->second.count) return;
    if (found->second.budgeted) inline_bytes_ -= found->second.bytes->bytes().size();
    released_.push_back(id);
    table_.erase(found);
    session_.FlushSoon();
}

void Objects::WriteGathered(Writer &out) {
    if (!wanted_.empty()) WriteIds(out, kGet, wanted_.data(), wanted_.size());
    if (!released_.empty()) WriteIds(out, kRelease, released_.data(), released_.size());
    wanted_.clear();
    released_.clear();
}

// hot: once per result.
void Objects::Settle(const Id &id, Entry &entry, const Value &value) {
    settled_++;
    entry.bytes = value.kind == Value::kInline || value.kind == Value::kError ? Blob::Copy(value.data) : nullptr;
    if (!value.contains.empty()) entry.More().contains = value.contains;
    switch (value.kind) {
        case Value::kInline:
            entry.state = kInline;
            break;
        case Value::kAway:
            entry.state = kAway;
            break;
        case Value::kPlace:
            entry.state = kPlaced;
            entry.More().place = value.place;
            break;
        case Value::kError:
            failed_++;
            entry.state = kFailed;
            entry.More().code = value.code ? value.code : YR_INTERNAL;
            entry.extra->serialized = value.serialized;
            entry.extra->detail = value.detail;
    }
    if (!entry.extra || entry.extra->watchers.empty()) return;
    for (Watcher *watcher : std::exchange(entry.extra->watchers, {})) {
        if (!Watch(id, entry, *watcher)) watcher->Settled();
    }
}

bool Objects::FitsInline(size_t size) const {
    return size <= session_.welcome().inline_put_max && inline_bytes_ + size <= session_.welcome().inline_put_budget;
}

template <typename Source>
void Objects::PutFrom(Lock &lock, const Id &id, const Source &source, Bytes contains) {
    Value value;
    if (FitsInline(source.size())) {
        scratch_.Clear();
        source.WriteTo(scratch_.Extend(source.size()));
        value = Value::Inline(scratch_.bytes());
    } else {
        Unlocked unlocked(lock);
        Space space = session_.memory().Reserve(source.size());
        source.WriteTo(space);
        value = Value::At(space.Publish());
    }
    value.contains = contains;
    Publish(id, value);
}

void Objects::Put(Lock &lock, const Id &id, const Envelope &envelope, Bytes contains) {
    PutFrom(lock, id, envelope, contains);
}

void Objects::PutCopy(Lock &lock, const Id &id, Bytes serialised, Bytes contains) {
    struct Source : Bytes {
        void WriteTo(char *to) const { copy(to, size()); }
        void WriteTo(Space &space) const { space.Write(0, *this); }
    };
    PutFrom(lock, id, Source{serialised}, contains);
}

void Objects::Publish(const Id &id, const Value &value) {
    session_.Check();
    WritePut(session_.out(), id, value, value.kind == Value::kError ? kFlagAnnounce : 0);
    KeepUntilRead(session_, value);
    Entry &entry = Add(id, kPromised);
    Settle(id, entry, value);
    entry.budgeted = value.kind == Value::kInline;
    if (entry.budgeted) inline_bytes_ += value.data.size();
}

void Objects::ResolveIds(Lock &lock, const Id *ids, size_t count) {
    CheckIds(ids, count);
    for (size_t i = 0; i < count; i++) {
        if (Promised(ids[i])) Await(lock, kNever, ids[i], [&] { return !Promised(ids[i]); });
    }
}

bool Objects::Promised(const Id &id) {
    const Entry *entry = Find(id);
    return entry && entry->state == kPromised;
}

void Objects::Want(const Id &id, Entry &entry, bool fetch) {
    if (entry.state != kUnrequested && !(fetch && entry.state == kAway)) return;
    entry.state = entry.state == kAway ? kFetching : kRequested;
    wanted_.push_back(id);
}

bool Objects::Watch(const Id &id, Entry &entry, Watcher &watcher) {
    if (StateOf(entry, watcher.fetch) != YR_PENDING) return false;
    Want(id, entry, watcher.fetch);
    entry.More().watchers.push_back(&watcher);
    return true;
}

template <typename Done>
bool Objects::Await(Lock &lock, Time deadline, const Id &id, const Done &done) {
    const Time now = Clock::now();
    if (deadline <= now) {
        // A wait with a timeout of 0 must also see objects that the node has but that were not requested yet.
        if (!wanted_.empty()) {
            WriteGathered(session_.out());
            Guard([&] { session_.RoundTrip(lock, kPing, {}, now + 1s); });
        }
        return session_.Wait(lock, deadline, done);
    }
    if (!session_.worker() && deadline > now + 2 * kExplainAfter) {
        if (session_.WaitInterruptibly(lock, now + kExplainAfter, done)) return true;
        if (now >= silent_until_) {
            silent_until_ = now + kExplainAgainAfter;
            Unlocked unlocked(lock);
            Explain(session_.node(), id);
        }
    }
    Blocked blocked(session_);
    return session_.WaitInterruptibly(lock, deadline, done);
}

bool Objects::AwaitCondition(Lock &lock, Time deadline, const Id &id, const std::function<bool()> &done) {
    return Await(lock, deadline, id, done);
}

// hot: once per result.
yr_code Objects::Get(Lock &lock, const Id &id, int64_t timeout_ms, yr_view &view) {
    Entry &entry = Retain(id);
    Defer release([&] { Release(id, entry); });
    if (entry.state < kInline) {
        for (const Time deadline = After(timeout_ms); entry.state < kInline;) {
            Want(id, entry, true);
            if (!Await(lock, deadline, id, [&] { return entry.state >= kInline || entry.state == kAway; })) {
                return Fail(YR_TIMEOUT, "object " + Text(id) + " is not ready after " + std::to_string(timeout_ms) +
                                            " ms; see `yr why " + Text(id) + "`");
            }
        }
    }
    if (entry.state == kFailed) {
        Bytes error = entry.bytes->bytes();
        // The node may have lacked the memory to fetch the object, so a later Get tries again.
        if (entry.extra->code == YR_NO_MEMORY) entry.state = kAway;
        return Fail(entry.extra->code, entry.extra->serialized ? PythonException(error) : error, entry.extra->detail);
    }
    if (entry.state == kPlaced) {
        view = View(lock, id, entry.extra->place);
    } else {
        view = OpenEnvelope(entry.bytes->bytes());
        view.hold = entry.bytes->Share();
    }
    return YR_OK;
}

void Objects::Wait(Lock &lock, const Id *ids, size_t count, size_t least, uint32_t flags, Time deadline,
                   uint8_t *states) {
    const bool fetch = flags & YR_WAIT_FETCH, until_failure = flags & YR_WAIT_UNTIL_FAILURE;
    std::vector<std::pair<size_t, Entry *>> pending;  // each is counted
    Defer release([&] {
        for (auto [i, entry] : pending) Release(ids[i], *entry);
    });
    bool failure = false;
    auto settled = [&](std::pair<size_t, Entry *> one) {
        auto [i, entry] = one;
        Want(ids[i], *entry, fetch);
        if ((states[i] = StateOf(*entry, fetch)) == YR_PENDING) return false;
        failure |= states[i] == YR_FAILED;
        Release(ids[i], *entry);
        return true;
    };
    for (size_t i = 0; i < count; i++) {
        if (std::pair one{i, &Retain(ids[i])}; !settled(one)) pending.push_back(one);
    }

    // Rescan only when at least as many objects have settled as are still needed.
    const size_t spare = count - std::min(least, count);
    for (bool in_time = true; in_time && pending.size() > spare && !(failure && until_failure);) {
        uint64_t distinct = 0;
        for (auto &one : pending) distinct += !std::exchange(one.second->marked, true);
        for (auto &one : pending) one.second->marked = false;
        const uint64_t enough = settled_ + (distinct > spare ? distinct - spare : 1), failed = failed_;
        in_time = Await(lock, deadline, ids[pending[0].first],
                        [&] { return settled_ >= enough || (until_failure && failed_ != failed); });
        in_time = in_time && Clock::now() < deadline;
        pending.erase(std::remove_if(pending.begin(), pending.end(), settled), pending.end());
    }
    if (!wanted_.empty()) session_.FlushSoon();
}

yr_view Objects::View(Lock &lock, const Id &id, Place place) {
    Entry &entry = Retain(id);
    entry.More().views++;
    if (entry.state == kUnrequested || entry.state == kAway) Settle(id, entry, Value::At(place));
    try {
        Mapped mapped = session_.memory().Map(lock, place);
        yr_view view = OpenEnvelope(mapped.bytes);
        view.hold = new SharedView(session_, id, std::move(mapped), &Objects::Unview);
        return view;
    } catch (...) {
        Unview(id);
        throw;
    }
}

void Objects::DetachViews() {
    for (const SharedView *view : std::exchange(views_, {})) session_.memory().Detach(view->mapped.bytes);
}

void Objects::Unview(const Id &id) {
    if (Entry *entry = Find(id)) entry->More().views--;
    Release(id);
}

void Objects::Lend(const Id &id, const Place &place) {
    Loan &loan = lent_[id];
    loan.place = place;
    loan.count++;
}

void Objects::Unlend(const Id &id) {
    auto loan = lent_.find(id);
    if (loan == lent_.end()) return;
    released_.push_back(id);
    if (--loan->second.count == 0) lent_.erase(loan);
    session_.FlushSoon();
}

yr_view Objects::ViewLent(Lock &lock, const Id &id, const Place &place) try {
    Mapped mapped = session_.memory().Map(lock, place);
    Bytes bytes = mapped.bytes;
    return PlainView(bytes, new SharedView(session_, id, std::move(mapped), &Objects::Unlend));
} catch (...) {
    Unlend(id);
    throw;
}

void Objects::OnObject(const Frame &frame) {
    Reader in(frame.body);
    const Id id = in.Read<Id>();
    Entry *entry = Find(id);
    if (entry && (entry->state == kRequested || entry->state == kFetching)) Settle(id, *entry, in.ReadValue());
}

// Drops the evicted objects that have no view in this process.
void Objects::OnEvict(const Frame &frame) {
    std::vector<Id> agreed;
    for (const Id &id : ReadIds(frame.body)) {
        Entry *entry = Find(id);
        if (lent_.count(id) || (entry && entry->extra && entry->extra->views)) continue;
        agreed.push_back(id);
        if (!entry || entry->state != kPlaced) continue;
        entry->state = kAway;
        if (Place &place = entry->extra->place; session_.memory().Owns(place)) {
            leaving_[place] = id;  // reported to the next daemon if this one dies before the move
        } else {
            place = {};
        }
    }
    WriteIds(session_.out(), kEvicted, agreed.data(), agreed.size(), frame.corr);
    session_.memory().Shortage();
}

void Objects::OnFreed(const Place &place) {
    auto left = leaving_.extract(place);
    Entry *entry = left ? Find(left.mapped()) : nullptr;
    if (entry && entry->state != kPlaced && entry->More().place == place) entry->extra->place = {};
}

std::vector<Bytes> Objects::Unfinished() {
    std::vector<Bytes> calls;
    for (auto &[id, entry] : table_) {
        if (entry.state == kCalled) calls.push_back(entry.bytes->bytes());
    }
    return calls;
}

void Objects::Resume(Writer &out) {
    wanted_.clear();
    released_.clear();
    std::vector<Id> retained;
    const Extra none;
    for (auto &[id, entry] : table_) {
        if (entry.state == kCalled || entry.state == kPromised) continue;
        if (entry.state == kRequested || entry.state == kFetching) wanted_.push_back(id);
        const Extra &extra = entry.extra ? *entry.extra : none;
        if (entry.state < kInline && extra.place.length == 0) {
            retained.push_back(id);
            continue;
        }
        Value value = Value::At(extra.place);
        if (entry.state == kInline) value = Value::Inline(entry.bytes->bytes());
        if (entry.state == kFailed) value = Value::Failure(extra.code, entry.bytes->bytes(), extra.detail);
        value.serialized = entry.state == kFailed && extra.serialized;
        value.contains = extra.contains;
        WritePut(out, id, value, kFlagAnnounce);
    }
    for (auto &[id, loan] : lent_) {
        WritePut(out, id, Value::At(loan.place), kFlagAnnounce);
        retained.insert(retained.end(), loan.count - 1, id);
    }
    if (!retained.empty()) WriteIds(out, kRetain, retained.data(), retained.size());
    WriteGathered(out);
}

}  // namespace yr::core
