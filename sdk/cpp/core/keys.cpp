// A key operation is one request frame and its response. A batch that exceeds a frame is sent as several requests.
#include "core/keys.h"

#include <set>
#include <unordered_set>

#include "core/draft.h"
#include "core/fields.h"
#include "core/objects.h"
#include "core/timeout.h"
#include "core/warn.h"

namespace yr::core {
namespace {

constexpr size_t kFrameBytes = 4 << 20;
// A batch publishes its values after this many bytes, so that the node can evict them to free memory.
constexpr size_t kPlacedBytes = 16 << 20;
// A response may be this much later than its timeout. The daemon tries other nodes for 10 s (Patience in agent/keys),
// so a shorter wait would fail requests that are about to succeed.
constexpr int64_t kGraceMs = 12'000;
constexpr int64_t kRetryMs = 10'000;  // the part of kGraceMs in which the daemon may still apply a change
// The time that writing through takes at this rate is added to a timeout.
constexpr int64_t kSlowestBytesPerMs = 10'000;
constexpr size_t kMaxConditionalValue = 4096;

void CheckKey(yr_bytes key) {
    if (key.size == 0 || key.size > kMaxKey) {
        throw Error(YR_INVALID, "a key has 1 to 1024 bytes, not " + std::to_string(key.size));
    }
}

// The node explains a failure only if all keys of a frame have failed.
std::string Explain(yr_code code, yr_bytes key) {
    std::string text = "key " + std::string(Of(key));
    switch (code) {
        case YR_NO_KEY:
            return text + " does not exist";
        case YR_KEY_EXISTS:
            return text + ": key already exist";
        case YR_SEALED:
            return text + " is sealed: it can be read and deleted, not written";
        case YR_UNAVAILABLE:
            return text + ": the node that has it is unreachable (see `yr nodes` and `yr give-up`); try again";
        case YR_KEY_LOST:
            return text + " may be lost with its nodes; write it again, or run `yr ds accept-loss`";
        case YR_NO_MEMORY:
            return text + ": there is no memory left for it; delete keys, or give the node more";
        case YR_INVALID:
            return text +
                   " has a forbidden character, is named twice, or exists with another write mode or consistency";
        default:
            return text + " failed with code " + std::to_string(code);
    }
}

// The results for the keys of one call.
class Outcomes {
public:
    Outcomes(size_t count, yr_code *codes) : count_(count), codes_(codes), first_(count) {
        if (codes) std::fill_n(codes, count, YR_OK);
    }

    void Failed(size_t index, yr_bytes key, yr_code code, Bytes text) {
        if (codes_) codes_[index] = code;
        const bool replaces_miss = code_ == YR_NO_KEY && code != YR_NO_KEY && code != YR_OUT_OF_RANGE;
        if (code_ == YR_KEY_LOST) return;
        if (index >= first_ && !replaces_miss && code != YR_KEY_LOST) return;
        first_ = index;
        code_ = code;
        text_ = text.empty() ? Explain(code, key) : std::string(text);
    }

    // Calls send(first), which returns how many keys it handled, until no key is left. If it throws, the remaining keys
    // fail.
    template <typename RoundTrip>
    yr_code Run(RoundTrip send) noexcept {
        size_t done = 0;
        yr_code stopped = Guard([&] {
            while (done < count_) done += send(done);
        });
        if (codes_) std::fill(codes_ + done, codes_ + count_, stopped);
        return first_ < done ? Fail(code_, text_) : stopped;
    }

private:
    size_t count_;
    yr_code *codes_;
    size_t first_;  // the first key that failed
    yr_code code_ = YR_OK;
    std::string text_;
};

// Calls each(id, place) for the values of a KEY_VALUES that the node has lent to the session.
template <typename Each>
void ForPlaces(Bytes body, Each each) {
    Reader in(body);
    for (uint32_t left = ReadKeyHead(in).count; left > 0; left--) {
        Id id = in.Read<Id>();
        Value value = in.ReadValue();
        if (value.kind == Value::kPlace) each(id, value.place);
    }
}

// What a session keeps about keys between calls.
class KeysPart : public Part {
public:
    explicit KeysPart(Session &session) : session_(session) {
        session.On(kKeyValues, [&session](const Frame &frame) {
            if (session.HandleResponse(frame)) return;
            ForPlaces(frame.body, [&](const Id &id, const Place &place) {  // the request was abandoned
                session.objects().Lend(id, place);
                session.objects().Unlend(id);
            });
        });
    }

