#include "core/resumable.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#include <deque>

#include "core/checksum.h"
#include "core/http.h"
#include "core/json.h"
#include "core/tls.h"

namespace yr::core {
namespace {

constexpr size_t kNonceSize = 32, kConnectionIdSize = 16, kRecordHead = 12;
constexpr size_t kRecord = 256 << 10;  // also the number of bytes between acknowledgments
constexpr uint32_t kCloseRecord = UINT32_MAX;
// With failover, a connection breaks when its bytes are unacknowledged for so long. TCP's default is 15 minutes.
constexpr unsigned kSilenceMs = 3000;

// The proof covers the certificate, so even TLS without a CA excludes a man in the middle.
std::string Proof(const std::string &token, std::string side, const std::string &nonces, Connection &connection) {
    std::string key = HmacSha256(HmacSha256(std::string(32, '\0'), token), "yr driver proof 1\x01");  // HKDF
    return Hex(HmacSha256(key, side + '\0' + nonces + Sha256(connection.Certificate())));
}

std::string NonceOf(Bytes challenge) {
    Cut(challenge, '"');
    std::string hex(Cut(challenge, '"')), nonce;
    for (size_t i = 0; i < hex.size(); i += 2)
        nonce += static_cast<char>(std::strtol(hex.substr(i, 2).c_str(), nullptr, 16));
    return nonce;
}

class ResumableConnection final : public Connection {
public:
    ResumableConnection(const Address &address, const Config &config) : address_(address), config_(config) {}

    bool Reconnect() override {
        auto transport = DialRemote(address_, config_, "yr-line");
        if (config_.failover)
            setsockopt(transport->fd(), IPPROTO_TCP, TCP_USER_TIMEOUT, &kSilenceMs, sizeof kSilenceMs);
        const Time deadline = After(config_.connect_timeout_ms);
        transport->SendAll(Writer().Append("YRL1").Append(id_).U64(taken_).bytes(), deadline);
        std::string response = transport->ReceiveAll(kConnectionIdSize + sizeof(uint64_t), deadline);
        Reader in(response);
        Bytes id = in.Take(kConnectionIdSize);
        if (id.find_first_not_of('\0') == id.npos) return false;

        Lock lock(mutex_);
        id_ = id;
        fd_ = transport->fd();
        transport_ = std::move(transport);
        head_size_ = left_ = sent_ = 0;
        records_.Clear();
        Confirm(in.U64());
        for (const std::string &bytes : unacked_) Queue(bytes);
        return true;
    }

    ssize_t Send(Bytes bytes) override {
        Lock lock(mutex_);
        if (!Push()) return kBroken;
        if (!records_.empty() || (bytes.empty() && taken_ - acked_ < kRecord)) return 0;
        bytes = bytes.substr(0, kRecord);
        if (!bytes.empty()) unacked_.emplace_back(bytes);
        Queue(bytes);
        Push();  // the bytes are now in the stream; the next call reports a failure
        return bytes.size();
    }

    ssize_t Receive(char *to, size_t size) override {
        Lock lock(mutex_);
        while (left_ == 0) {
            ssize_t n = transport_->Receive(head_ + head_size_, kRecordHead - head_size_);
            if (n <= 0) return n;
            if ((head_size_ += n) < kRecordHead) continue;
            Reader in({head_, std::exchange(head_size_, 0)});
            if ((left_ = in.U32()) == kCloseRecord) return kBroken;
            Confirm(in.U64());
        }
        ssize_t n = transport_->Receive(to, std::min(size, left_));
        if (n > 0) {
            left_ -= n;
            taken_ += n;
        }
        return n;
    }

    bool HasPendingOutput() override {
        Lock lock(mutex_);
        return !records_.empty() || taken_ - acked_ >= kRecord || transport_->HasPendingOutput();
    }

    bool Buffered() override {
        Lock lock(mutex_);
        return transport_->Buffered();
    }

