// Put, Get and Wait, for local objects and those of the cluster alike.
#include "yr/core/objects.h"

#include <algorithm>
#include <chrono>

#include "api/cluster.h"
#include "api/edition.h"
#include "api/errors.h"
#include "api/local.h"
#include "api/text.h"
#include "api/values.h"
#include "core/warn.h"
#include "yr/core/plain.h"

namespace YR::internal {
namespace {

constexpr size_t kIdsInMessage = 10;

// Wait lists objects in the order in which they became ready. Up to this many objects, it rescans after each becomes
// ready. With more, it rescans when half of the needed objects are ready.
constexpr size_t kExactOrder = 64;

// Owns the view of an object.
class ObjectInput final : public ViewInput {
public:
    explicit ObjectInput(yr_view &view) : ViewInput(view), owned_(view) {}
    ~ObjectInput() override {
        if (!shared_) yr_view_release(&owned_);
    }

    // For a value other than an array, the Buffer is the serialized form.
    Buffer Bytes() override {
        const void *bytes = nullptr;
        size_t size = 0;
        if (owned_.kind == YR_KIND_MSGPACK && !yr_plain_bytes(owned_.whole.data, owned_.whole.size, &bytes, &size))
            return {owned_.data, owned_.size, Keep()};
        return ViewInput::Bytes();
    }

private:
    std::shared_ptr<const yr_view> Keep() override { return shared_ ? shared_ : shared_ = Own(owned_); }

    yr_view &owned_;
    std::shared_ptr<const yr_view> shared_;
};

// The parameters of one Get.
struct Reading {
    int requestedSec;  // may be EDITION_GET_TIMEOUT
    bool allowPartial = false;
    size_t count = 1;
    int timeoutSec = requestedSec == EDITION_GET_TIMEOUT ? DefaultTimeout() : requestedSec;

    static int DefaultTimeout() {
        return EditionHas(edition::kGetWithoutTimeout) ? NO_TIMEOUT : DEFAULT_GET_TIMEOUT_SEC;
    }

    Exception Late(const std::vector<Ref> &refs) const {
        if (requestedSec == EDITION_GET_TIMEOUT) NoticeOldRule(edition::kGetWithoutTimeout);
        if (refs[0]->local) return {YR_TIMEOUT, "WaitFor wait result timeout -- " + std::to_string(timeoutSec)};
        return {YR_TIMEOUT, "Get object timeout. allowPartial = " + std::to_string(allowPartial) + " " + Listed(refs)};
    }

    // The error for objects that the node knows will never exist. It comes before the timeout.
    Exception Missing(const std::vector<Ref> &refs, const std::string &why) const {
        return {YR_TIMEOUT, DATASYSTEM_,
                "Get timeout " + std::to_string(ToMilliseconds(timeoutSec)) + "ms. " +
                    (refs.size() == count ? "all" : "partial") + " failed: (" + std::to_string(refs.size()) + "). " +
                    Listed(refs) + " " + why};
    }