    void Resume(Writer &out) override {
        std::vector<yr_bytes> keys;
        for (const std::string &key : referred) keys.push_back(Borrow(key));
        for (size_t first = 0; first < keys.size(); first += kMaxKeys) {
            out.Begin(kKeyNames, 0, session_.NewCorr());
            WriteKeyNames(out, KeyVerb::kRefer, 0, &keys[first], std::min(kMaxKeys, keys.size() - first));
            out.End();
        }
    }

    std::unordered_set<std::string> referred;

private:
    Session &session_;
};

// A KEY_GET. Small values stay in the frames that brought them; large ones are lent until they have a view.
class GetRequest : public Request {
public:
    explicit GetRequest(Session &session) : Request(session), objects_(session.objects()) {
        session.Get<KeysPart>();
        interruptible = true;
    }
    ~GetRequest() override { GetRequest::OnResume(); }

    // Call it for each place, in the order of the frames.
    yr_view View(Lock &lock, const Place &place) { return objects_.ViewLent(lock, lent_[viewed_++], place); }

    std::vector<Blob::Ptr> frames;

private:
    bool OnResponse(const Frame &frame) override {
        frames.push_back(Blob::Copy(frame.body));
        ForPlaces(frame.body, [&](const Id &id, const Place &place) {
            objects_.Lend(id, place);
            lent_.push_back(id);
        });
        return !(frame.flags & kFlagMore);
    }

    void OnResume() override {
        while (viewed_ < lent_.size()) objects_.Unlend(lent_[viewed_++]);
        frames.clear();
    }

    Objects &objects_;
    std::vector<Id> lent_;
    size_t viewed_ = 0;
};

void Exchange(Session &session, Lock &lock, Request &request, int64_t timeout_ms, bool waits_for_others = false,
              const std::vector<Blob::Ptr> *parts = nullptr) {
    request.Send();
    Time deadline = After(WireMs(timeout_ms) + kGraceMs);
    size_t seen = 0;
    while (!(waits_for_others ? WaitYielding(session, lock, request, deadline) : request.Wait(lock, deadline))) {
        if (parts && parts->size() != seen) {  // empty parts mean that large values are in transit
            seen = parts->size();
            deadline = After(kGraceMs);
            continue;
        }
        request.GiveUp(lock);
        throw Error(YR_TIMEOUT,
                    "node " + session.welcome().node +
                        " gave no answer about keys in time, so a write may have happened or not; see `yr status`");
    }
}

// Calls each(outcome, text) for the items of a KEY_DONE about `count` keys.
template <typename Each>
void ForOutcomes(Bytes body, size_t count, Each each) {
    Reader in(body);
    KeyHead head = ReadKeyHead(in);
    if (head.code && head.count == 0) throw Error(head.code, std::string(head.text));
    for (uint32_t left = head.count; left > 0; left--) {
        auto outcome = in.Read<KeyOutcome>();
        if (outcome.index >= count) Malformed("it tells of a key that nobody asked about");
        each(outcome, outcome.code == head.code ? head.text : Bytes());
    }
}

// The writes of one KEY_SET, with their large values in shared memory. Lives without the lock.
class Staged {
public:
    // Takes as many as fit; throws if the first cannot be written.
    Staged(Session &session, const yr_key_write *writes, size_t available) : session_(session), writes_(writes) {
        for (; count < std::min(available, kMaxKeys) && framed_ < kFrameBytes && placed_ < kPlacedBytes; count++) {
            try {
                Add(writes[count]);
            } catch (const std::exception &) {
                if (count == 0) throw;
                break;  // the earlier values are published and must be sent
            }
        }
    }

    Value operator[](size_t i) const {
        return i < places_.size() && places_[i].length ? Value::At(places_[i]) : Value::Inline(BytesOf(writes_[i]));
    }

    int64_t LargeBytes() const {
        int64_t bytes = 0;
        for (const Place &place : places_) bytes += place.length;
        return bytes;
    }

