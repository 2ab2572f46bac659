// KVClient's counters, conditional writes, times to live and listings.
#include "core/edition_table.h"
#include "datasystem/attempts.h"
#include "datasystem/client.h"
#include "datasystem/kv_client.h"

namespace datasystem {

using namespace detail;

namespace {

using Wall = std::chrono::system_clock;

constexpr const char *kUpdatesRule = yr::core::edition::kDurableUpdates.name;

// Sends one attempt at an update. The result is a counter's sum, or whether a conditional write was applied.
template <typename Result>
using Sender = std::function<yr_code(yr_session *, yr_attempt, int64_t timeoutMs, Result &)>;

// An update that got no response. Its caller is never used for another, because it may be repeated at any time.
template <typename Result>
struct Unanswered {
    Status cause;  // of the first attempt
    Connector connect;
    Sender<Result> send;
    yr_attempt first;
    Steady::time_point began;
    Wall::time_point beganOnWall;  // too low an age could count twice, and Steady stops while the machine is suspended

    Status Repeat(Steady::time_point deadline, Result &result) const {
        Status last = cause;
        for (Pauses pauses(deadline); pauses.Sleep();) {
            last = Send(deadline, result);
            if (last.IsOk()) return last;
            if (!MayPass(last)) break;
        }
        return {MayPass(last) ? last.GetCode() : K_RPC_UNAVAILABLE,
                last.GetMsg() + "; the outcome is unknown, so use this call's retry, or read the key"};
    }