    void SendClose() override {
        Lock lock(mutex_);
        records_.U32(kCloseRecord).U64(taken_);
        Push();
    }

private:
    void Queue(Bytes bytes) { records_.U32(bytes.size()).U64(acked_ = taken_).Append(bytes); }

    // Writes as much as the transport accepts; false if the transport is broken.
    bool Push() {
        while (sent_ < records_.size() || transport_->HasPendingOutput()) {
            ssize_t n = transport_->Send(records_.bytes().substr(sent_));
            if (n <= 0) return n == 0;
            if ((sent_ += n) < records_.size()) continue;
            records_.Clear();
            sent_ = 0;
        }
        return true;
    }

    // Discards the bytes that the node has acknowledged.
    void Confirm(uint64_t has) {
        while (confirmed_ < has && !unacked_.empty()) {
            size_t n = std::min(unacked_.front().size(), has - confirmed_);
            confirmed_ += n;
            if (unacked_.front().erase(0, n).empty()) unacked_.pop_front();
        }
    }

    const Address &address_;
    const Config &config_;
    std::mutex mutex_;
    std::unique_ptr<Connection> transport_;
    std::string id_ = std::string(kConnectionIdSize, '\0');

    std::deque<std::string> unacked_;  // our stream from confirmed_ on
    uint64_t confirmed_ = 0;
    Writer records_;  // for the current transport, which has accepted sent_ bytes
    size_t sent_ = 0;

    uint64_t taken_ = 0, acked_ = 0;  // bytes received, and bytes acknowledged
    char head_[kRecordHead];
    size_t head_size_ = 0, left_ = 0;
};

}  // namespace

std::unique_ptr<Connection> DialRemote(const Address &address, const Config &config, Bytes protocol) {
    const Time deadline = After(config.connect_timeout_ms);
    const std::string host = address.Text(), &token = config.token;
    auto connection = DialTcp(address, deadline);
    if (config.tls.enabled) {
        bool verify = token.empty() || !config.tls.authorities.empty();
        connection = Secure(std::move(connection), address, config.tls, verify, deadline);
    }
    std::string nonces = RandomBytes(kNonceSize);
    HttpRequest request{"GET", "/yr/v1/session"};
    request.upgrade = true;
    request.headers =
        "Connection: Upgrade\r\nUpgrade: " + std::string(protocol) + "\r\nYr-Nonce: " + Hex(nonces) + "\r\n";
    if (!config.tls.enabled) request.headers += "Yr-Checksum: crc32\r\n";
    HttpResponse response = Exchange(*connection, host, request, deadline);
    if (response.status == 401 && !token.empty()) {
        nonces += NonceOf(response.headers["www-authenticate"]);
        request.headers += "Authorization: Yr-Proof " + Proof(token, "yr driver", nonces, *connection) + "\r\n";
        response = Exchange(*connection, host, request, deadline);
    }
    if (response.RequiresTls()) {
        throw Error(YR_UNREACHABLE, "the node at " + host + " speaks TLS only; begin its address with https://");
    }
    if (response.status != 101) {
        Error refusal = ApiError(response.status, response.body);
        throw Error(refusal.code, "the node at " + host + " refuses: " + refusal.what());
    }
    // A proof is valid for one nonce and is compared once, so the timing of the comparison leaks nothing.
    if (!token.empty() && response.headers["yr-proof"] != Proof(token, "yr node", nonces, *connection)) {
        throw Error(YR_UNAUTHORIZED,
                    "what answers at " + host +
                        " does not know this program's token: it is another cluster, or somebody in between");
    }
    if (response.headers.count("yr-checksum")) return WithChecksums(std::move(connection));
    return connection;
}

std::unique_ptr<Connection> OpenResumable(const Address &address, const Config &config) {
    auto line = std::make_unique<ResumableConnection>(address, config);
    if (!line->Reconnect()) throw Disconnected("the node at " + address.Text() + " gave no line");
    return line;
}

}  // namespace yr::core