    size_t count = 0;

private:
    static Bytes BytesOf(const yr_key_write &write) {
        auto *draft = static_cast<Draft *>(write.draft);
        return draft ? Bytes(draft->Data(), draft->size()) : Of(write.value);
    }

    void Add(const yr_key_write &write) {
        framed_ += write.key.size + 40;
        for (size_t k = 0; k < write.nnested; k++) framed_ += write.nested[k].size + 2;
        std::optional<Place> place;
        if (write.draft) place = static_cast<Draft *>(write.draft)->Publish(session_);
        if (!place) {
            Bytes bytes = BytesOf(write);
            if (bytes.size() <= session_.welcome().inline_put_max) {
                framed_ += bytes.size();
                return;
            }
            Space &space = spaces_.emplace_back(session_.memory().Reserve(bytes.size()));
            space.Write(0, bytes);
            place = space.Publish();
            placed_ += bytes.size();
        }
        places_.resize(count);
        places_.push_back(*place);
    }

    Session &session_;
    const yr_key_write *writes_;
    size_t framed_ = 0, placed_ = 0;
    std::vector<Space> spaces_;
    std::vector<Place> places_;
};

// A KEY_SET. Its frame is encoded from the caller's memory, which stays valid as long as the request.
template <typename WriteBody>
class SetRequest final : public Request {
public:
    SetRequest(Session &session, uint8_t flags, WriteBody body) : Request(session), flags_(flags), body_(body) {}

private:
    void WriteFrame(Writer &out, uint64_t corr) override {
        body_(out.Begin(kKeySet, flags_, corr));
        out.End();
    }

