#include "datasystem/object/buffer.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "datasystem/value.h"

namespace datasystem {
namespace detail {
namespace {

constexpr size_t kSharedLatchFrom = 500 << 10;

Status Sealed() { return {K_OC_ALREADY_SEALED, "the object is sealed: it can be read and deleted, not written"}; }

auto Fields(const yr_key_options &o) { return std::tie(o.ttl_s, o.write_mode, o.pram, o.disk, o.only_new); }

}  // namespace

Value::Value(LinkPtr link, std::string key, yr_view &view)
    : link_(std::move(link)),
      key_(std::move(key)),
      size_(view.size),
      view_(std::exchange(view, {})),
      published_(true) {}

Value::Value(LinkPtr link, std::string key, const yr_key_options &options, yr_draft *draft, size_t size)
    : link_(std::move(link)), key_(std::move(key)), size_(size), draft_(draft), options_(options), published_(false) {}

Value::~Value() {
    for (const Holder &holder : holders_) {
        if (holder.owner) yr_key_unlatch(link_->session, Borrow(key_), holder.owner, holder.write, link_->timeoutMs);
    }
    yr_draft_free(draft_);
    yr_view_release(&view_);
}

Status Value::Create(const LinkPtr &link, const std::string &key, uint64_t size, const yr_key_options &options,
                     std::shared_ptr<Value> &value) {
    DS_TRY(CheckKey(key));
    DS_TRY(CheckValue("", size));
    yr_draft *draft;
    DS_TRY(StatusOf(yr_draft_new(link->session, size, &draft)));
    value = std::make_shared<Value>(link, key, options, draft, size);
    return Status::OK();
}

const void *Value::Readable() {
    std::lock_guard lock(mutex_);
    void *data = nullptr;
    if (!draft_) return view_.data;
    yr_draft_data(draft_, &data);
    return data;
}

void *Value::Writable() {
    std::lock_guard lock(mutex_);
    void *data = nullptr;
    if (MakeDraft().IsOk()) yr_draft_data(draft_, &data);
    return data;
}

Status Value::Copy(const void *data, uint64_t length) {
    DS_TRY(CheckValue(data, length));
    std::lock_guard lock(mutex_);
    DS_TRY(MakeDraft());
    return Outcome(yr_draft_write(draft_, 0, {data, length}));
}

Status Value::Fill(Buffer &buffer, uint64_t length, const std::function<void(void *target)> &copy) {
    Value &value = *buffer.value_;
    std::lock_guard lock(value.mutex_);
    DS_TRY(value.MakeDraft());
    void *target;
    DS_TRY(value.Outcome(yr_draft_room(value.draft_, length, &target)));
    copy(target);
    return Status::OK();
}

Status Value::Publish(const Nested &nested, bool seal) {
    std::lock_guard lock(mutex_);
    DS_TRY(PrepareToPublish());
    yr_key_options options = *options_;
    options.seal = seal;
    DS_TRY(Write(*link_, {Borrow(key_), view_.whole, draft_, nullptr, 0}, options, nested));
    published_ = true;
    sealed_ = seal;
    return Status::OK();
}

Status Value::PublishAll(const std::vector<Value *> &values) {
    for (Value *value : values) {
        std::lock_guard lock(value->mutex_);
        DS_TRY(value->PrepareToPublish());
    }
    for (size_t first = 0, end = 0; first < values.size(); first = end) {
        const Link &link = *values[first]->link_;
        const yr_key_options &options = *values[first]->options_;
        std::vector<yr_key_write> writes;
        for (; end < values.size(); end++) {
            Value &value = *values[end];
            if (value.link_.get() != &link || Fields(*value.options_) != Fields(options)) break;
            std::lock_guard lock(value.mutex_);
            value.published_ = true;
            writes.push_back({Borrow(value.key_), value.view_.whole, value.draft_, nullptr, 0});
        }
        std::vector<yr_code> codes(writes.size());
        yr_keys_set(link.session, writes.data(), writes.size(), &options, link.timeoutMs, codes.data());
        for (yr_code code : codes) {
            if (code != YR_KEY_EXISTS) DS_TRY(StatusOf(code));
        }
    }
    return Status::OK();
}

Status Value::Invalidate() { return Outcome(yr_key_invalidate(link_->session, Borrow(key_), link_->timeoutMs)); }

Status Value::Latch(bool write, uint64_t seconds) {
    if (seconds < 1 || seconds > INT32_MAX) return {K_INVALID, "the timeout of a latch is 1 to 2147483647 seconds"};
    std::unique_lock lock(mutex_);
    if (write && sealed_) return Sealed();
    auto conflicts = [&](const Holder &holder) { return !holder.owner && (write || holder.write); };
    auto free = [&] { return std::none_of(holders_.begin(), holders_.end(), conflicts); };
    if (!unlatched_.wait_for(lock, std::chrono::seconds(seconds), free)) {
        return {K_RUNTIME_ERROR, "latch " + key_ + ": somebody else has it, and did not give it back in time"};
    }
    uint64_t owner = 0;
    if (published_ && size_ >= kSharedLatchFrom) {
        static std::atomic<uint64_t> owners{0};
        owner = ++owners;
        lock.unlock();
        DS_TRY(Outcome(yr_key_latch(link_->session, Borrow(key_), owner, write, seconds * 1000)));
        lock.lock();
    }
    holders_.push_back({std::this_thread::get_id(), write, owner});
    return Status::OK();
}

Status Value::Unlatch(bool write) {
    std::lock_guard lock(mutex_);
    auto mine = std::find_if(holders_.begin(), holders_.end(), [&](const Holder &holder) {
        return holder.thread == std::this_thread::get_id() && holder.write == write;
    });
    if (mine == holders_.end()) return Status::OK();
    uint64_t owner = mine->owner;
    holders_.erase(mine);
    unlatched_.notify_all();
    return owner ? Outcome(yr_key_unlatch(link_->session, Borrow(key_), owner, write, link_->timeoutMs)) : Status();
}

Status Value::MakeDraft() {
    if (draft_) return Status::OK();
    DS_TRY(Outcome(yr_draft_new(link_->session, size_, &draft_)));
    return Outcome(yr_draft_write(draft_, 0, view_.whole));
}

Status Value::PrepareToPublish() {
    if (sealed_) return Sealed();
    if (options_) return Outcome(yr_check(link_->session));
    yr_key_facts facts{};
    facts.options.pram = true;
    yr_code code = yr_key_stat(link_->session, Borrow(key_), link_->timeoutMs, &facts);
    if (code != YR_NO_KEY) DS_TRY(Outcome(code));
    facts.options.seal = false;
    options_ = facts.options;
    return Status::OK();
}

Status Value::Outcome(yr_code code) const {
    bool ended = code == YR_CLOSED || (code == YR_LOST && yr_check(link_->session) != YR_OK);
    return ended ? Status(K_BUFFER_DEPRECATED, yr_error()) : StatusOf(code);
}

Found::~Found() {
    for (yr_view &view : views_) yr_view_release(&view);
}

Status Found::Get(Client &client, const std::string &key, int32_t waitMs) {
    DS_TRY(CheckKey(key));
    keys_ = &key;
    yr_bytes name = Borrow(key);
    return Fetch(client, &name, nullptr, 1, waitMs);
}

Status Found::Get(Client &client, const Keys &keys, int32_t waitMs, const yr_range *ranges) {
    std::vector<yr_bytes> names;
    DS_TRY(Names(keys, names));
    keys_ = keys.data();
    return Fetch(client, names.data(), ranges, names.size(), waitMs);
}

Status Found::Fetch(Client &client, const yr_bytes *names, const yr_range *ranges, size_t count, int32_t waitMs) {
    if (waitMs < 0) return {K_INVALID, "a timeout is at least 0 ms, not " + std::to_string(waitMs)};
    DS_TRY(client.Connect(link_));
    views_.resize(count);
    yr_code code =
        yr_keys_get(link_->session, names, ranges, count, std::min(waitMs, link_->timeoutMs), views_.data(), nullptr);
    constexpr yr_code kDeadlineExceeded = 9010, kDiskFailed = 4203;
    const bool undecided = code == YR_UNAVAILABLE || code == YR_KEY_LOST || code == YR_LOST ||
                           code == kDeadlineExceeded || code == kDiskFailed || code == YR_NO_MEMORY;
    if (undecided) return Failure(code);  // an empty result would say that the key does not exist
    if (std::any_of(views_.begin(), views_.end(), [](const yr_view &view) { return view.data; })) return Status::OK();
    if (code == YR_NO_KEY) return {K_NOT_FOUND, std::string("Cannot get objects from worker: ") + yr_error()};
    return StatusOf(code);
}

Status Write(const Link &link, yr_key_write write, const yr_key_options &options, const Nested &nested) {
    std::vector<yr_bytes> names;
    for (const std::string &key : nested) {
        DS_TRY(CheckKey(key));
        names.push_back(Borrow(key));
    }
    write.nested = names.data();
    write.nnested = names.size();
    yr_code code = yr_keys_set(link.session, &write, 1, &options, link.timeoutMs, nullptr);
    return code == YR_KEY_EXISTS ? Status() : StatusOf(code);
}

}  // namespace detail

namespace {

Status NoValue() { return {K_INVALID, "the buffer is empty: it was moved from, or its key exists already"}; }

}  // namespace

int64_t Buffer::GetSize() const { return value_ ? value_->size() : 0; }

const void *Buffer::ImmutableData() { return value_ ? value_->Readable() : nullptr; }

void *Buffer::MutableData() { return value_ ? value_->Writable() : nullptr; }

Status Buffer::MemoryCopy(const void *data, uint64_t length) { return value_ ? value_->Copy(data, length) : NoValue(); }

Status Buffer::Publish(const detail::Nested &nested) { return value_ ? value_->Publish(nested, false) : NoValue(); }

Status Buffer::Seal(const detail::Nested &nested) { return value_ ? value_->Publish(nested, true) : NoValue(); }

Status Buffer::InvalidateBuffer() { return value_ ? value_->Invalidate() : NoValue(); }

Status Buffer::WLatch(uint64_t timeoutSec) { return value_ ? value_->Latch(true, timeoutSec) : NoValue(); }

Status Buffer::RLatch(uint64_t timeoutSec) { return value_ ? value_->Latch(false, timeoutSec) : NoValue(); }

Status Buffer::UnWLatch() { return value_ ? value_->Unlatch(true) : NoValue(); }

Status Buffer::UnRLatch() { return value_ ? value_->Unlatch(false) : NoValue(); }

Status Buffer::CopyDataWithRLatch(const std::function<Status()> &copy) {
    DS_TRY(RLatch());
    std::unique_ptr<Buffer, void (*)(Buffer *)> latched(this, [](Buffer *buffer) { buffer->UnRLatch(); });
    return copy();
}

}  // namespace datasystem
