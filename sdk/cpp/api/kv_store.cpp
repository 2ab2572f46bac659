#include "kv_store.h"

#include <algorithm>
#include <mutex>
#include <unordered_map>

#include "api/edition.h"
#include "core/steady.h"
#include "core/warn.h"
#include "yr/api/kv_manager.h"
#include "yr/api/runtime_manager.h"
#include "yr/core/streams.h"

namespace YR::internal {
namespace {

// Programs read small values as C strings, so small values are copied and NUL-terminated.
std::shared_ptr<Buffer> TerminatedBuffer(std::string_view bytes) {
    auto copy = std::make_shared<std::string>(bytes);
    return std::make_shared<Buffer>(copy->c_str(), copy->size(), copy);
}

// Takes the view over.
std::shared_ptr<Buffer> BufferOfView(yr_view view) {
    constexpr size_t kLargestCopy = 4 << 10;
    auto release = [view](const void *) mutable { yr_view_release(&view); };
    std::unique_ptr<const void, decltype(release)> owner(view.data, release);
    if (view.size <= kLargestCopy) return TerminatedBuffer({static_cast<const char *>(view.data), view.size});
    return std::make_shared<Buffer>(view.data, view.size, std::move(owner));
}

class ClusterKeyStore final : public KeyStore {
public:
    void Set(const yr_key_write *writes, size_t count, const yr_key_options &options) override {
        auto session = GetSession();
        CheckStore(count == 1 ? yr_keys_set(session.get(), writes, count, &options, kRequestMs, nullptr)
                              : yr_keys_set_all(session.get(), writes, count, &options, kRequestMs),
                   "set KV error, errCode: ");
    }

    Buffers Get(const Keys &keys, const yr_range *ranges, int64_t waitMs) override {
        std::vector<yr_view> views(keys.size());
        std::vector<yr_code> codes(keys.size());
        Buffers found(keys.size());
        yr_keys_get(GetSession().get(), Names(keys).data(), ranges, keys.size(), waitMs, views.data(), codes.data());
        for (size_t i = 0; i < keys.size(); i++) {
            if (views[i].data) found[i] = BufferOfView(views[i]);
        }
        for (yr_code code : codes) {
            if (code != YR_NO_KEY && code != YR_OUT_OF_RANGE) CheckStore(code);
        }
        return found;
    }

    Keys Delete(const Keys &keys) override {
        std::vector<yr_code> codes(keys.size());
        yr_code code = yr_keys_delete(GetSession().get(), Names(keys).data(), keys.size(), kRequestMs, codes.data());
        Keys failed;
        for (size_t i = 0; i < keys.size(); i++) {
            if (codes[i] != YR_OK) failed.push_back(keys[i]);
        }
        if (failed.size() == keys.size()) CheckStore(code);
        return failed;
    }

    std::vector<bool> Exist(const Keys &keys) override {
        std::vector<uint64_t> sizes(keys.size());
        CheckStore(yr_keys_sizes(GetSession().get(), Names(keys).data(), keys.size(), kRequestMs, sizes.data()));
        return {sizes.begin(), sizes.end()};
    }

private:
    static constexpr int64_t kRequestMs = 60'000;

    static std::vector<yr_bytes> Names(const Keys &keys) {
        std::vector<yr_bytes> names(keys.size());
        std::transform(keys.begin(), keys.end(), names.begin(), AsBytes);
        return names;
    }
};

class LocalKeyStore final : public KeyStore {
public:
    static LocalKeyStore &Instance() {
        static auto *store = new LocalKeyStore;  // never destroyed: Finalize may run in a static destructor
        return *store;
    }

    void Set(const yr_key_write *writes, size_t count, const yr_key_options &options) override {
        if ((options.write_mode & ~YR_SECOND_HOLDER) == YR_DURABLE) {
            yr::core::NoEffect("DURABLE", "in local mode, keys end with the program; connect to a node to keep them");
        }
        std::lock_guard lock(mutex_);
        for (const yr_key_write *write = writes; write < writes + count; write++) {
            if (write->key.size == 0 || write->value.size == 0) {
                throw Exception::InvalidParamException("the length of key or value is 0");
            }
            if (options.only_new && Find(Copy(write->key))) {
                throw Exception(ERR_KEY_ALREADY_EXIST, DATASYSTEM_, "key already exist: " + Copy(write->key));
            }
        }
        auto expires = options.ttl_s ? Clock::now() + std::chrono::seconds(options.ttl_s) : Clock::time_point::max();
        for (const yr_key_write *write = writes; write < writes + count; write++) {
            entries_[Copy(write->key)] = {std::make_shared<std::string>(Copy(write->value)), expires};
        }
        changed_.notify_all();
    }

