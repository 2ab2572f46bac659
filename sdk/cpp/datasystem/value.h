// The implementation of a Buffer, and the reading and writing that KVClient and ObjectClient share.
#pragma once

#include <functional>
#include <optional>
#include <thread>
#include <unordered_set>

#include "core/steady.h"
#include "datasystem/client.h"
#include "datasystem/object/buffer.h"
#include "datasystem/utils/optional.h"

namespace datasystem::detail {

using Nested = std::unordered_set<std::string>;

class Value {
public:
    // A value that was read. It takes ownership of the view.
    Value(LinkPtr link, std::string key, yr_view &view);
    // A value to be filled.
    Value(LinkPtr link, std::string key, const yr_key_options &options, yr_draft *draft, size_t size);
    Value(const Value &) = delete;
    ~Value();

    static Status Create(const LinkPtr &link, const std::string &key, uint64_t size, const yr_key_options &options,
                         std::shared_ptr<Value> &value);
    // Publishes adjacent values that have the same options in one batch.
    static Status PublishAll(const std::vector<Value *> &values);
    // MemoryCopy for a caller that copies the bytes itself.
    static Status Fill(Buffer &buffer, uint64_t length, const std::function<void(void *target)> &copy);

    size_t size() const { return size_; }
    const void *Readable();
    void *Writable();
    Status Copy(const void *data, uint64_t length);
    Status Publish(const Nested &nested, bool seal);
    Status Invalidate();
    Status Latch(bool write, uint64_t seconds);
    Status Unlatch(bool write);

private:
    struct Holder {
        std::thread::id thread;
        bool write;
        uint64_t owner;  // as the node knows it; 0: the latch is this value's alone
    };

    // These two are called locked.
    Status MakeDraft();
    Status PrepareToPublish();
    Status Outcome(yr_code code) const;

    const LinkPtr link_;
    const std::string key_;
    const size_t size_;
    yr_view view_{};

    std::mutex mutex_;  // guards all below
    yr_draft *draft_ = nullptr;
    std::optional<yr_key_options> options_;  // for a value that was read, fetched when it is republished
    bool published_, sealed_ = false;
    std::vector<Holder> holders_;
    yr::core::SteadyCondition unlatched_;
};

// The values of one Get.
class Found {
public:
    Found() = default;
    Found(const Found &) = delete;
    ~Found();

    // OK if any key exists. There is a view for each key unless the arguments are wrong.
    Status Get(Client &client, const std::string &key, int32_t waitMs);
    Status Get(Client &client, const Keys &keys, int32_t waitMs, const yr_range *ranges = nullptr);

    const std::vector<yr_view> &views() const { return views_; }
    // The keys of Get must still be there.
    std::shared_ptr<Value> Take(size_t i) { return std::make_shared<Value>(link_, keys_[i], views_[i]); }

    void CopyTo(size_t i, std::string &to) const {
        to = std::string_view(static_cast<const char *>(views_[i].data), views_[i].size);
    }

    template <typename Buffer>
    void CopyTo(size_t i, Optional<Buffer> &to) {
        to = views_[i].data ? Optional<Buffer>(Take(i)) : Optional<Buffer>();
    }

    // Get, and CopyTo for each key.
    template <typename T>
    Status Into(Client &client, const Keys &keys, int32_t waitMs, std::vector<T> &to,
                const yr_range *ranges = nullptr) {
        Status status = Get(client, keys, waitMs, ranges);
        to.resize(views_.size());
        for (size_t i = 0; i < to.size(); i++) CopyTo(i, to[i]);
        return status;
    }

    template <typename T>
    Status Into(Client &client, const std::string &key, int32_t waitMs, T &to) {
        Status status = Get(client, key, waitMs);
        if (status.IsOk()) CopyTo(0, to);
        return status;
    }

private:
    Status Fetch(Client &client, const yr_bytes *names, const yr_range *ranges, size_t count, int32_t waitMs);

    LinkPtr link_;
    const std::string *keys_ = nullptr;
    std::vector<yr_view> views_;
};

// Sets one key. An existing key is not an error.
Status Write(const Link &link, yr_key_write write, const yr_key_options &options, const Nested &nested = {});

}  // namespace datasystem::detail