    static std::string Listed(const std::vector<Ref> &refs) {
        std::string text = "Failed objects: [ ";
        for (size_t i = 0; i < std::min(refs.size(), kIdsInMessage); ++i) text += refs[i]->id + " ";
        return text + (refs.size() > kIdsInMessage ? "... ]" : "]");
    }
};

// The node says "an argument (<id>) failed: <text>". The argument's own code is known if this process has its result.
Exception DependencyFailed(yr_session *session, const std::string &text) {
    const std::string argument = text.substr(text.find('(') + 1, YR_ID_SIZE);
    const auto id = ParseId(argument);
    int inner = kDependencyFailed;
    if (yr_view view{}; id) {
        const yr_code code = yr_get(session, &*id, 0, &view);
        if (code != YR_OK && code != YR_TIMEOUT && code != YR_STORE_ERROR) inner = Translate(code, yr_error()).Code();
        yr_view_release(&view);
    }
    return {kDependencyFailed, "dependency request failed, request id: " + (id ? argument : "unknown") +
                                   ", internal code: " + std::to_string(inner) + ", internal msg: " + text};
}

// hot. Without a decoder, it only throws the object's error. `failed` lists the objects that failed with it.
std::shared_ptr<void> Fetch(const Ref &ref, int64_t timeoutMs, Decoder decode, const Reading &reading,
                            const std::vector<Ref> *failed = nullptr) {
    if (ref && ref->local) {
        if (AwaitLocal({ref}, 1, 0, timeoutMs)[0] == YR_PENDING) throw reading.Late({ref});
        return LocalValue(ref);
    }
    if (ref && !static_cast<ClusterReference &>(*ref).runtime) throw reading.Missing({ref}, "That is no id.");
    const yr_id id = IdOf(ref);
    const auto runtime = GetRuntime();
    yr_view view{};
    switch (const yr_code code = yr_get(runtime->session(), &id, timeoutMs, &view)) {
        case YR_TIMEOUT:
            throw reading.Late({ref});
        case YR_STORE_ERROR:
            throw reading.Missing(failed ? *failed : std::vector<Ref>{ref}, yr_error());
        case kDependencyFailed:
            throw DependencyFailed(runtime->session(), yr_error());
        default:
            Require(code);
    }
    ObjectInput input(view);
    return decode ? decode(input) : nullptr;
}

// As yr_wait.
std::vector<uint8_t> Await(const std::vector<Ref> &refs, size_t least, uint32_t flags, int64_t timeoutMs) {
    const size_t local = std::count_if(refs.begin(), refs.end(), [](const Ref &ref) { return ref && ref->local; });
    if (local == refs.size()) return AwaitLocal(refs, least, flags, timeoutMs);
    if (local != 0) throw Exception(YR_INVALID, "cannot mix local and cluster object refs");
    const auto ids = IdsOf(refs);
    std::vector<uint8_t> states(ids.size());
    Require(yr_wait(GetRuntime()->session(), ids.data(), ids.size(), least, flags, timeoutMs, states.data()));
    return states;
}

void CheckGetTimeout(int timeoutSec) {
    CheckInitialized();
    if (timeoutSec < NO_TIMEOUT)
        throw Exception(YR_INVALID, "get config timeout (" + std::to_string(timeoutSec) + " s) is invalid");
}

Exception BadWaitTimeout() { return {YR_INVALID, "timeout should be larger than 0 or be -1"}; }

}  // namespace

void WarnIfDurable(const CreateParam &param) {
    const WriteMode mode = param.writeMode;
    if (mode != WriteMode::NONE_L2_CACHE && mode != WriteMode::NONE_L2_CACHE_EVICT && mode != WriteMode::CACHE) {
        yr::core::NoEffect("CreateParam.writeMode", "objects end with their node; set a key with SetParam.writeMode");
    }
}

Ref PutObject(const Output &value) {
    auto runtime = GetRuntime();
    if (value.raw && value.borrowed.GetSize() == 0 && !EditionHas(edition::kExactValues)) {
        NoticeOldRule(edition::kExactValues, "`Put` refuses empty buffers");
        throw Exception(YR_INVALID, "Put val is nullptr");
    }
    yr_id id;
    Require(yr_put(runtime->session(), OutputValue(value).get(), &id));
    return Adopt(std::move(runtime), id);
}

std::shared_ptr<void> GetObject(const Ref &ref, int timeoutSec, Decoder decode) {
    CheckGetTimeout(timeoutSec);
    const Reading reading{timeoutSec};
    return Fetch(ref, ToMilliseconds(reading.timeoutSec), decode, reading);
}

std::vector<std::shared_ptr<void>> GetObjects(const std::vector<Ref> &refs, int timeoutSec, bool allowPartial,
                                              Decoder decode) {
    CheckGetTimeout(timeoutSec);
    if (refs.empty()) throw Exception(YR_INVALID, "Get does not accept empty object list");
    const Reading reading{timeoutSec, allowPartial, refs.size()};
    const auto states = Await(refs, refs.size(), YR_WAIT_FETCH | (allowPartial ? 0 : YR_WAIT_UNTIL_FAILURE),
                              ToMilliseconds(reading.timeoutSec));
    std::vector<Ref> failed, late;
    for (size_t i = 0; i < refs.size(); ++i) {
        if (states[i] != YR_READY) (states[i] == YR_FAILED ? failed : late).push_back(refs[i]);
    }
    if (!allowPartial || failed.size() + late.size() == refs.size()) {
        if (!failed.empty()) Fetch(failed[0], YR_FOREVER, nullptr, reading, &failed);
        if (!late.empty()) throw reading.Late(late);
    }
    std::vector<std::shared_ptr<void>> values(refs.size());
    for (size_t i = 0; i < refs.size(); ++i) {
        // A ready object may have been spilled to disk meanwhile.
        if (states[i] == YR_READY) values[i] = Fetch(refs[i], YR_FOREVER, decode, reading);
    }
    return values;
}

void WaitObject(const Ref &ref, int timeoutSec) {
    CheckInitialized();
    if (timeoutSec <= 0 && timeoutSec != NO_TIMEOUT) throw BadWaitTimeout();
    if (Await({ref}, 1, 0, ToMilliseconds(timeoutSec))[0] == YR_FAILED) Fetch(ref, YR_FOREVER, nullptr, {timeoutSec});
}

std::vector<Ref> WaitObjects(std::vector<Ref> &refs, size_t waitNum, int timeoutSec) {
    using namespace std::chrono;
    CheckInitialized();
    if (refs.empty()) throw Exception(YR_INVALID, "Wait does not accept empty object list");
    if (HasRepeat(refs)) throw Exception(YR_INVALID, "duplicate objectRef exists in objs vector");
    if (waitNum == 0) throw Exception(YR_INVALID, "waitNum cannot be 0");
    if (timeoutSec < NO_TIMEOUT) throw BadWaitTimeout();
    waitNum = std::min(waitNum, refs.size());

    const auto deadline = steady_clock::now() + seconds(timeoutSec);
    std::vector<Ref> ended;
    Ref failed;
    for (int64_t waitMs = 0; ended.size() < waitNum;) {
        const size_t needed = waitNum - ended.size();
        const size_t least = waitMs == 0 ? needed : refs.size() <= kExactOrder ? 1 : (needed + 1) / 2;
        const auto states = Await(refs, least, 0, waitMs);
        std::vector<Ref> pending;
        for (size_t i = 0; i < refs.size(); ++i) {
            if (states[i] == YR_FAILED && !failed) failed = refs[i];
            (states[i] == YR_PENDING ? pending : ended).push_back(std::move(refs[i]));
        }
        refs = std::move(pending);
        waitMs = timeoutSec == NO_TIMEOUT
                     ? YR_FOREVER
                     : std::max<int64_t>(0, ceil<milliseconds>(deadline - steady_clock::now()).count());
        if (waitMs == 0) break;
    }
    if (failed) Fetch(failed, YR_FOREVER, nullptr, {timeoutSec});
    return ended;
}

bool HasRepeat(const std::vector<Ref> &refs) {
    std::unordered_set<std::string_view> seen(refs.size());
    return !std::all_of(refs.begin(), refs.end(),
                        [&](const Ref &ref) { return seen.insert(ref ? std::string_view(ref->id) : "").second; });
}

}  // namespace YR::internal
