// Saved state: hidden keys that are written through to the records, laid out as in
// sdk/python/yr/_core/services/durable.py.
//
// A state has a head, which is replaced in one write. A larger state is stored in pieces, nested in one of two holders.
// A new state takes the other holder, so the old state stays complete until the head changes.
#include "yr/core/state.h"

#include <optional>

#include "core/blob.h"
#include "core/checksum.h"
#include "core/keys.h"
#include "core/timeout.h"

namespace yr::core {
namespace {

constexpr size_t kPiece = 256 << 10;      // the largest record
constexpr size_t kSmallState = 64 << 20;  // up to here a state has such pieces, which nodes of every version keep
constexpr size_t kLargePiece = 8 << 20;
constexpr size_t kBytesAtOnce = 4 << 20;
constexpr size_t kSlowestRate = 10'000'000;  // bytes a second
constexpr size_t kHeadSize = 20;
constexpr uint8_t kHeadVersion = 1;
constexpr uint8_t kInHead = 255;               // instead of a holder
constexpr uint32_t kTtlSeconds = 30 * 86400;   // the node renews it while the instance lives
constexpr uint32_t kUnfinishedSeconds = 3600;  // of pieces whose writer ended before it wrote the head
constexpr int kReadAttempts = 5;               // of a state that is replaced meanwhile

size_t PieceSize(size_t state) { return state <= kSmallState ? kPiece : kLargePiece; }

struct Head {
    uint8_t holder;
    uint16_t pieces;
    uint32_t checksum;
    uint64_t size;
    std::string rest;  // the state itself, or the token in the names of its pieces
};

class SavedState {
public:
    SavedState(yr_session *session, Bytes instance, int64_t timeout_ms)
        : keys_(session, kFlagHidden), name_("state/" + std::string(instance)), deadline_(After(timeout_ms)) {
        if (instance.empty()) throw Error(YR_MISUSE, "only an instance has a state");
    }

    void Save(Bytes state) {
        if (state.size() > YR_MAX_STATE) {
            throw Error(YR_INVALID, "the state has " + std::to_string(state.size()) + " bytes, the most is " +
                                        std::to_string(YR_MAX_STATE) + "; keep large data in keys or files");
        }
        AllowFor(state.size());
        std::optional<Head> old = ReadHead();
        Head head{kInHead, 0, Checksum(state), state.size(), {}};
        if (kHeadSize + state.size() <= kPiece) {
            head.rest = state;
        } else {
            head.holder = old && old->holder == 0;
            head.pieces = (state.size() - 1) / PieceSize(state.size()) + 1;
            head.rest = Hex(RandomBytes(6));
            WritePieces(head, state);
        }
        Writer out;
        out.U8(kHeadVersion).U8(head.holder).U16(head.pieces).U32(head.checksum).U64(head.size).U32(0);
        Set({Write(name_, out.Append(head.rest).bytes())}, kTtlSeconds);
        if (old && old->holder != kInHead) Delete(Holder(*old));
    }

    yr_view Load() {
        for (int attempt = 0; attempt < kReadAttempts; attempt++) {
            std::optional<Head> head = ReadHead();
            if (!head) return {};
            std::string state = head->holder == kInHead ? head->rest : "";
            AllowFor(head->size);
            for (const std::string &piece : Pieces(*head)) AppendValue(piece, state);
            if (state.size() == head->size && Checksum(state) == head->checksum) return CopiedView(state);
        }
        throw Error(YR_STORE_ERROR, "parts of the saved " + name_ + " are missing");
    }

private:
    static yr_key_write Write(Bytes key, Bytes value) { return {Borrow(key), Borrow(value), nullptr, nullptr, 0}; }

    static void Must(yr_code code) {
        if (code) throw Error(code, yr_error());
    }

    void AllowFor(size_t bytes) {
        if (deadline_ != kNever) deadline_ += std::chrono::seconds(bytes / kSlowestRate);
    }

    std::string Holder(const Head &head) const { return name_ + "/" + std::to_string(head.holder); }

    std::vector<std::string> Pieces(const Head &head) const {
        std::vector<std::string> names;
        for (int i = 0; i < head.pieces; i++) names.push_back(Holder(head) + "/" + head.rest + "/" + std::to_string(i));
        return names;
    }

    void WritePieces(const Head &head, Bytes state) {
        std::string holder = Holder(head);
        std::vector<std::string> pieces = Pieces(head);
        std::vector<yr_bytes> nested;
        for (const std::string &piece : pieces) nested.push_back(Borrow(piece));
        Delete(holder);  // also deletes the pieces of an interrupted writer
        Set({{Borrow(holder), Borrow(head.rest), nullptr, nested.data(), nested.size()}},
            kUnfinishedSeconds + state.size() / kSlowestRate);
        size_t size = PieceSize(state.size());
        std::vector<yr_key_write> batch;
        for (size_t i = 0; i < pieces.size(); i++) {
            batch.push_back(Write(pieces[i], state.substr(i * size, size)));
            if (batch.size() * size >= kBytesAtOnce || i + 1 == pieces.size()) Set(std::exchange(batch, {}), 0);
        }
        Set({Write(holder, head.rest)}, kTtlSeconds);
    }

    std::optional<Head> ReadHead() {
        std::string bytes;
        if (!AppendValue(name_, bytes)) return std::nullopt;
        Reader in(bytes);
        if (in.U8() != kHeadVersion) throw Error(YR_MALFORMED, name_ + " was saved by a newer version of yr");
        Head head{in.U8(), in.U16(), in.U32(), in.U64(), {}};
        in.Take(in.U32());  // a note, which only checkpoints have
        head.rest = in.rest();
        return head;
    }

    // False if there is no such key.
    bool AppendValue(Bytes name, std::string &to) {
        constexpr yr_code kDeadlineExceeded = 9010;
        yr_bytes key = Borrow(name);
        yr_view view{};
        Defer release([&] { yr_view_release(&view); });
        yr_code code;
        do {
            code = keys_.Get(&key, nullptr, 1, 0, &view, nullptr);
        } while ((code == YR_TIMEOUT || code == kDeadlineExceeded) && MsUntil(deadline_) != 0);
        if (code == YR_NO_KEY) return false;
        Must(code);
        to.append(Of(view.whole));
        return true;
    }

    void Set(const std::vector<yr_key_write> &writes, uint32_t ttl_s) {
        yr_key_options options{};
        options.ttl_s = ttl_s;
        options.write_mode = YR_WRITE_THROUGH;
        Must(keys_.Set(writes.data(), writes.size(), options, Left(), nullptr));
    }

    void Delete(Bytes name) {
        yr_bytes key = Borrow(name);
        Must(keys_.Names(KeyVerb::kDelete, 0, &key, 1, Left(), nullptr));
    }

    int64_t Left() const {
        int64_t left = MsUntil(deadline_);
        if (left == 0) throw Error(YR_TIMEOUT, "the cluster did not take " + name_ + " in time; see `yr status`");
        return left;
    }

    Keys keys_;
    std::string name_;
    Time deadline_;
};

}  // namespace
}  // namespace yr::core

using namespace yr::core;

yr_code yr_state_save(yr_session *session, const char *instance, const void *data, size_t size, int64_t timeout_ms) {
    return Guard([&] { SavedState(session, Of(instance), timeout_ms).Save(Of(yr_bytes{data, size})); });
}

yr_code yr_state_load(yr_session *session, const char *instance, int64_t timeout_ms, yr_view *state) {
    return Guard([&] { *state = SavedState(session, Of(instance), timeout_ms).Load(); });
}