    uint8_t flags_;
    WriteBody body_;
};

void CheckWrite(const yr_key_write &write) {
    CheckKey(write.key);
    if (!write.draft && (!write.value.data || write.value.size == 0)) {
        throw Error(YR_INVALID, "the value of key " + std::string(Of(write.key)) + " is empty; give at least one byte");
    }
    if (write.nnested > kMaxKeys) throw Error(YR_INVALID, "at most 10000 keys are nested in one");
    std::for_each(write.nested, write.nested + write.nnested, CheckKey);
}

void RequirePromises(const Session &session) {
    if (session.welcome().key_promises) return;
    throw Error(kVersionMismatch,
                "this node is too old for CACHE, REPLICATED and DURABLE keys; upgrade all nodes to 0.5");
}

int CheckedMode(const Session &session, const yr_key_options &options) {
    const int mode = options.write_mode & ~(YR_SECOND_HOLDER | YR_MODE_IS_DEFAULT);
    if (mode > YR_CACHE) throw Error(YR_INVALID, "a write mode is between 0 and 7");
    if (mode >= YR_REPLICATED) {
        RequirePromises(session);
        return mode;
    }
    const bool durable = mode != YR_MEMORY_ONLY && mode != YR_MEMORY_EVICT;
    if (durable && session.welcome().memory_only) {
        NoEffect("writeMode", "the node keeps values in memory only; give it an l2_cache_type such as sfs");
    }
    return mode;
}

// A KeyUpdate. The former daemon may have applied it, so a restarted daemon is only asked to fail it.
class UpdateRequest : public Request {
public:
    using Request::Request;

private:
    void OnResume() override {
        ProtoWriter update;
        update.Int(pb::KeyUpdate::kInterrupted, true);
        Replace(kKeyAsk, ProtoWriter().Item(pb::KeyAsk::kUpdate, update.bytes()).bytes());
    }
};

// Adds the timeout to a KeyAsk, sends it, and returns the KeyAnswer.
template <typename Kind = Request>
std::string SendKeyAsk(yr_session *handle, ProtoWriter &ask, int64_t timeout_ms, bool waits = false) {
    Session &session = From(handle);
    Lock lock = session.Enter();
    Kind request(session);
    request.Begin(kKeyAsk).Append(ask.Int(pb::KeyAsk::kTimeoutMs, WireMs(timeout_ms)).bytes());
    Exchange(session, lock, request, timeout_ms, waits);
    CheckStatus(ProtoReader(request.response).Text(pb::KeyAnswer::kStatus));
    return request.response;
}

// Sends a KeyAsk whose oneof has this field, and returns the KeyAnswer.
template <typename Kind = Request>
std::string QueryKey(yr_session *handle, uint32_t field, Bytes query, int64_t timeout_ms, bool waits = false) {
    return SendKeyAsk<Kind>(handle, ProtoWriter().Item(field, query), timeout_ms, waits);
}

// Completes and sends a KeyUpdate, and returns the KeyAnswer.
std::string UpdateKey(yr_session *session, yr_bytes key, ProtoWriter &update, const yr_key_options *options,
                      int64_t timeout_ms) {
    namespace F = pb::KeyUpdate;
    CheckKey(key);
    update.Text(F::kKey, Of(key));
    if (options) update.Int(F::kMode, CheckedMode(From(session), *options)).Int(F::kTtlSeconds, options->ttl_s);
    if (options && options->write_mode & YR_MODE_IS_DEFAULT) update.Int(F::kModeIsDefault, true);
    return QueryKey<UpdateRequest>(session, pb::KeyAsk::kUpdate, update.bytes(), timeout_ms);
}

yr_code Latch(yr_session *session, yr_bytes key, uint64_t owner, bool write, bool release, int64_t timeout_ms) {
    return Guard([&] {
        ProtoWriter latch;
        namespace F = pb::KeyLatch;
        latch.Text(F::kKey, Of(key)).Int(F::kWrite, write).Int(F::kRelease, release).Int(F::kOwner, owner);
        QueryKey(session, pb::KeyAsk::kLatch, latch.bytes(), timeout_ms, !release);
    });
}

}  // namespace

// hot: every write.
yr_code Keys::Set(const yr_key_write *writes, size_t count, const yr_key_options &options, int64_t timeout_ms,
                  yr_code *codes) const noexcept {
    Outcomes outcomes(count, codes);
    return outcomes.Run([&](size_t first) {
        const bool second_holder = options.write_mode & YR_SECOND_HOLDER;
        if (first == 0) std::for_each(writes, writes + count, CheckWrite);
        Session &session = From(session_);
        if (second_holder && !session.welcome().second_holders) {
            throw Error(kVersionMismatch, "this node is too old for a second holder; upgrade all nodes");
        }
        const int mode = CheckedMode(session, options);
        Staged staged(session, writes + first, count - first);
        int64_t batch_ms = WireMs(timeout_ms);
        const bool waits_for_copy = mode == YR_WRITE_THROUGH || mode == YR_DURABLE || mode == YR_REPLICATED;
        if ((waits_for_copy || second_holder) && batch_ms > 0) batch_ms += staged.LargeBytes() / kSlowestBytesPerMs;
        Lock lock = session.Enter();
        SetRequest request(session, flags_, [&](Writer &out) {
            WriteKeySet(out, writes + first, staged.count, options, WireMs(batch_ms),
                        [&](size_t i) { return staged[i]; });
        });
        Exchange(session, lock, request, batch_ms);
        ForOutcomes(request.response, staged.count, [&](const KeyOutcome &outcome, Bytes text) {
            size_t i = first + outcome.index;
            if (outcome.code) outcomes.Failed(i, writes[i].key, outcome.code, text);
        });
        return staged.count;
    });
}

// hot: every read.
yr_code Keys::Get(const yr_bytes *keys, const yr_range *ranges, size_t count, int64_t wait_ms, yr_view *views,
                  yr_code *codes) const noexcept {
    std::fill_n(views, count, yr_view{});
    Time deadline = count > kMaxKeys ? After(wait_ms) : kNever;
    Outcomes outcomes(count, codes);
    return outcomes.Run([&](size_t first) {
        size_t next = first, end = std::min(count, first + kMaxKeys);
        std::for_each(keys + first, keys + end, CheckKey);
        int64_t left = first == 0 ? wait_ms : MsUntil(deadline);
        Session &session = From(session_);
        Lock lock = session.Enter();
        GetRequest request(session);
        WriteKeyGet(request.Begin(kKeyGet, flags_ | (ranges ? kFlagParts : 0)), keys + first,
                    ranges ? ranges + first : nullptr, end - first, WireMs(left));
        Exchange(session, lock, request, left, left != 0, &request.frames);
        for (Blob::Ptr &frame : request.frames) {
            Reader in(frame->bytes());
            KeyHead head = ReadKeyHead(in);
            if (head.code && head.count == 0) throw Error(head.code, std::string(head.text));
            if (head.count > end - next) Malformed("it has more values than there were keys");
            for (size_t stop = next + head.count; next < stop; next++) {
                in.Take(sizeof(Id));
                Value value = in.ReadValue();
                if (value.kind == Value::kInline) {
                    views[next] = PlainView(value.data, frame->Share());
                } else if (value.kind != Value::kPlace) {
                    outcomes.Failed(next, keys[next], value.code, value.code == YR_NO_KEY ? Bytes() : value.data);
                } else if (yr_code code = Guard([&] { views[next] = request.View(lock, value.place); })) {
                    // The key exists, but YR_STORE_ERROR has the number of YR_NO_KEY.
                    outcomes.Failed(next, keys[next], code == YR_STORE_ERROR ? YR_INTERNAL : code, yr_error());
                }
            }
        }
        if (next != end) Malformed("it has fewer values than there were keys");
        return end - first;
    });
}

yr_code Keys::Names(KeyVerb verb, uint32_t argument, const yr_bytes *keys, size_t count, int64_t timeout_ms,
                    yr_code *codes, uint64_t *numbers) const noexcept {
    if (numbers) std::fill_n(numbers, count, 0);
    Outcomes outcomes(count, codes);
    return outcomes.Run([&](size_t first) {
        if (first == 0) std::for_each(keys, keys + count, CheckKey);
        size_t batch = std::min(count - first, kMaxKeys);
        Session &session = From(session_);
        Lock lock = session.Enter();
        auto &referred = session.Get<KeysPart>().referred;
        for (size_t i = first; i < first + batch; i++) {  // before the response: a restart may follow it
            if (verb == KeyVerb::kRefer) referred.emplace(Of(keys[i]));
        }
        Request request(session);
        WriteKeyNames(request.Begin(kKeyNames, flags_), verb, argument, keys + first, batch,
                      WireMs(timeout_ms) + kRetryMs);
        Exchange(session, lock, request, timeout_ms);
        for (size_t i = first; i < first + batch; i++) {
            if (verb == KeyVerb::kUnrefer) referred.erase(std::string(Of(keys[i])));
        }
        ForOutcomes(request.response, batch, [&](const KeyOutcome &outcome, Bytes text) {
            size_t i = first + outcome.index;
            if (outcome.code) {
                outcomes.Failed(i, keys[i], outcome.code, text);
            } else if (numbers) {
                numbers[i] = outcome.number;
            }
        });
        return batch;
    });
}

}  // namespace yr::core

