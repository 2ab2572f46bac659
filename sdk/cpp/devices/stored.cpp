#include "devices/stored.h"

#include <cstring>
#include <optional>

namespace yr::devices {
namespace {

constexpr uint64_t kAlignment = 64;
constexpr uint64_t kRoundBytes = 64 << 20;  // the most node memory that a call holds, plus one value
constexpr uint64_t kWorthPinning = 1 << 20;
constexpr size_t kRoundKeys = 64;  // whose sizes are not known

uint64_t HeaderSize(uint64_t blobs) {
    return ((blobs + 2) * sizeof(uint64_t) + kAlignment - 1) / kAlignment * kAlignment;
}

uint64_t Sum(const std::vector<Range> &blobs) {
    uint64_t sum = 0;
    for (Range blob : blobs) {
        if ((sum += blob.size) >> 62) throw Error(YR_INVALID, "the blobs are larger than any memory");
    }
    return sum;
}

// The blobs of a value; none if yr_devices_store has not written it.
std::vector<Range> BlobsIn(yr_bytes value) {
    auto number = [&](uint64_t index) {
        uint64_t n;
        std::memcpy(&n, static_cast<const char *>(value.data) + index * sizeof n, sizeof n);
        return n;
    };
    if (value.size < kAlignment) return {};
    const uint64_t count = number(0);
    if (count > kMaxBlobs || HeaderSize(count) > value.size) return {};
    if (number(1) != HeaderSize(count) || number(count + 1) != value.size) return {};
    std::vector<Range> blobs;
    for (uint64_t i = 1; i <= count; i++) {
        if (number(i + 1) <= number(i)) return {};
        blobs.push_back({AddressOf(value.data) + number(i), number(i + 1) - number(i)});
    }
    return blobs;
}

std::vector<yr_bytes> Borrowed(const std::vector<std::string> &keys) {
    std::vector<yr_bytes> names;
    for (const std::string &key : keys) names.push_back({key.data(), key.size()});
    return names;
}

// The values of some keys of a call, where they lie.
class Values {
public:
    Values(yr_session *session, const std::vector<std::string> &keys, const std::vector<yr_bytes> &names, size_t first,
           size_t end, int64_t wait_ms, Outcomes &outcomes)
        : keys_(keys), first_(first), outcomes_(outcomes), views_(end - first) {
        std::vector<yr_code> codes(views_.size());
        yr_keys_get(session, &names[first], nullptr, views_.size(), wait_ms, views_.data(), codes.data());
        for (size_t i = first; i < end; i++) {
            const yr_code code = codes[i - first];
            if (code) outcomes.Set(i, code, code == YR_NO_KEY ? About(keys[i]) + "nobody has stored it" : yr_error());
        }
    }
    Values(const Values &) = delete;
    ~Values() {
        for (yr_view &view : views_) yr_view_release(&view);
    }

    Range Whole(size_t i) const { return {AddressOf(views_[i - first_].whole.data), views_[i - first_].whole.size}; }

    // None for a key that has failed.
    std::vector<Range> Blobs(size_t i, bool plain) {
        if (Whole(i).size == 0) return {};
        if (plain) return {Whole(i)};
        std::vector<Range> blobs = BlobsIn(views_[i - first_].whole);
        if (blobs.empty()) outcomes_.Set(i, YR_INVALID, About(keys_[i]) + "its value was not copied from a device");
        return blobs;
    }

private:
    const std::vector<std::string> &keys_;
    const size_t first_;
    Outcomes &outcomes_;
    std::vector<yr_view> views_;
};

// Why stored blobs cannot fill these; empty if they can.
std::string Mismatch(const std::vector<Range> &stored, const std::vector<Range> &blobs, uint64_t offset) {
    using std::to_string;
    if (stored.size() != blobs.size()) {
        return "it has " + to_string(stored.size()) + " blobs, and " + to_string(blobs.size()) +
               " were given to receive it";
    }
    for (size_t i = 0; i < blobs.size(); i++) {
        const uint64_t has = stored[i].size, size = blobs[i].size;
        if (offset ? offset > has || size > has - offset : size != has) {
            return "blob " + to_string(i) + " has " + to_string(has) + " bytes, and " + to_string(size) +
                   " from offset " + to_string(offset) + " were asked for";
        }
    }
    return {};
}

// Values that are filled and set together.
class Round {
public:
    Round(yr_session *session, int device) : session_(session), device_(device) {}
    Round(const Round &) = delete;
    ~Round() {
        pins_.clear();
        for (const yr_key_write &write : writes_) yr_draft_free(write.draft);
    }

    bool full() const { return bytes_ >= kRoundBytes; }

    yr_code Add(size_t index, yr_bytes key, const std::vector<Range> &blobs) {
        std::vector<uint64_t> header(HeaderSize(blobs.size()) / sizeof(uint64_t));
        const uint64_t size = HeaderSize(blobs.size()) + Sum(blobs);
        yr_draft *draft;
        void *target;
        if (yr_code code = yr_draft_new(session_, size, &draft)) return code;
        if (yr_code code = yr_draft_room(draft, size, &target)) return yr_draft_free(draft), code;
        writes_.push_back({key, {}, draft, nullptr, 0});
        indexes_.push_back(index);
        header[0] = blobs.size();
        header[1] = HeaderSize(blobs.size());
        for (size_t i = 0; i < blobs.size(); i++) {
            copies_.push_back({AddressOf(target) + header[i + 1], blobs[i].address, blobs[i].size});
            header[i + 2] = header[i + 1] + blobs[i].size;
        }
        std::memcpy(target, header.data(), header[1]);
        if (size >= kWorthPinning) pins_.push_back(TheDriver().PinHost(device_, {AddressOf(target), size}, false));
        bytes_ += size;
        return YR_OK;
    }

