#include "core/items.h"

#include "core/calls.h"
#include "yr/core/items.h"

namespace yr::core {
namespace {

// Generators use the last quarter of all sequence numbers.
constexpr uint64_t kFirstRange = uint64_t{3} << 42, kRangeSize = 1 << 27, kRanges = 1 << 15;
constexpr uint64_t kRangeGap = 1 << 16;  // skipped after a stopped call, whose last items the node has discarded
constexpr Bytes kItemsLost = "items of the generator were lost with a node's daemon; call it again";

// The number of items that a generator's result reports; 0 if it is no number.
uint64_t CountIn(const Value &result) {
    if (result.kind != Value::kInline) return 0;
    const yr_view view = OpenEnvelope(result.data);
    if (view.kind != YR_KIND_MSGPACK || view.size == 0) return 0;
    Reader in(Of(yr_bytes{view.data, view.size}));
    const uint8_t tag = in.U8();
    if (tag < 0xcc || tag > 0xcf) return tag <= INT8_MAX ? tag : 0;
    uint64_t count = 0;
    while (!in.rest().empty()) count = count << 8 | in.U8();
    return count;
}

}  // namespace

Id Items::Open(uint32_t window) {
    if (window && !session_.welcome().call_control) {
        throw Error(kVersionMismatch, "node " + session_.welcome().node +
                                          " is too old for a generator with a window; upgrade it, or give no window");
    }
    if (unused_.empty()) {
        if (ranges_ == kRanges)
            throw Error(YR_MISUSE,
                        "this session has too many open generators, or no IDs left for them; close some, or start the "
                        "program again");
        unused_.push_back(kFirstRange + ranges_++ * kRangeSize);
    }
    const Id call = MakeId(session_.welcome().prefix, unused_.back());
    Generator &generator = generators_[call];
    generator.order = session_.NewId();
    generator.sequence = unused_.back();
    generator.window = window;
    unused_.pop_back();
    return call;
}

std::optional<Id> Items::Next(Lock &lock, const Id &call, int64_t timeout_ms) {
    const auto ready = [&] { return !Watchers(call); };
    if (!ready() && !objects_.AwaitCondition(lock, After(timeout_ms), call, ready)) {
        throw Error(YR_TIMEOUT, "the generator has no item after " + std::to_string(timeout_ms) + " ms; see `yr why " +
                                    Text(call) + "`");
    }
    const auto found = generators_.find(call);
    if (found == generators_.end() || found->second.queue.empty()) return std::nullopt;
    Generator &generator = found->second;
    const Item item = generator.queue.front();
    generator.queue.pop_front();
    generator.taken++;
    generator.unreported_bytes += item.size;
    const bool half_taken =
        generator.taken - generator.reported >= kItemsAhead / 2 || generator.unreported_bytes >= kItemBytesAhead / 2;
    if (!generator.ended && (generator.window || half_taken)) {
        generator.reported = generator.taken;
        generator.unreported_bytes = 0;
        WriteTaken(call, generator.taken);
        session_.Send(lock);
    }
    return item.id;
}

// The call stays unfinished until the generator has stopped, so that a restarted daemon is told to stop it too.
void Items::Close(const Id &call) {
    if (!Has(call)) return;
    Generator &generator = generators_.at(call);
    if (std::exchange(generator.closed, true)) return;
    for (const Item &item : std::exchange(generator.queue, {})) objects_.Release(item.id);
    if (!generator.ended) WriteTaken(call, kTakesNone);
    objects_.Release(call);
    Changed(call, generator);
    session_.FlushSoon();
    session_.Notify();
}

std::vector<Watcher *> *Items::Watchers(const Id &call) {
    const auto found = generators_.find(call);
    if (found == generators_.end()) return nullptr;
    Generator &generator = found->second;
    const bool over = generator.ended || generator.failed || generator.closed;
    return over || !generator.queue.empty() ? nullptr : &generator.watchers;
}

// hot: once per item.
void Items::OnItem(const Id &call, uint64_t index, const Value &value) {
    const auto found = generators_.find(call);
    if (found == generators_.end()) return;
    Generator &generator = found->second;
    if (index < generator.received) return;  // repeated by a restarted daemon
    const bool skipped = index > generator.received;
    generator.received = index + 1;
    const Id id = MakeId(session_.welcome().prefix, generator.sequence + generator.received);
    objects_.Settle(id, objects_.Add(id, Objects::kRequested), skipped ? Value::Failure(YR_LOST, kItemsLost) : value);
    if (generator.closed || generator.failed) {
        WriteTaken(call, kTakesNone);  // the node did not know a deferred call when it was closed
        return objects_.Release(id);
    }
    generator.failed = skipped || value.kind == Value::kError;
    const size_t size = value.kind == Value::kAway ? kItemBytesAhead : value.data.size() + value.place.length;
    generator.queue.push_back({id, size});
    Changed(call, generator);
}

Value Items::OnResult(const Id &call, const Value &result) {
    Generator &generator = generators_.at(call);
    const Value outcome = CountIn(result) > generator.received ? Value::Failure(YR_LOST, kItemsLost) : result;
    const bool stopped = generator.closed || generator.failed;
    if (outcome.kind == Value::kError && !stopped) {
        objects_.Retain(call);
        generator.queue.push_back({call, 0});
    }
    const bool complete = outcome.kind != Value::kError && !stopped;
    const uint64_t used = 1 + generator.received + (complete ? 0 : kRangeGap + generator.window);
    if (generator.sequence % kRangeSize + used + kMaxItems + 1 < kRangeSize)
        unused_.push_back(generator.sequence + used);
    generator.ended = true;
    Changed(call, generator);
    return outcome;
}

void Items::BeforeResend(const Id &call) {
    if (Has(call)) WriteTaken(call, generators_.at(call).received);
}

// A node of 0.4.0 does not pass the first TAKEN on to a worker that has come back before this session.
void Items::AfterResend(const Id &call) {
    if (!Has(call)) return;
    const Generator &generator = generators_.at(call);
    WriteTaken(call, generator.closed ? kTakesNone : generator.received);
}

void Items::WriteTaken(const Id &call, uint64_t count) { session_.out().Begin(kTaken).Write(call).U64(count).End(); }

void Items::Changed(const Id &call, Generator &generator) {
    for (Watcher *watcher : std::exchange(generator.watchers, {})) watcher->Settled();
    if (generator.closed && generator.ended) generators_.erase(call);
}

}  // namespace yr::core

using namespace yr::core;

yr_code yr_items_call(yr_session *session, const yr_invocation *call, uint32_t window, yr_id *generator) {
    return Guard([&] {
        Required(generator, "generator");
        if (Required(call, "call").retry && call->retries)
            throw Error(YR_INVALID, "a generator cannot have a retry checker; give only the number of retries");
        TableLock lock(From(session));
        *generator = From(session).calls().Call(lock, *call, window);
    });
}

yr_code yr_items_next(yr_session *session, const yr_id *generator, int64_t timeout_ms, yr_id *item, uint8_t *found) {
    return Guard([&] {
        Required(item, "item");
        Required(found, "found");
        TableLock lock(From(session));
        const auto next = From(session).calls().items().Next(lock, Required(generator, "generator"), timeout_ms);
        *found = next.has_value();
        if (next) *item = *next;
    });
}

void yr_items_close(yr_session *session, const yr_id *generator) {
    if (!session || !generator) return;
    Lock lock = From(session).EnterAnyway();
    if (!From(session).ended()) Guard([&] { From(session).calls().items().Close(*generator); });
}