    Status Send(Steady::time_point deadline, Result &result) const {
        LinkPtr link;
        DS_TRY(connect(link));
        yr_attempt attempt = first;
        attempt.age_ms = std::max((Steady::now() - began) / Millis(1), (Wall::now() - beganOnWall) / Millis(1)) + 1;
        const int64_t leftMs = std::max<int64_t>((deadline - Steady::now()) / Millis(1), 1);
        return StatusOf(send(link->session, attempt, leftMs, result));
    }
};

// A key remembers only its recent callers, so a session reuses as few as it can.
yr_attempt NextAttempt(Link &link) {
    std::lock_guard lock(link.counting);
    if (link.idleCallers.empty()) {
        std::random_device random;
        return {uint64_t{random()} << 32 | random() | 1, 1, 0};
    }
    const yr_attempt last = link.idleCallers.back();
    link.idleCallers.pop_back();
    return {last.caller, last.sequence + 1, 0};
}

Status UpdateOptions(const Link &link, const SetParam &param, yr_key_options &options) {
    if (param.existence != ExistenceOpt::NONE || param.cacheType != CacheType::MEMORY) {
        return {K_INVALID, "existence and cacheType do not apply to an atomic update; leave them at their defaults"};
    }
    options.ttl_s = param.ttlSecond;
    options.write_mode = static_cast<uint8_t>(param.writeMode);
    if (param.writeMode != WriteMode::NONE_L2_CACHE) return Status::OK();
    if (yr_edition_has(link.session, kUpdatesRule)) {
        options.write_mode = YR_DURABLE | YR_MODE_IS_DEFAULT;
    } else {
        yr_edition_notice(link.session, kUpdatesRule, nullptr);
    }
    return Status::OK();
}

// Sends an update so that it is applied once. It sets `retry` if the outcome stays unknown.
template <typename Result>
Status ApplyOnce(Client &client, Link &link, const Sender<Result> &send, Result &result,
                 std::function<Status(Result &)> &retry) {
    const yr_attempt attempt = NextAttempt(link);
    const auto began = Steady::now();
    const auto beganOnWall = Wall::now();
    const yr_code code = send(link.session, attempt, link.timeoutMs, result);
    if (!IsUnanswered(code)) {
        std::lock_guard lock(link.counting);
        link.idleCallers.push_back(attempt);
        return StatusOf(code);
    }

    const Unanswered<Result> update{Failure(code), client.ConnectorOfThread(), send, attempt, began, beganOnWall};
    const Millis timeout(link.timeoutMs);
    const Status status =
        yr_edition_has(link.session, kUpdatesRule) ? update.Repeat(began + timeout, result) : update.cause;
    if (status.IsError()) retry = [=](Result &later) { return update.Repeat(Steady::now() + timeout, later); };
    return status;
}

// Null stands for a key that does not exist.
Status ConditionalWrite(Client &client, const std::string &key, const StringView *expected, const StringView *value,
                        bool &applied, const SetParam &param, WriteRetry &retry) {
    applied = false;
    retry = nullptr;
    LinkPtr link;
    yr_key_options options{};
    DS_TRY(CheckKey(key));
    for (const StringView *given : {expected, value}) {
        if (given) DS_TRY(CheckValue(given->data(), given->size()));
    }
    DS_TRY(client.Connect(link));
    DS_TRY(UpdateOptions(*link, param, options));
    auto copy = [](const StringView *given) { return given ? std::string(given->data(), given->size()) : ""; };
    const std::string before = copy(expected), after = copy(value);
    const Sender<bool> send = [=](yr_session *session, yr_attempt attempt, int64_t timeoutMs, bool &result) {
        int matched = 0;
        const yr_code code = yr_key_compare_and_set_once(session, Borrow(key), Borrow(before), Borrow(after), &options,
                                                         attempt, timeoutMs, &matched);
        result = matched;
        return code;
    };
    if (!yr_keys_repeat_writes(link->session)) return StatusOf(send(link->session, {}, link->timeoutMs, applied));
    return ApplyOnce(client, *link, send, applied, retry);
}

}  // namespace

Status KVClient::Increment(const std::string &key, int64_t amount, int64_t &sum, const SetParam &param) {
    IncrementRetry unused;
    return Increment(key, amount, sum, param, unused);
}

Status KVClient::Increment(const std::string &key, int64_t amount, int64_t &sum, const SetParam &param,
                           IncrementRetry &retry) {
    retry = nullptr;
    LinkPtr link;
    yr_key_options options{};
    DS_TRY(CheckKey(key));
    DS_TRY(client_->Connect(link));
    DS_TRY(UpdateOptions(*link, param, options));
    const Sender<int64_t> send = [=](yr_session *session, yr_attempt attempt, int64_t timeoutMs, int64_t &result) {
        return yr_key_increment_once(session, Borrow(key), amount, &options, attempt, timeoutMs, &result);
    };
    if (!yr_keys_have_promises(link->session)) return StatusOf(send(link->session, {}, link->timeoutMs, sum));
    return ApplyOnce(*client_, *link, send, sum, retry);
}

Status KVClient::AcceptLoss() {
    LinkPtr link;
    DS_TRY(client_->Connect(link));
    return StatusOf(yr_keys_accept_loss(link->session, link->timeoutMs));
}

Status KVClient::SetIfAbsent(const std::string &key, const StringView &val, bool &applied, const SetParam &param) {
    WriteRetry unused;
    return SetIfAbsent(key, val, applied, param, unused);
}

Status KVClient::SetIfAbsent(const std::string &key, const StringView &val, bool &applied, const SetParam &param,
                             WriteRetry &retry) {
    return ConditionalWrite(*client_, key, nullptr, &val, applied, param, retry);
}

Status KVClient::CompareAndSet(const std::string &key, const StringView &expected, const StringView &val, bool &applied,
                               const SetParam &param) {
    WriteRetry unused;
    return CompareAndSet(key, expected, val, applied, param, unused);
}

Status KVClient::CompareAndSet(const std::string &key, const StringView &expected, const StringView &val, bool &applied,
                               const SetParam &param, WriteRetry &retry) {
    return ConditionalWrite(*client_, key, &expected, &val, applied, param, retry);
}

Status KVClient::CompareAndDelete(const std::string &key, const StringView &expected, bool &applied) {
    WriteRetry unused;
    return CompareAndDelete(key, expected, applied, unused);
}

Status KVClient::CompareAndDelete(const std::string &key, const StringView &expected, bool &applied,
                                  WriteRetry &retry) {
    const SetParam anyMode{WriteMode::MEMORY_ONLY};  // a deletion ignores the mode
    return ConditionalWrite(*client_, key, &expected, nullptr, applied, anyMode, retry);
}

Status KVClient::TimeToLive(const std::string &key, int64_t &milliseconds) {
    LinkPtr link;
    DS_TRY(CheckKey(key));
    DS_TRY(client_->Connect(link));
    return StatusOf(yr_key_time_to_live(link->session, Borrow(key), link->timeoutMs, &milliseconds));
}

Status KVClient::ListKeys(const std::string &prefix, Keys &keys) {
    LinkPtr link;
    yr_view names{};
    DS_TRY(client_->Connect(link));
    DS_TRY(StatusOf(yr_keys_list(link->session, Borrow(prefix), link->timeoutMs, &names)));
    std::unique_ptr<yr_view, void (*)(yr_view *)> release(&names, yr_view_release);
    keys.clear();
    for (size_t at = 0; at < names.size; at += keys.back().size() + 1) {
        keys.emplace_back(static_cast<const char *>(names.data) + at);
    }
    return Status::OK();
}

}  // namespace datasystem
