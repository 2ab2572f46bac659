#include "core/calls.h"

#include <algorithm>
#include <set>

#include "core/callbacks.h"
#include "core/fields.h"
#include "core/worker.h"

namespace yr::core {
namespace {

constexpr size_t kMaxInlineArguments = 64 << 10;
constexpr yr_bytes kEmptyArray{"\x90", 1};
constexpr yr_value kNoArguments{YR_KIND_MSGPACK, &kEmptyArray, 1, nullptr, 0, nullptr, 0};
constexpr Bytes kCancelled = "invalid get obj, the obj has been cancelled.";

uint64_t DeadlineUs(int64_t timeout_ms) {
    if (timeout_ms <= 0 || After(timeout_ms) == kNever) return 0;
    return std::chrono::system_clock::now().time_since_epoch() / 1us + timeout_ms * 1000;
}

}  // namespace

Calls::Calls(Session &session) : session_(session), objects_(session.objects()), items_(session) {
    session.On(kResult, [this](const Frame &frame) { OnResult(frame); });
    session.On(kInstance, [this](const Frame &frame) { OnInstance(frame); });
}

yr_target Calls::Define(const Options &options) {
    namespace F = pb::Function;
    ProtoWriter function;
    function.Text(F::kLanguage, options.language.empty() ? session_.config().language : options.language);
    function.Text(F::kName, options.title).Item(F::kOptions, options.wire.bytes()).Item(F::kSymbol, options.symbol);
    const auto [known, is_new] = functions_.try_emplace(function.bytes(), targets_.size());
    if (is_new) targets_.push_back({nullptr, &known->first});
    NumberOf(known->second);
    return known->second;
}

// hot: once per call.
Id Calls::Call(Lock &lock, const yr_invocation &call, std::optional<uint32_t> window) {
    if (call.target == 0 || call.target >= targets_.size()) {
        throw Error(YR_INVALID, "this session has no function or instance number " + std::to_string(call.target));
    }
    if (call.method.size > kMaxMethod || (call.method.size > 0) != (targets_[call.target].instance != nullptr)) {
        throw Error(YR_INVALID, "a call of an instance names a method of 1 to 1024 bytes, that of a function none");
    }
    if (unfinished_ + deferred_.size() >= session_.credit()) AwaitCredit(lock);
    Arguments arguments = Pack(lock, call.arguments, call.direct);

    CallFrame frame;
    try {
        frame.id = window ? items_.Open(*window) : session_.NewId();
    } catch (const Error &) {
        Unpin(arguments.deps);
        throw;
    }
    frame.target = call.target;
    frame.flags = (arguments.blob ? kFlagArgsBlob : 0) | (call.direct ? kFlagDirect : 0) | (window ? kFlagItems : 0);
    frame.nvals = arguments.nvals;
    frame.deps = Of(arguments.deps.data(), arguments.deps.size());
    frame.method = Of(call.method);
    frame.args = arguments.bytes;
    frame.tail = {DeadlineUs(call.timeout_ms), Of(call.trace), {}, window.value_or(0)};
    if (const Worker *worker = session_.worker()) frame.tail.span = worker->Span();
    frame_.Clear();
    Blob::Ptr bytes = Blob::Copy(WriteCall(frame_, frame));

    if (call.retry && call.retries) {
        objects_.Add(frame.id, Objects::kPromised).count++;
        Attempt(frame.id, retries_[frame.id] = {call, std::move(bytes), std::move(arguments.deps), {}});
    } else {
        Submit(frame.id, call.target, std::move(bytes), std::move(arguments.deps));
    }
    session_.Send(lock);
    return frame.id;
}

// Waits until an eighth of the credit is free: with less there would be a read for each call.
void Calls::AwaitCredit(Lock &lock) {
    Blocked blocked(session_);
    session_.WaitInterruptibly(lock, kNever, [this] {
        return unfinished_ + deferred_.size() < session_.credit() - session_.credit() / 8 ||
               (!unfinished_ && retries_.empty());
    });
    session_.Check();
    if (deferred_.size() >= session_.credit()) {
        throw Error(YR_MISUSE, std::to_string(deferred_.size()) + " calls wait for a group; start it and wait for it");
    }
}

Arguments Calls::Pack(Lock &lock, const yr_arguments &given, bool direct) {
    const yr_value &value = given.value.kind == YR_KIND_NONE ? kNoArguments : given.value;
    const Envelope envelope(value);
    if (direct && envelope.size() > kMaxDirect) {
        throw Error(YR_INVALID, "the arguments of a direct call have " + std::to_string(envelope.size()) +
                                    " bytes, at most 100 MiB; put them into an object");
    }
    Arguments packed;
    packed.blob = envelope.size() > kMaxInlineArguments;
    if (size_t count = given.nby_value + value.ncontains) {
        if (count + packed.blob > kMaxReferences) {
            throw Error(YR_INVALID,
                        "a call with " + std::to_string(count) + " references is too large; put them into objects");
        }
        CheckIds(given.by_value, given.nby_value);
        CheckIds(value.contains, value.ncontains);
        packed.deps.assign(given.by_value, given.by_value + given.nby_value);
        packed.deps.insert(packed.deps.end(), value.contains, value.contains + value.ncontains);
    }
    packed.nvals = given.nby_value;
    if (packed.blob) {
        const Id id = session_.NewId();
        objects_.Put(lock, id, Envelope(value, &id), {});
        Pin(packed.deps);
        packed.deps.insert(packed.deps.begin() + packed.nvals++, id);
    } else {
        Pin(packed.deps);
        arguments_.Clear();
        envelope.WriteTo(arguments_.Extend(envelope.size()));
        packed.bytes = arguments_.bytes();
    }
    return packed;
}

void Calls::Pin(const std::vector<Id> &ids) {
    for (const Id &id : ids) objects_.Retain(id);
}

void Calls::Unpin(std::vector<Id> &ids) {
    for (const Id &id : std::exchange(ids, {})) objects_.Release(id);
}

void Calls::Submit(const Id &id, yr_target target, Blob::Ptr frame, std::vector<Id> deps) {
    Objects::Entry &call = objects_.Add(id, Objects::kPromised);
    call.count++;
    call.bytes = std::move(frame);
    if (!deps.empty()) call.More().pins = std::move(deps);
    Instance *instance = targets_[target].instance;
    if (!MustWait(call, instance) && !(instance && instance->deferred)) return Start(id, call, instance);
    deferred_.emplace_back(id, instance);
    if (instance) instance->deferred++;
}

bool Calls::MustWait(const Objects::Entry &call, const Instance *instance) {
    if (instance && instance->state == Instance::kHeld) return true;
    auto promised = [this](const Id &id) { return objects_.Promised(id); };
    return call.extra && std::any_of(call.extra->pins.begin(), call.extra->pins.end(), promised);
}

void Calls::Start(const Id &id, Objects::Entry &call, const Instance *instance) {
    if (instance && instance->refuses)
        return Finish(id, call,
                      Value::Failure(instance->failure->code, instance->failure->what(), instance->failure->detail));
    SetNumber(*call.bytes);
    session_.out().Append(call.bytes->bytes());
    call.state = Objects::kCalled;
    unfinished_++;
}

// One pass is enough, since a call depends only on earlier calls. The calls of an instance keep their order.
void Calls::StartDeferred() {
    std::set<const Instance *> behind;
    for (auto it = deferred_.begin(); it != deferred_.end();) {
        auto [id, instance] = *it;
        Objects::Entry *call = objects_.Promised(id) ? objects_.Find(id) : nullptr;  // else it was cancelled
        if (call && (MustWait(*call, instance) || behind.count(instance))) {
            if (instance) behind.insert(instance);
            ++it;
            continue;
        }
        if (instance) instance->deferred--;
        if (call) Start(id, *call, instance);
        it = deferred_.erase(it);
    }
    session_.Notify();
}

// hot: once per call.
void Calls::OnResult(const Frame &frame) {
    Reader in(frame.body);
    const Id id = in.Read<Id>();
    const bool empty = (in.U32() & 0xff) == 0;
    if (frame.flags & kFlagItem) {
        const uint64_t index = in.U64();
        return items_.OnItem(id, index, in.ReadValue());
    }
    Objects::Entry *call = objects_.Find(id);
    if (!call || call->state != Objects::kCalled) return;
    Finish(id, *call, empty ? Value::Failure(YR_INTERNAL, "the worker sent no value") : in.ReadValue());
}

void Calls::Finish(const Id &id, Objects::Entry &call, Value result) {
    if (items_.Has(id)) result = items_.OnResult(id, result);
    if (call.state == Objects::kCalled) {
        unfinished_--;
        objects_.Settle(id, call, result);
    } else {
        objects_.Publish(id, result);
    }
    if (call.extra) Unpin(call.extra->pins);
    objects_.Release(id, call);
}

// An id is used once, so each attempt is a call of its own, and the last one's result is copied.
void Calls::Attempt(const Id &id, Retry &retry) {
    retry.attempt = session_.NewId();
    Blob::Ptr frame = Blob::Copy(retry.frame->bytes());
    std::memcpy(frame->data() + kHeaderSize, &retry.attempt, sizeof(Id));
    Pin(retry.deps);
    Submit(retry.attempt, retry.policy.target, std::move(frame), retry.deps);
    session_.Get<Callbacks>().WhenReady(retry.attempt, [this, id] { Attempted(id); });
    objects_.Release(retry.attempt);
}

// Without the lock.
void Calls::Attempted(const Id &id) {
    yr_view view{};
    Defer release([&] { yr_view_release(&view); });
    Lock lock = session_.Enter();
    Retry &retry = retries_.at(id);
    yr_code code = Guard([&] { return objects_.Get(lock, retry.attempt, YR_FOREVER, view); });
    std::string error = yr_error();
    const yr_detail detail = code == YR_OK ? yr_detail{} : yr_error_detail();
    if (code != YR_OK && retry.policy.retries) {
        lock.unlock();
        bool again = retry.policy.retry(retry.policy.retry_context, code, error.c_str());
        lock = session_.Enter();
        if (again && retry.policy.retries) {  // unless it was cancelled meanwhile
            retry.policy.retries--;
            Attempt(id, retry);
            return session_.Flush(lock);
        }
    }
    if (code == YR_OK) {
        const std::string contains = objects_.Find(retry.attempt)->More().contains;
        code = Guard([&] { objects_.PutCopy(lock, id, Of(view.whole), contains); });
        error = yr_error();
    }
    if (code != YR_OK) objects_.Publish(id, Value::Failure(code, error, detail));
    Unpin(retry.deps);
    retries_.erase(id);
    objects_.Release(id);
    StartDeferred();
    session_.Send(lock);
}

void Calls::Cancel(const Id *ids, size_t count, uint32_t flags) {
    constexpr size_t kPerFrame = 100'000;
    CheckIds(ids, count);
    const bool force = flags & YR_CANCEL_FORCE;
    for (size_t first = 0; first < count; first += kPerFrame) {
        ProtoWriter message;
        message.Int(pb::Cancel::kForce, force).Int(pb::Cancel::kRecursive, (flags & YR_CANCEL_RECURSIVE) != 0);
        for (size_t i = first; i < std::min(count, first + kPerFrame); i++) {
            Id id = ids[i];
            if (auto retry = retries_.find(id); retry != retries_.end()) {
                retry->second.policy.retries = 0;
                id = retry->second.attempt;
            }
            message.Item(pb::Cancel::kIds, Of(id));
            // The node does not know a deferred call, and stops a running call only with force.
            Objects::Entry *call = objects_.Find(id);
            if (call && (call->state == Objects::kPromised || (call->state == Objects::kCalled && !force))) {
                Finish(id, *call, Value::Failure(YR_INTERNAL, kCancelled, YR_DETAIL_CANCELED));
            }
        }
        session_.out().Begin(kCancel).Append(message.bytes()).End();
    }
    StartDeferred();
}

void Calls::Clear() {
    targets_ = decltype(targets_)();
    numbered_ = decltype(numbered_)();
    free_numbers_ = decltype(free_numbers_)();
    functions_.clear();
    instances_.clear();
    deferred_.clear();
    retries_.clear();
    items_.Clear();
    arguments_ = Writer();
    frame_ = Writer();
}

void Calls::Resume(Writer &out) {
    for (yr_target target : numbered_) WriteTarget(out, targets_[target]);
    const auto id_of = [](Bytes call) { return ParseId(call.substr(kHeaderSize, sizeof(Id))); };
    std::vector<Bytes> unfinished = objects_.Unfinished();
    std::sort(unfinished.begin(), unfinished.end(),
              [&](Bytes a, Bytes b) { return Of(items_.Order(id_of(a))) < Of(items_.Order(id_of(b))); });
    for (Bytes bytes : unfinished) {
        const Id id = id_of(bytes);
        Frame call;
        NextFrame(bytes, call);
        items_.BeforeResend(id);
        out.Begin(kCall, call.flags | kFlagResent).Append(call.body).End();
        items_.AfterResend(id);
    }
}

}  // namespace yr::core