using namespace yr::core;

yr_code yr_keys_set(yr_session *session, const yr_key_write *writes, size_t count, const yr_key_options *options,
                    int64_t timeout_ms, yr_code *codes) {
    return Keys(session).Set(writes, count, options ? *options : yr_key_options{}, timeout_ms, codes);
}

yr_code yr_keys_set_all(yr_session *session, const yr_key_write *writes, size_t count, const yr_key_options *options,
                        int64_t timeout_ms) {
    return Guard([&] {
        yr_key_options only_new = options ? *options : yr_key_options{};
        only_new.only_new = true;
        std::vector<yr_code> codes(count);
        yr_code code = Keys(session).Set(writes, count, only_new, timeout_ms, codes.data());
        if (code == YR_OK) return;
        std::string text = yr_error();
        std::vector<yr_bytes> written;
        for (size_t i = 0; i < count; i++) {
            if (codes[i] == YR_OK) written.push_back(writes[i].key);
        }
        if (yr_keys_delete(session, written.data(), written.size(), timeout_ms, nullptr) != YR_OK) {
            text.append("; the other keys could not be deleted again: ").append(yr_error());
        }
        throw Error(code, text);
    });
}

yr_code yr_keys_get(yr_session *session, const yr_bytes *keys, const yr_range *ranges, size_t count, int64_t wait_ms,
                    yr_view *views, yr_code *codes) {
    return Keys(session).Get(keys, ranges, count, wait_ms, views, codes);
}

yr_code yr_keys_delete(yr_session *session, const yr_bytes *keys, size_t count, int64_t timeout_ms, yr_code *codes) {
    return Keys(session).Names(KeyVerb::kDelete, 0, keys, count, timeout_ms, codes);
}

