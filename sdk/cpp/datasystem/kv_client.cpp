#include "datasystem/kv_client.h"

#include <unistd.h>

#include <algorithm>

#include "core/steady.h"
#include "datasystem/value.h"

namespace datasystem {

using namespace detail;

Client &detail::ClientOf(KVClient &client) { return *client.client_; }

// A thread that checks a client's health until this is destroyed.
class detail::HealthMonitor {
public:
    HealthMonitor(Client &client, std::function<void(const Status &)> callback, std::chrono::milliseconds interval)
        : thread_([this, &client, callback = std::move(callback), interval] {
              while (Sleep(interval)) callback(client.HealthCheck());
          }) {}

    ~HealthMonitor() {
        {
            std::lock_guard lock(mutex_);
            stopped_ = true;
        }
        stop_.notify_one();
        thread_.join();
    }

private:
    bool Sleep(std::chrono::milliseconds interval) {
        std::unique_lock lock(mutex_);
        return !stop_.wait_for(lock, interval, [this] { return stopped_; });
    }

    std::mutex mutex_;
    yr::core::SteadyCondition stop_;
    bool stopped_ = false;
    std::thread thread_;
};

namespace {

constexpr size_t kMaxExist = 100'000;

template <typename Param>
yr_key_options KeyOptions(const Param &param) {
    yr_key_options options{};
    options.ttl_s = param.ttlSecond;
    options.write_mode = static_cast<uint8_t>(param.writeMode);
    options.disk = param.cacheType == CacheType::DISK;
    options.only_new = param.existence == ExistenceOpt::NX;
    return options;
}

Status CheckPairs(size_t keys, size_t others, const char *what) {
    if (keys > 0 && keys == others) return Status::OK();
    return {K_INVALID, std::to_string(keys) + " keys with " + std::to_string(others) + " " + what +
                           "; give as many, and at least one"};
}

Status Sizes(Client &client, const Keys &keys, size_t limit, std::vector<uint64_t> &sizes) {
    std::vector<yr_bytes> names;
    LinkPtr link;
    DS_TRY(Names(keys, names, limit));
    DS_TRY(client.Connect(link));
    sizes.resize(keys.size());
    return StatusOf(yr_keys_sizes(link->session, names.data(), names.size(), link->timeoutMs, sizes.data()));
}

// hot: detects duplicate keys in a batch, without an allocation for each.
class SeenKeys {
public:
    explicit SeenKeys(size_t count) : slots_(size_t{2} << (64 - __builtin_clzl(count | 1))) {}

