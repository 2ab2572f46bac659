#include "core/line.h"

#include <deque>

#include "core/http.h"
#include "core/json.h"
#include "core/tls.h"

namespace yr::core {
namespace {

constexpr size_t kNonceSize = 32, kLineIdSize = 16, kRecordHead = 12;
constexpr size_t kRecord = 256 << 10;  // also: after so many bytes the node is told that they came
constexpr uint32_t kFarewell = UINT32_MAX;

// It covers the certificate, so TLS without authorities still reaches the node and nobody in between.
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

class Line final : public Connection {
public:
    Line(const Address &address, const Config &config) : address_(address), config_(config) {}

    bool Mend() override {
        auto carrier = DialRemote(address_, config_, "yr-line");
        const Time deadline = After(config_.connect_timeout_ms);
        carrier->SendAll(Writer().Append("YRL1").Append(id_).U64(taken_).bytes(), deadline);
        std::string answer = carrier->ReceiveAll(kLineIdSize + sizeof(uint64_t), deadline);
        Reader in(answer);
        Bytes id = in.Take(kLineIdSize);
        if (id.find_first_not_of('\0') == id.npos) return false;

        Lock lock(mutex_);
        id_ = id;
        fd_ = carrier->fd();
        carrier_ = std::move(carrier);
        head_size_ = left_ = sent_ = 0;
        records_.Clear();
        Confirm(in.U64());
        for (const std::string &bytes : kept_) Queue(bytes);
        return true;
    }

    ssize_t Send(Bytes bytes) override {
        Lock lock(mutex_);
        if (!Push()) return kBroken;
        if (!records_.empty() || (bytes.empty() && taken_ - told_ < kRecord)) return 0;
        bytes = bytes.substr(0, kRecord);
        if (!bytes.empty()) kept_.emplace_back(bytes);
        Queue(bytes);
        Push();  // they are part of the stream now; a failure shows the next time
        return bytes.size();
    }

    ssize_t Receive(char *to, size_t size) override {
        Lock lock(mutex_);
        while (left_ == 0) {
            ssize_t n = carrier_->Receive(head_ + head_size_, kRecordHead - head_size_);
            if (n <= 0) return n;
            if ((head_size_ += n) < kRecordHead) continue;
            Reader in({head_, std::exchange(head_size_, 0)});
            if ((left_ = in.U32()) == kFarewell) return kBroken;
            Confirm(in.U64());
        }
        ssize_t n = carrier_->Receive(to, std::min(size, left_));
        if (n > 0) {
            left_ -= n;
            taken_ += n;
        }
        return n;
    }

    bool Owes() override {
        Lock lock(mutex_);
        return !records_.empty() || taken_ - told_ >= kRecord || carrier_->Owes();
    }

    bool Buffered() override {
        Lock lock(mutex_);
        return carrier_->Buffered();
    }

    void Farewell() override {
        Lock lock(mutex_);
        records_.U32(kFarewell).U64(taken_);
        Push();
    }

private:
    void Queue(Bytes bytes) { records_.U32(bytes.size()).U64(told_ = taken_).Append(bytes); }

    // Writes what the carrier has room for; false if it is broken.
    bool Push() {
        while (sent_ < records_.size() || carrier_->Owes()) {
            ssize_t n = carrier_->Send(records_.bytes().substr(sent_));
            if (n <= 0) return n == 0;
            if ((sent_ += n) < records_.size()) continue;
            records_.Clear();
            sent_ = 0;
        }
        return true;
    }

    // Forgets what the node has.
    void Confirm(uint64_t has) {
        while (confirmed_ < has && !kept_.empty()) {
            size_t n = std::min(kept_.front().size(), has - confirmed_);
            confirmed_ += n;
            if (kept_.front().erase(0, n).empty()) kept_.pop_front();
        }
    }

    const Address &address_;
    const Config &config_;
    std::mutex mutex_;
    std::unique_ptr<Connection> carrier_;
    std::string id_ = std::string(kLineIdSize, '\0');

    std::deque<std::string> kept_;  // our stream from confirmed_ on
    uint64_t confirmed_ = 0;
    Writer records_;  // for this carrier, which has taken sent_ bytes of them
    size_t sent_ = 0;

    uint64_t taken_ = 0, told_ = 0;  // bytes that came, and what the node knows of that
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
    // A proof is good for one nonce and compared once, so the time that takes tells nothing.
    if (!token.empty() && response.headers["yr-proof"] != Proof(token, "yr node", nonces, *connection)) {
        throw Error(YR_UNAUTHORIZED,
                    "what answers at " + host +
                        " does not know this program's token: it is another cluster, or somebody in between");
    }
    return connection;
}

std::unique_ptr<Connection> OpenLine(const Address &address, const Config &config) {
    auto line = std::make_unique<Line>(address, config);
    if (!line->Mend()) throw Disconnected("the node at " + address.Text() + " gave no line");
    return line;
}

}  // namespace yr::core