yr_code yr_keys_expire(yr_session *session, const yr_bytes *keys, size_t count, uint32_t ttl_s, int64_t timeout_ms,
                       yr_code *codes) {
    return Keys(session).Names(KeyVerb::kExpire, ttl_s, keys, count, timeout_ms, codes);
}

yr_code yr_keys_sizes(yr_session *session, const yr_bytes *keys, size_t count, int64_t timeout_ms, uint64_t *sizes) {
    return Keys(session).Names(KeyVerb::kExist, 0, keys, count, timeout_ms, nullptr, sizes);
}

yr_code yr_keys_refer(yr_session *session, const yr_bytes *keys, size_t count, int64_t timeout_ms, yr_code *codes) {
    return Keys(session).Names(KeyVerb::kRefer, 0, keys, count, timeout_ms, codes);
}

yr_code yr_keys_unrefer(yr_session *session, const yr_bytes *keys, size_t count, int64_t timeout_ms, yr_code *codes) {
    return Keys(session).Names(KeyVerb::kUnrefer, 0, keys, count, timeout_ms, codes);
}

yr_code yr_keys_references(yr_session *session, const yr_bytes *keys, size_t count, int64_t timeout_ms,
                           uint64_t *sessions) {
    return Keys(session).Names(KeyVerb::kReferences, 0, keys, count, timeout_ms, nullptr, sessions);
}

yr_code yr_key_stat(yr_session *session, yr_bytes key, int64_t timeout_ms, yr_key_facts *facts) {
    using namespace pb::KeyStat;
    return Guard([&] {
        std::string response =
            QueryKey(session, pb::KeyAsk::kStat, ProtoWriter().Item(pb::KeyStats::kKeys, Of(key)).bytes(), timeout_ms);
        ProtoReader stat(ProtoReader(response).Text(pb::KeyAnswer::kKeys));
        if (stat.Int(kVersion) == 0) throw Error(YR_NO_KEY, Explain(YR_NO_KEY, key));
        *facts = {};
        facts->size = stat.Int(kSize);
        facts->options.write_mode = stat.Int(kMode);
        facts->options.pram = stat.Int(kConsistency) == 0;
        facts->options.seal = stat.Int(kSealed);
        stat.Text(stat.Text(kKeeper).empty() ? kHome : kKeeper).copy(facts->node, sizeof facts->node - 1);
    });
}

yr_code yr_key_increment(yr_session *session, yr_bytes key, int64_t amount, const yr_key_options *options,
                         int64_t timeout_ms, int64_t *sum) {
    return yr_key_increment_once(session, key, amount, options, {}, timeout_ms, sum);
}

yr_code yr_key_increment_once(yr_session *session, yr_bytes key, int64_t amount, const yr_key_options *options,
                              yr_attempt attempt, int64_t timeout_ms, int64_t *sum) {
    namespace F = pb::KeyUpdate;
    return Guard([&] {
        Required(sum, "sum");
        ProtoWriter update;
        update.Int(F::kIncrement, true).Int(F::kAmount, amount);
        if (attempt.caller) {
            RequirePromises(From(session));
            update.Int(F::kCaller, attempt.caller).Int(F::kSequence, attempt.sequence).Int(F::kAgeMs, attempt.age_ms);
        }
        const std::string response = UpdateKey(session, key, update, options, timeout_ms);
        *sum = ProtoReader(response).Int(pb::KeyAnswer::kNumber);
    });
}

yr_code yr_key_compare_and_set(yr_session *session, yr_bytes key, yr_bytes expected, yr_bytes value,
                               const yr_key_options *options, int64_t timeout_ms, int *applied) {
    return yr_key_swap(session, key, expected, value, options, timeout_ms, applied, nullptr);
}

