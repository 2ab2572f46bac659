// The overloads of YR::KV, and its rules for arguments and missing keys.
#include "yr/api/kv.h"

#include <algorithm>
#include <cstring>

#include "kv_store.h"
#include "yr/api/runtime_manager.h"

namespace YR {

using internal::Buffers;
using internal::Keys;

namespace {

constexpr size_t kMaxKeysTogether = 8;
constexpr size_t kMissingKeysNamed = 10;

internal::KeyStore &CurrentKeys() { return internal::IsLocalMode() ? internal::LocalKeys() : internal::ClusterKeys(); }

template <typename Param>
yr_key_options KeyOptions(const Param &param) {
    yr_key_options options{};
    options.ttl_s = param.ttlSecond;
    options.write_mode = static_cast<uint8_t>(param.writeMode);
    options.disk = param.cacheType == CacheType::DISK;
    options.only_new = param.existence == ExistenceOpt::NX;
    return options;
}

const char *NotNull(const char *value) {
    if (!value) throw Exception::InvalidParamException("KV Set value is nullptr");
    return value;
}

Buffers ReadKeys(const char *operation, const Keys &keys, int timeout, bool allowPartial,
                 const yr_range *ranges = nullptr) {
    if (keys.empty())
        throw Exception::InvalidParamException(std::string(operation) + " does not accept empty key list");
    if (timeout < NO_TIMEOUT) {
        throw Exception::InvalidParamException("invalid timeout " + std::to_string(timeout) +
                                               ": give seconds from 0 on, or -1 for no limit");
    }
    int64_t waitMs = int64_t{timeout} * S_TO_MS;
    Buffers found = CurrentKeys().Get(keys, ranges, waitMs);
    size_t missing = 0;
    std::string named;
    for (size_t i = 0; i < keys.size(); i++) {
        if (!found[i] && missing++ < kMissingKeysNamed) named += keys[i] + " ";
    }
    if (missing == 0 || (allowPartial && missing < keys.size())) return found;
    throw Exception(ERR_GET_OPERATION_FAILED, DATASYSTEM_,
                    "Get timeout " + std::to_string(waitMs) + "ms from datasystem, " +
                        (missing == keys.size() ? "all" : "partial") + " failed: (" + std::to_string(missing) +
                        "). Failed objects: [ " + named + "]");
}

std::string CopyOfValue(const std::shared_ptr<Buffer> &value) {
    return value ? std::string(static_cast<const char *>(value->ImmutableData()), value->GetSize()) : "";
}

std::string ExchangeKey(int tag, int index, int src, int dst) {
    return std::to_string(tag) + "-" + std::to_string(index) + "-" + std::to_string(src) + "-" + std::to_string(dst);
}

}  // namespace

KVManager &KVManager::Singleton() {
    static KVManager manager;
    return manager;
}

void KVManager::Set(const std::string &key, const char *value, size_t len, SetParamV2 setParam) {
    internal::CheckTraceId(setParam.traceId);
    yr_key_write write{internal::AsBytes(key), {NotNull(value), len}, nullptr, nullptr, 0};
    CurrentKeys().Set(&write, 1, KeyOptions(setParam));
}

void KVManager::Set(const std::string &key, const char *value, size_t len, SetParam setParam) {
    Set(key, value, len, SetParamV2{setParam.writeMode, setParam.ttlSecond, setParam.existence, setParam.traceId});
}

void KVManager::Set(const std::string &key, const char *value, size_t len, ExistenceOpt existence) {
    Set(key, value, len, SetParamV2{WriteMode::NONE_L2_CACHE, 0, existence});
}

void KVManager::Set(const std::string &key, const char *value, ExistenceOpt existence) {
    Set(key, value, std::strlen(NotNull(value)), existence);
}

void KVManager::Set(const std::string &key, const char *value, SetParam setParam) {
    Set(key, value, std::strlen(NotNull(value)), std::move(setParam));
}

void KVManager::Set(const std::string &key, const char *value, SetParamV2 setParam) {
    Set(key, value, std::strlen(NotNull(value)), std::move(setParam));
}

void KVManager::Set(const std::string &key, const std::string &str, ExistenceOpt existence) {
    Set(key, str.data(), str.size(), existence);
}

void KVManager::Set(const std::string &key, const std::string &str, SetParam setParam) {
    Set(key, str.data(), str.size(), std::move(setParam));
}

void KVManager::Set(const std::string &key, const std::string &str, SetParamV2 setParam) {
    Set(key, str.data(), str.size(), std::move(setParam));
}

void KVManager::WriteRaw(const std::string &key, const char *value) {
    WriteRaw(key, value, std::strlen(NotNull(value)));
}

void KVManager::WriteRaw(const std::string &key, const char *value, size_t len) {
    if (internal::IsLocalMode()) {
        Write(key, std::string(NotNull(value), len));  // programs for local mode read it back with Read<std::string>
    } else {
        Set(key, value, len);
    }
}

void KVManager::MSetTx(const Keys &keys, const std::vector<char *> &vals, const std::vector<size_t> &lens,
                       const MSetParam &mSetParam) {
    if (keys.size() != vals.size() || keys.size() != lens.size()) {
        throw Exception::InvalidParamException(
            "arguments vector size not equal: give a value and a length for each key");
    }
    if (mSetParam.existence != ExistenceOpt::NX) throw Exception::InvalidParamException("ExistenceOpt should be NX.");
    if (keys.empty() || keys.size() > kMaxKeysTogether) {
        throw Exception::InvalidParamException("MSetTx takes 1 to 8 keys, not " + std::to_string(keys.size()));
    }
    yr_key_write writes[kMaxKeysTogether];
    for (size_t i = 0; i < keys.size(); i++) {
        writes[i] = {internal::AsBytes(keys[i]), {NotNull(vals[i]), lens[i]}, nullptr, nullptr, 0};
    }
    CurrentKeys().Set(writes, keys.size(), KeyOptions(mSetParam));
}

void KVManager::MSetTx(const Keys &keys, const std::vector<std::string> &vals, const MSetParam &mSetParam) {
    std::vector<char *> pointers;
    std::vector<size_t> lens;
    for (const std::string &value : vals) {
        pointers.push_back(const_cast<char *>(value.data()));
        lens.push_back(value.size());
    }
    MSetTx(keys, pointers, lens, mSetParam);
}

void KVManager::MSetTx(const Keys &keys, const std::vector<char *> &vals, const std::vector<size_t> &lens,
                       ExistenceOpt existence) {
    MSetTx(keys, vals, lens, MSetParam{WriteMode::NONE_L2_CACHE, 0, existence});
}

void KVManager::MSetTx(const Keys &keys, const std::vector<std::string> &vals, ExistenceOpt existence) {
    MSetTx(keys, vals, MSetParam{WriteMode::NONE_L2_CACHE, 0, existence});
}

std::string KVManager::Get(const std::string &key, int timeout) { return CopyOfValue(ReadBuffer(key, timeout)); }

std::vector<std::string> KVManager::Get(const Keys &keys, int timeout, bool allowPartial) {
    Buffers found = ReadKeys("KVGet", keys, timeout, allowPartial);
    std::vector<std::string> values(found.size());
    std::transform(found.begin(), found.end(), values.begin(), CopyOfValue);
    return values;
}

std::shared_ptr<Buffer> KVManager::ReadBuffer(const std::string &key, int timeout) {
    return ReadBuffers({key}, timeout, false)[0];
}

Buffers KVManager::ReadBuffers(const Keys &keys, int timeout, bool allowPartial) {
    return ReadKeys("KVRead", keys, timeout, allowPartial);
}

const void *KVManager::ReadRaw(const std::string &key, int timeout) {
    thread_local std::string last;
    last = Get(key, timeout);
    return last.c_str();
}

Buffers KVManager::GetWithParam(const Keys &keys, const GetParams &params, int timeout) {
    if (params.getParams.empty()) throw Exception::InvalidParamException("Get params does not accept empty list");
    if (params.getParams.size() != keys.size())
        throw Exception::InvalidParamException("Get params size is not equal to keys size");
    internal::CheckTraceId(params.traceId);
    std::vector<yr_range> ranges;
    for (const GetParam &param : params.getParams) ranges.push_back({param.offset, param.size});
    return ReadKeys("KVGetWithParam", keys, timeout, true, ranges.data());
}

void KVManager::Del(const std::string &key, const DelParam &delParam) { Del(Keys{key}, delParam); }

Keys KVManager::Del(const Keys &keys, const DelParam &delParam) {
    internal::CheckTraceId(delParam.traceId);
    return CurrentKeys().Delete(keys);
}

std::vector<bool> KVManager::Exist(const Keys &keys) { return CurrentKeys().Exist(keys); }

void WriteBytes(void *data, size_t size, int tag, int index, int src, int dst) {
    KV().Set(ExchangeKey(tag, index, src, dst), static_cast<const char *>(data), size);
}

void ReadBytes(void *data, size_t size, int tag, int index, int src, int dst) {
    auto value = KV().ReadBuffer(ExchangeKey(tag, index, src, dst));
    std::memcpy(data, value->ImmutableData(), std::min<uint64_t>(size, value->GetSize()));
}

}  // namespace YR