    void Set(const yr_key_options &options, int64_t timeout_ms, Outcomes &outcomes) {
        if (writes_.empty()) return;
        const yr_code copied = Guard([&] { TheDriver().Move(device_, Driver::kToHost, copies_); });
        pins_.clear();
        std::vector<yr_code> codes(writes_.size(), copied);
        if (!copied) yr_keys_set(session_, writes_.data(), writes_.size(), &options, timeout_ms, codes.data());
        for (size_t i = 0; i < codes.size(); i++) {
            if (codes[i]) outcomes.Set(indexes_[i], codes[i], yr_error());
        }
    }

private:
    yr_session *const session_;
    const int device_;
    std::vector<yr_key_write> writes_;
    std::vector<size_t> indexes_;
    Copies copies_;
    std::vector<Driver::Pin> pins_;
    uint64_t bytes_ = 0;
};

}  // namespace

void Store(yr_session *session, const Batch &batch, yr_key_options options, int64_t timeout_ms, Outcomes &outcomes) {
    const int mode = options.write_mode & ~YR_SECOND_HOLDER;
    if (mode != YR_MEMORY_ONLY && mode != YR_MEMORY_EVICT && mode != YR_CACHE && mode != YR_REPLICATED) {
        throw Error(YR_INVALID,
                    "device memory is not written to the second level; use NONE_L2_CACHE or NONE_L2_CACHE_EVICT");
    }
    options.only_new = true;
    const std::vector<yr_bytes> names = Borrowed(batch.keys);
    std::vector<uint64_t> sizes(names.size());
    if (yr_code code = yr_keys_sizes(session, names.data(), names.size(), timeout_ms, sizes.data());
        code && code != YR_KEY_LOST) {  // the write decides about a key that may be lost
        throw Error(code, yr_error());
    }
    std::optional<Error> store_full;  // waiting for it once is enough
    for (size_t i = 0; i < names.size();) {
        Round round(session, batch.device);
        for (; i < names.size() && !round.full(); i++) {
            if (sizes[i] > 0) {
                outcomes.Set(i, YR_KEY_EXISTS, About(batch.keys[i]) + "it exists");
                continue;
            }
            if (yr_code code = store_full ? YR_OK : round.Add(i, names[i], batch.blobs[i]))
                store_full.emplace(code, yr_error());
            if (store_full) outcomes.Set(i, store_full->code, store_full->what());
        }
        round.Set(options, timeout_ms, outcomes);
    }
}

void Load(yr_session *session, const Batch &batch, bool plain, int64_t wait_ms, Outcomes &outcomes) {
    const std::vector<yr_bytes> names = Borrowed(batch.keys);
    const Time deadline = After(wait_ms);
    for (size_t first = 0, end = 0; first < names.size(); first = end) {
        for (uint64_t bytes = 0; end < names.size() && bytes < kRoundBytes;) bytes += Sum(batch.blobs[end++]);
        const int64_t left = std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now()).count();
        Values values(session, batch.keys, names, first, end, wait_ms < 0 ? wait_ms : std::max<int64_t>(left, 0),
                      outcomes);
        Copies copies;
        std::vector<Driver::Pin> pins;
        for (size_t i = first; i < end; i++) {
            const std::vector<Range> stored = values.Blobs(i, plain), &blobs = batch.blobs[i];
            if (stored.empty()) continue;
            if (std::string why = Mismatch(stored, blobs, batch.offsets[i]); !why.empty()) {
                outcomes.Set(i, YR_INVALID, About(batch.keys[i]) + why);
                continue;
            }
            for (size_t b = 0; b < blobs.size(); b++) {
                copies.push_back({blobs[b].address, stored[b].address + batch.offsets[i], blobs[b].size});
            }
            if (Sum(blobs) >= kWorthPinning) pins.push_back(TheDriver().PinHost(batch.device, values.Whole(i), true));
        }
        TheDriver().Move(batch.device, Driver::kToDevice, copies);
    }
}

std::vector<std::vector<uint64_t>> StoredSizes(yr_session *session, const std::vector<std::string> &keys,
                                               Outcomes &outcomes) {
    const std::vector<yr_bytes> names = Borrowed(keys);
    std::vector<std::vector<uint64_t>> sizes(keys.size());
    for (size_t first = 0; first < keys.size(); first += kRoundKeys) {
        const size_t end = std::min(first + kRoundKeys, keys.size());
        Values values(session, keys, names, first, end, 0, outcomes);
        for (size_t i = first; i < end; i++) {
            for (Range blob : values.Blobs(i, false)) sizes[i].push_back(blob.size);
        }
    }
    return sizes;
}

}  // namespace yr::devices