static yr_code SwapKey(yr_session *session, yr_bytes key, yr_bytes expected, yr_bytes value,
                       const yr_key_options *options, yr_attempt attempt, int64_t timeout_ms, int *applied,
                       uint64_t *version) {
    namespace F = pb::KeyUpdate;
    return Guard([&] {
        Required(applied, "applied");
        if (const size_t size = std::max(expected.size, value.size); size > kMaxConditionalValue) {
            throw Error(YR_INVALID,
                        "a conditional write takes values of up to 4096 bytes, not " + std::to_string(size));
        }
        ProtoWriter update;
        update.Text(F::kExpected, Of(expected)).Text(F::kValue, Of(value));
        if (attempt.caller) {
            if (!From(session).welcome().repeats_writes) {
                throw Error(kVersionMismatch, "this node is too old to repeat a conditional write; upgrade it to 0.6");
            }
            update.Int(F::kCaller, attempt.caller).Int(F::kSequence, attempt.sequence).Int(F::kAgeMs, attempt.age_ms);
        }
        const std::string response = UpdateKey(session, key, update, options, timeout_ms);
        *applied = ProtoReader(response).Int(pb::KeyAnswer::kApplied);
        if (version) *version = ProtoReader(response).Int(pb::KeyAnswer::kVersion);
    });
}

yr_code yr_key_swap(yr_session *session, yr_bytes key, yr_bytes expected, yr_bytes value, const yr_key_options *options,
                    int64_t timeout_ms, int *applied, uint64_t *version) {
    return SwapKey(session, key, expected, value, options, {}, timeout_ms, applied, version);
}

yr_code yr_key_compare_and_set_once(yr_session *session, yr_bytes key, yr_bytes expected, yr_bytes value,
                                    const yr_key_options *options, yr_attempt attempt, int64_t timeout_ms,
                                    int *applied) {
    return SwapKey(session, key, expected, value, options, attempt, timeout_ms, applied, nullptr);
}

yr_code yr_keys_accept_loss(yr_session *session, int64_t timeout_ms) {
    return Guard([&] {
        RequirePromises(From(session));
        SendKeyAsk(session, ProtoWriter().Int(pb::KeyAsk::kAcceptLoss, true), timeout_ms);
    });
}

int yr_keys_repeat_writes(yr_session *session) {
    bool known = false;
    Guard([&] { known = From(session).welcome().repeats_writes; });
    return known;
}

int yr_keys_have_promises(yr_session *session) {
    bool known = false;
    Guard([&] { known = From(session).welcome().key_promises; });
    return known;
}

yr_code yr_key_time_to_live(yr_session *session, yr_bytes key, int64_t timeout_ms, int64_t *milliseconds) {
    return Guard([&] {
        CheckKey(key);
        const std::string response = QueryKey(session, pb::KeyAsk::kTimeToLive, Of(key), timeout_ms);
        Required(milliseconds, "milliseconds") = ProtoReader(response).Int(pb::KeyAnswer::kNumber);
    });
}

yr_code yr_keys_list(yr_session *session, yr_bytes prefix, int64_t timeout_ms, yr_view *names) {
    namespace F = pb::KeyList;
    return Guard([&] {
        Required(names, "names");
        if (prefix.size > 0) CheckKey(prefix);
        std::set<std::string> found;
        std::string cursor, joined;
        do {
            ProtoWriter page;
            page.Text(F::kPrefix, Of(prefix)).Int(F::kLimit, kMaxKeys).Text(F::kCursor, cursor);
            const std::string response = QueryKey(session, pb::KeyAsk::kList, page.bytes(), timeout_ms);
            const ProtoReader answer(response);
            for (Bytes stat : answer.Items(pb::KeyAnswer::kKeys))
                found.emplace(ProtoReader(stat).Text(pb::KeyStat::kKey));
            cursor = answer.Text(pb::KeyAnswer::kCursor);
        } while (!cursor.empty());
        for (const std::string &key : found) joined.append(key).push_back('\0');
        *names = CopiedView(joined);
    });
}

yr_code yr_key_invalidate(yr_session *session, yr_bytes key, int64_t timeout_ms) {
    return Guard([&] { QueryKey(session, pb::KeyAsk::kInvalidate, Of(key), timeout_ms); });
}

yr_code yr_key_latch(yr_session *session, yr_bytes key, uint64_t owner, int write, int64_t timeout_ms) {
    return Latch(session, key, owner, write, false, timeout_ms);
}

yr_code yr_key_unlatch(yr_session *session, yr_bytes key, uint64_t owner, int write, int64_t timeout_ms) {
    return Latch(session, key, owner, write, true, timeout_ms);
}