    Buffers Get(const Keys &keys, const yr_range *ranges, int64_t waitMs) override {
        std::unique_lock lock(mutex_);
        auto over = [&, clears = clears_] {
            return clears != clears_ || std::all_of(keys.begin(), keys.end(), [&](auto &key) { return Find(key); });
        };
        if (waitMs < 0) {
            changed_.wait(lock, over);
        } else {
            changed_.wait_for(lock, std::chrono::milliseconds(waitMs), over);
        }
        Buffers found(keys.size());
        for (size_t i = 0; i < keys.size(); i++) {
            auto value = Find(keys[i]);
            yr_range range = ranges ? ranges[i] : yr_range{};
            if (!value || range.offset >= value->size()) continue;
            auto part = std::string_view(*value).substr(range.offset, range.size ? range.size : value->size());
            found[i] = ranges ? TerminatedBuffer(part) : std::make_shared<Buffer>(part.data(), part.size(), value);
        }
        return found;
    }

    Keys Delete(const Keys &keys) override {
        std::lock_guard lock(mutex_);
        for (const std::string &key : keys) entries_.erase(key);
        return {};
    }

    std::vector<bool> Exist(const Keys &keys) override {
        Buffers found = Get(keys, nullptr, 0);
        std::vector<bool> exists;
        for (const auto &value : found) exists.push_back(value != nullptr);
        return exists;
    }

    void Clear() {
        std::lock_guard lock(mutex_);
        entries_.clear();
        clears_++;
        changed_.notify_all();
    }

private:
    using Clock = std::chrono::steady_clock;

    struct Entry {
        std::shared_ptr<const std::string> value;
        Clock::time_point expires;
    };

    static std::string Copy(yr_bytes bytes) { return {static_cast<const char *>(bytes.data), bytes.size}; }

    std::shared_ptr<const std::string> Find(const std::string &key) const {
        auto found = entries_.find(key);
        return found != entries_.end() && Clock::now() < found->second.expires ? found->second.value : nullptr;
    }

    std::mutex mutex_;  // guards all below
    yr::core::SteadyCondition changed_;
    std::unordered_map<std::string, Entry> entries_;
    uint64_t clears_ = 0;
};

}  // namespace

KeyStore &ClusterKeys() {
    static ClusterKeyStore store;
    return store;
}

KeyStore &LocalKeys() { return LocalKeyStore::Instance(); }

void ClearLocalKeys() { LocalKeyStore::Instance().Clear(); }

void CheckStore(yr_code code, const char *prefix) {
    constexpr yr_code kClientClosed = 4298, kDeadlineExceeded = 9010, kStoreCodes = 420'000;
    if (code == YR_OK) return;
    if (code == YR_STREAM_CLOSED) code = kClientClosed;
    if (code == YR_TIMEOUT || code == kDeadlineExceeded) code = ERR_INNER_COMMUNICATION;
    if (code == YR_STREAM_NODE_LOST && EditionHas(edition::kStreamNodeLost))
        throw Exception(code, DATASYSTEM_, std::string(prefix) + yr_error());
    const bool mayExist = code == YR_UNAVAILABLE || code == YR_KEY_LOST;
    if (code == YR_INTERNAL || (code > kStoreCodes && !mayExist)) code = ERR_DATASYSTEM_FAILED;
    throw Exception(code, DATASYSTEM_, std::string(prefix) + yr_error());
}

void CheckTraceId(const std::string &traceId) {
    constexpr const char *kAllowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789~.-/_!@#%^&*()+=:;";
    if (traceId.find_first_not_of(kAllowed) != std::string::npos) {
        throw Exception(ERR_PARAM_INVALID, DATASYSTEM_,
                        "invalid traceId " + traceId + ": use letters, digits and ~.-/_!@#%^&*()+=:;");
    }
}

}  // namespace YR::internal