    bool Add(const std::string &key) {
        for (size_t i = std::hash<std::string>()(key);; i++) {
            const std::string *&slot = slots_[i & (slots_.size() - 1)];
            if (!slot) slot = &key;
            if (*slot == key) return slot == &key;
        }
    }

private:
    std::vector<const std::string *> slots_;
};

}  // namespace

KVClient::KVClient(const ConnectOptions &connectOptions)
    : client_(std::make_unique<Client>(connectOptions, connectOptions.enableCrossNodeConnection)) {}

KVClient::~KVClient() = default;

Status KVClient::Init() { return client_->Init(); }

Status KVClient::Init(const KVClientConfig &) { return Init(); }

Status KVClient::ShutDown() {
    SetWorkerHealthCallback(nullptr);
    return client_->ShutDown();
}

Status KVClient::Set(const std::string &key, const StringView &val, const SetParam &param) {
    LinkPtr link;
    DS_TRY(client_->Connect(link));
    DS_TRY(CheckKey(key));
    DS_TRY(CheckValue(val.data(), val.size()));
    return Write(*link, {Borrow(key), {val.data(), val.size()}, nullptr, nullptr, 0}, KeyOptions(param));
}

std::string KVClient::Set(const StringView &val, const SetParam &param) {
    std::string key = GenerateKey();
    return Set(key, val, param).IsOk() ? key : "";
}

Status KVClient::MSet(const Keys &keys, const std::vector<StringView> &vals, Keys &outFailedKeys,
                      const MSetParam &param) {
    LinkPtr link;
    DS_TRY(client_->Connect(link));
    DS_TRY(CheckPairs(keys.size(), vals.size(), "values"));
    DS_TRY(CheckKey(keys[0]));
    std::vector<yr_code> codes(keys.size(), YR_INVALID);
    std::vector<yr_key_write> writes;
    writes.reserve(keys.size());
    SeenKeys seen(keys.size());
    for (size_t i = 0; i < keys.size(); i++) {
        DS_TRY(CheckValue(vals[i].data(), vals[i].size()));
        if (!IsKey(keys[i]) || !seen.Add(keys[i])) continue;
        codes[i] = YR_OK;
        writes.push_back({Borrow(keys[i]), {vals[i].data(), vals[i].size()}, nullptr, nullptr, 0});
    }
    std::vector<yr_code> answers(writes.size());
    yr_key_options options = KeyOptions(param);
    yr_code code = yr_keys_set(link->session, writes.data(), writes.size(), &options, link->timeoutMs, answers.data());
    auto response = answers.begin();
    for (yr_code &each : codes) {
        if (each == YR_OK) each = *response++;
        if (each == YR_KEY_EXISTS) each = YR_OK;
    }
    return Partly(code, codes, keys, outFailedKeys);
}

Status KVClient::MSetTx(const Keys &, const std::vector<StringView> &, const MSetParam &) {
    return {K_RUNTIME_ERROR, "MSetTx is a deprecated API and is no longer supported."};
}

Status KVClient::Create(const std::string &key, uint64_t size, const SetParam &param, std::shared_ptr<Buffer> &buffer) {
    LinkPtr link;
    std::shared_ptr<Value> value;
    DS_TRY(client_->Connect(link));
    DS_TRY(Value::Create(link, key, size, KeyOptions(param), value));
    buffer = std::make_shared<Buffer>(value);
    return Status::OK();
}

Status KVClient::MCreate(const Keys &keys, const std::vector<uint64_t> &sizes, const SetParam &param,
                         std::vector<std::shared_ptr<Buffer>> &buffers) {
    std::vector<yr_bytes> names;
    DS_TRY(Names(keys, names));
    DS_TRY(CheckPairs(keys.size(), sizes.size(), "sizes"));
    std::vector<bool> exists(keys.size());
    if (param.existence == ExistenceOpt::NX) DS_TRY(Exist(keys, exists));
    std::vector<std::shared_ptr<Buffer>> made(keys.size());
    for (size_t i = 0; i < keys.size(); i++) {
        if (exists[i]) {
            made[i] = std::make_shared<Buffer>();
        } else {
            DS_TRY(Create(keys[i], sizes[i], param, made[i]));
        }
    }
    buffers = std::move(made);
    return Status::OK();
}

Status KVClient::Set(const std::shared_ptr<Buffer> &buffer) { return MSet({buffer}); }

Status KVClient::MSet(const std::vector<std::shared_ptr<Buffer>> &buffers) {
    LinkPtr link;
    DS_TRY(client_->Connect(link));
    if (buffers.empty() || buffers.size() > kMaxKeys) {
        return {K_INVALID, std::to_string(buffers.size()) + " buffers in one call; give 1 to 10000"};
    }
    std::vector<Value *> values;
    for (const auto &buffer : buffers) {
        if (!buffer) return {K_INVALID, "a buffer is null"};
        if (buffer->value_) values.push_back(buffer->value_.get());
    }
    return Value::PublishAll(values);
}

Status KVClient::Get(const std::string &key, std::string &val, int32_t subTimeoutMs) {
    return Found().Into(*client_, key, subTimeoutMs, val);
}

Status KVClient::Get(const std::string &key, Optional<ReadOnlyBuffer> &buffer, int32_t subTimeoutMs) {
    return Found().Into(*client_, key, subTimeoutMs, buffer);
}

Status KVClient::Get(const std::string &key, Optional<Buffer> &buffer, int32_t subTimeoutMs) {
    return Found().Into(*client_, key, subTimeoutMs, buffer);
}

Status KVClient::Get(const Keys &keys, std::vector<std::string> &vals, int32_t subTimeoutMs) {
    return Found().Into(*client_, keys, subTimeoutMs, vals);
}

Status KVClient::Get(const Keys &keys, std::vector<Optional<Buffer>> &buffers, int32_t subTimeoutMs) {
    return Found().Into(*client_, keys, subTimeoutMs, buffers);
}

Status KVClient::Get(const Keys &keys, std::vector<Optional<ReadOnlyBuffer>> &buffers, int32_t subTimeoutMs) {
    return Found().Into(*client_, keys, subTimeoutMs, buffers);
}

Status KVClient::Read(const std::vector<ReadParam> &readParams, std::vector<Optional<ReadOnlyBuffer>> &buffers) {
    Keys keys;
    std::vector<yr_range> ranges;
    SeenKeys seen(readParams.size());
    for (const ReadParam &param : readParams) {
        if (!seen.Add(param.key)) return {K_INVALID, "key " + param.key + " is named twice; read it in two calls"};
        keys.push_back(param.key);
        ranges.push_back({param.offset, param.size});
    }
    return Found().Into(*client_, keys, 0, buffers, ranges.data());
}

Status KVClient::Del(const std::string &key) {
    Keys failed;
    return Del({key}, failed);
}

Status KVClient::Del(const Keys &keys, Keys &failedKeys) {
    std::vector<yr_bytes> names;
    LinkPtr link;
    DS_TRY(Names(keys, names));
    DS_TRY(client_->Connect(link));
    std::vector<yr_code> codes(keys.size());
    yr_code code = yr_keys_delete(link->session, names.data(), names.size(), link->timeoutMs, codes.data());
    return Partly(code, codes, keys, failedKeys);
}

Status KVClient::Expire(const Keys &keys, uint32_t ttlSeconds, Keys &failedKeys) {
    std::vector<yr_bytes> names;
    LinkPtr link;
    DS_TRY(Names(keys, names));
    DS_TRY(client_->Connect(link));
    std::vector<yr_code> codes(keys.size());
    yr_code code = yr_keys_expire(link->session, names.data(), names.size(), ttlSeconds, link->timeoutMs, codes.data());
    const Status status = Partly(code, codes, keys, failedKeys);
    return code == YR_KEY_LOST ? Failure(code) : status;  // OK would say that the failed keys do not exist
}

Status KVClient::Exist(const Keys &keys, std::vector<bool> &exists) {
    std::vector<uint64_t> sizes;
    DS_TRY(Sizes(*client_, keys, kMaxExist, sizes));
    exists.assign(sizes.begin(), sizes.end());
    return Status::OK();
}

Status KVClient::QuerySize(const Keys &keys, std::vector<uint64_t> &outSizes) {
    DS_TRY(Sizes(*client_, keys, kMaxKeys, outSizes));
    bool any = *std::max_element(outSizes.begin(), outSizes.end()) > 0;
    return any ? Status() : Status(K_NOT_FOUND, "none of the keys exists");
}

std::string KVClient::GenerateKey(const std::string &prefixKey) {
    std::string key;
    GenerateKey(prefixKey, key);
    return key;
}

Status KVClient::GenerateKey(const std::string &prefixKey, std::string &key) {
    return detail::GenerateKey(prefixKey, key);
}

Status KVClient::UpdateToken(SensitiveValue token) { return client_->UpdateToken(std::move(token)); }

Status KVClient::UpdateAkSk(const std::string accessKey, SensitiveValue secretKey) {
    return client_->UpdateAkSk(accessKey, secretKey);
}

Status KVClient::HealthCheck() { return client_->HealthCheck(); }

Status KVClient::SetWorkerHealthCallback(std::function<void(const Status &)> callback, uint32_t intervalMs) {
    std::shared_ptr<HealthMonitor> monitor;
    if (callback) {
        if (intervalMs == 0) return {K_INVALID, "the interval of health checks is at least 1 ms"};
        auto stop = [owner = getpid()](HealthMonitor *old) {
            if (getpid() == owner) delete old;  // the child of a fork has no thread to stop
        };
        monitor.reset(new HealthMonitor(*client_, std::move(callback), std::chrono::milliseconds(intervalMs)), stop);
    }
    std::atomic_exchange(&monitor_, monitor);
    return Status::OK();
}

}  // namespace datasystem
