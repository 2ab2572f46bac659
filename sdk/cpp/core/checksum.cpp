#include "core/checksum.h"

#include <sys/socket.h>

#ifdef __x86_64__
#include <wmmintrin.h>
#endif

namespace yr::core {
namespace {

// Table k has the CRC of each byte that k zero bytes follow.
constexpr auto kCrcTables = [] {
    std::array<std::array<uint32_t, 256>, 8> tables{};
    for (uint32_t byte = 0; byte < 256; byte++) {
        uint32_t crc = byte;
        for (auto &table : tables) {
            for (int bit = 0; bit < 8; bit++) crc = crc >> 1 ^ (crc & 1 ? 0xedb88320 : 0);
            table[byte] = crc;
        }
    }
    return tables;
}();

uint32_t CrcByTables(Bytes bytes, uint32_t crc) {
    for (uint64_t word; bytes.size() >= sizeof word; bytes.remove_prefix(sizeof word)) {
        std::memcpy(&word, bytes.data(), sizeof word);
        word ^= std::exchange(crc, 0);
        for (int k = 0; k < 8; k++) crc ^= kCrcTables[7 - k][word >> 8 * k & 255];
    }
    for (uint8_t byte : bytes) crc = kCrcTables[0][(crc ^ byte) & 255] ^ crc >> 8;
    return crc;
}

#ifdef __x86_64__
constexpr size_t kFoldSize = 64;

// Reduces at least kFoldSize bytes to kFoldSize bytes with the same CRC, by carry-less multiplication.
// hot: all bytes of device objects between nodes.
__attribute__((target("pclmul"))) uint32_t CrcByFolding(Bytes bytes, uint32_t crc) {
    const __m128i shifts = _mm_set_epi64x(0x1c6e41596, 0x154442bd4);  // x^480 and x^544 modulo the polynomial
    __m128i lanes[4];
    std::memcpy(lanes, bytes.data(), kFoldSize);
    lanes[0] ^= _mm_cvtsi32_si128(crc);
    for (bytes.remove_prefix(kFoldSize); bytes.size() >= kFoldSize; bytes.remove_prefix(kFoldSize)) {
#pragma GCC unroll 4  // keeps the lanes in registers
        for (int i = 0; i < 4; i++) {
            const __m128i next = _mm_loadu_si128(reinterpret_cast<const __m128i *>(bytes.data()) + i);
            lanes[i] = _mm_clmulepi64_si128(lanes[i], shifts, 0) ^ _mm_clmulepi64_si128(lanes[i], shifts, 0x11) ^ next;
        }
    }
    return CrcByTables(bytes, CrcByTables({reinterpret_cast<const char *>(lanes), kFoldSize}, 0));
}
#endif

// The members for sending and those for receiving are separate, so two threads need no lock.
class CheckedConnection final : public Connection {
public:
    explicit CheckedConnection(std::unique_ptr<Connection> socket) : socket_(std::move(socket)) { fd_ = socket_->fd(); }

    ssize_t Send(Bytes bytes) override {
        if (!Flush()) return kBroken;
        if (bytes.empty() || !unsent_.empty()) return 0;
        bytes = bytes.substr(0, kMaxBlock);
        sent_sum_ = Checksum(bytes, sent_sum_);
        block_.Clear();
        unsent_ = block_.U32(bytes.size()).U32(~bytes.size()).U32(sent_sum_).Append(bytes).bytes();
        return Flush() ? static_cast<ssize_t>(bytes.size()) : kBroken;
    }

    ssize_t Receive(char *to, size_t size) override {
        while (verified_.empty()) {
            if (VerifyBlock()) continue;
            if (damaged_) {
                shutdown(fd_, SHUT_RDWR);
                return kBroken;
            }
            std::memmove(input_, pending_.data(), pending_.size());
            const ssize_t n = socket_->Receive(input_ + pending_.size(), sizeof input_ - pending_.size());
            pending_ = {input_, pending_.size() + std::max<ssize_t>(n, 0)};
            if (n <= 0) return n;
        }
        const size_t n = verified_.copy(to, size);
        verified_.remove_prefix(n);
        if (verified_.empty()) VerifyBlock();  // for Buffered
        return n;
    }

    bool HasPendingOutput() override { return !unsent_.empty(); }
    bool Buffered() override { return !verified_.empty() || damaged_; }

private:
    static constexpr size_t kBlockHeader = 12, kMaxBlock = 256 << 10;

    // False if the socket is broken.
    bool Flush() {
        const ssize_t n = unsent_.empty() ? 0 : socket_->Send(unsent_);
        if (n > 0) unsent_.remove_prefix(n);
        return n != kBroken;
    }

    // Moves the first pending block to verified_. False if that block is incomplete or damaged.
    bool VerifyBlock() {
        if (damaged_ || pending_.size() < kBlockHeader) return false;
        Reader in(pending_);
        const uint32_t length = in.U32(), complement = in.U32(), expected = in.U32();
        damaged_ = length != ~complement || length > kMaxBlock;
        if (damaged_ || pending_.size() < kBlockHeader + length) return false;
        const Bytes payload = in.Take(length);
        received_sum_ = Checksum(payload, received_sum_);
        damaged_ = received_sum_ != expected;
        if (damaged_) return false;
        verified_ = payload;
        pending_.remove_prefix(kBlockHeader + length);
        return true;
    }

    const std::unique_ptr<Connection> socket_;

    Writer block_;
    Bytes unsent_;  // the end of block_
    uint32_t sent_sum_ = 0;

    char input_[kBlockHeader + kMaxBlock];
    Bytes verified_;            // in input_; not yet returned
    Bytes pending_{input_, 0};  // in input_; not yet verified, and begins with a header
    uint32_t received_sum_ = 0;
    bool damaged_ = false;
};

}  // namespace

uint32_t Checksum(Bytes bytes, uint32_t before) {
#ifdef __x86_64__
    if (bytes.size() >= 2 * kFoldSize && __builtin_cpu_supports("pclmul")) return ~CrcByFolding(bytes, ~before);
#endif
    return ~CrcByTables(bytes, ~before);
}

std::unique_ptr<Connection> WithChecksums(std::unique_ptr<Connection> socket) {
    return std::make_unique<CheckedConnection>(std::move(socket));
}

}  // namespace yr::core
