// KVClient's counters, conditional writes, times to live and listings.
#include "datasystem/client.h"
#include "datasystem/kv_client.h"

namespace datasystem {

using namespace detail;

namespace {

Status UpdateOptions(const SetParam &param, yr_key_options &options) {
    if (param.existence != ExistenceOpt::NONE || param.cacheType != CacheType::MEMORY) {
        return {K_INVALID, "existence and cacheType do not apply to an atomic update; leave them at their defaults"};
    }
    options.ttl_s = param.ttlSecond;
    options.write_mode = static_cast<uint8_t>(param.writeMode);
    return Status::OK();
}

// Null stands for a key that does not exist.
Status ConditionalWrite(Client &client, const std::string &key, const StringView *expected, const StringView *value,
                        bool &applied, const SetParam &param) {
    applied = false;
    LinkPtr link;
    yr_key_options options{};
    DS_TRY(CheckKey(key));
    for (const StringView *given : {expected, value}) {
        if (given) DS_TRY(CheckValue(given->data(), given->size()));
    }
    DS_TRY(UpdateOptions(param, options));
    DS_TRY(client.Connect(link));
    auto bytes = [](const StringView *given) { return given ? yr_bytes{given->data(), given->size()} : yr_bytes{}; };
    int matched = 0;
    const yr_code code = yr_key_compare_and_set(link->session, Borrow(key), bytes(expected), bytes(value), &options,
                                                link->timeoutMs, &matched);
    applied = matched;
    return StatusOf(code);
}

}  // namespace

Status KVClient::Increment(const std::string &key, int64_t amount, int64_t &sum, const SetParam &param) {
    LinkPtr link;
    yr_key_options options{};
    DS_TRY(CheckKey(key));
    DS_TRY(UpdateOptions(param, options));
    DS_TRY(client_->Connect(link));
    return StatusOf(yr_key_increment(link->session, Borrow(key), amount, &options, link->timeoutMs, &sum));
}

Status KVClient::SetIfAbsent(const std::string &key, const StringView &val, bool &applied, const SetParam &param) {
    return ConditionalWrite(*client_, key, nullptr, &val, applied, param);
}

Status KVClient::CompareAndSet(const std::string &key, const StringView &expected, const StringView &val, bool &applied,
                               const SetParam &param) {
    return ConditionalWrite(*client_, key, &expected, &val, applied, param);
}

Status KVClient::CompareAndDelete(const std::string &key, const StringView &expected, bool &applied) {
    return ConditionalWrite(*client_, key, &expected, nullptr, applied, {});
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
