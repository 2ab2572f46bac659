#include "core/tls.h"

#include <dlfcn.h>

namespace yr::core {
namespace {

// From OpenSSL's headers; they are part of its ABI.
constexpr int kVerifyPeer = 1, kPem = 1, kWantRead = 2, kSetServerName = 55, kSetMinVersion = 123, kTls12 = 0x0303,
              kTls13 = 0x0304;
constexpr size_t kDigestSize = 32, kChunk = 64 << 10;

void *Library() {
    static void *const library = [] {
        void *found = dlopen("libssl.so.3", RTLD_NOW);
        return found ? found : dlopen("libssl.so.1.1", RTLD_NOW);
    }();
    if (!library) throw Error(YR_UNREACHABLE, "TLS and tokens need OpenSSL, and there is no libssl.so.3; install it");
    return library;
}

// Converts to a pointer to the function of this name.
struct Symbol {
    const char *name;

    template <typename Function>
    operator Function *() const {
        void *found = dlsym(Library(), name);
        if (!found) throw Error(YR_UNREACHABLE, std::string("the system's OpenSSL lacks ") + name);
        return reinterpret_cast<Function *>(found);
    }
};

#define YR_IMPORT(result, name, ...) \
    result (*name)(__VA_ARGS__) = Symbol { #name }
struct OpenSsl {
    YR_IMPORT(void *, TLS_client_method, void);
    YR_IMPORT(void *, SSL_CTX_new, void *);
    YR_IMPORT(void, SSL_CTX_free, void *);
    YR_IMPORT(int, SSL_CTX_load_verify_locations, void *, const char *, const char *);
    YR_IMPORT(int, SSL_CTX_set_default_verify_paths, void *);
    YR_IMPORT(void, SSL_CTX_set_default_passwd_cb_userdata, void *, const void *);
    YR_IMPORT(int, SSL_CTX_use_certificate_chain_file, void *, const char *);
    YR_IMPORT(int, SSL_CTX_use_PrivateKey_file, void *, const char *, int);
    YR_IMPORT(void *, SSL_new, void *);
    YR_IMPORT(void, SSL_free, void *);
    YR_IMPORT(long, SSL_ctrl, void *, int, long, const void *);
    YR_IMPORT(void, SSL_set_verify, void *, int, void *);
    YR_IMPORT(int, SSL_set1_host, void *, const char *);
    YR_IMPORT(void *, SSL_get0_param, void *);
    YR_IMPORT(void, SSL_set_bio, void *, void *, void *);
    YR_IMPORT(int, SSL_connect, void *);
    YR_IMPORT(int, SSL_read, void *, void *, int);
    YR_IMPORT(int, SSL_write, void *, const void *, int);
    YR_IMPORT(int, SSL_get_error, void *, int);
    YR_IMPORT(long, SSL_get_verify_result, void *);
    YR_IMPORT(void *, SSL_get_peer_cert_chain, void *);
    YR_IMPORT(void *, OPENSSL_sk_value, void *, int);
    YR_IMPORT(int, i2d_X509, void *, char **);
    YR_IMPORT(int, X509_VERIFY_PARAM_set1_ip_asc, void *, const char *);
    YR_IMPORT(const char *, X509_verify_cert_error_string, long);
    YR_IMPORT(void *, BIO_s_mem, void);
    YR_IMPORT(void *, BIO_new, void *);
    YR_IMPORT(int, BIO_read, void *, void *, int);
    YR_IMPORT(int, BIO_write, void *, const void *, int);
    YR_IMPORT(size_t, BIO_ctrl_pending, void *);
    YR_IMPORT(void, ERR_clear_error, void);
    YR_IMPORT(unsigned long, ERR_peek_last_error, void);
    YR_IMPORT(const char *, ERR_reason_error_string, unsigned long);
    YR_IMPORT(void *, EVP_sha256, void);
    YR_IMPORT(void *, SHA256, const void *, size_t, void *);
    YR_IMPORT(void *, HMAC, void *, const void *, int, const void *, size_t, void *, unsigned *);

    std::string Reason() const { return std::string(Of(ERR_reason_error_string(ERR_peek_last_error()))); }
};

// Loaded separately, because these need OpenSSL 1.1.1.
struct OpenSslSharedKeys {
    YR_IMPORT(void *, TLS_method, void);
    YR_IMPORT(int, SSL_accept, void *);
    YR_IMPORT(int, SSL_set_ciphersuites, void *, const char *);
    YR_IMPORT(int, SSL_set_num_tickets, void *, size_t);
    YR_IMPORT(int, SSL_set_ex_data, void *, int, const void *);
    YR_IMPORT(void *, SSL_get_ex_data, void *, int);
    YR_IMPORT(int, SSL_session_reused, void *);
    YR_IMPORT(void, SSL_set_psk_server_callback, void *, unsigned (*)(void *, const char *, char *, unsigned));
    YR_IMPORT(void, SSL_set_psk_client_callback, void *,
              unsigned (*)(void *, const char *, char *, unsigned, char *, unsigned));
};
#undef YR_IMPORT

const OpenSsl &Api() {
    static const OpenSsl api;
    return api;
}

const OpenSslSharedKeys &KeyApi() {
    static const OpenSslSharedKeys api;
    return api;
}

// OpenSSL's callbacks, which copy the key and return its size.
unsigned ServerKey(void *ssl, const char * /*identity*/, char *to, unsigned capacity) {
    const auto *key = static_cast<const SharedKey *>(KeyApi().SSL_get_ex_data(ssl, 0));
    return key && capacity >= key->size() ? Bytes(key->data(), key->size()).copy(to, capacity) : 0;
}

unsigned ClientKey(void *ssl, const char * /*hint*/, char *identity, unsigned identity_capacity, char *to,
                   unsigned capacity) {
    std::snprintf(identity, identity_capacity, "yr");
    return ServerKey(ssl, identity, to, capacity);
}

using Owned = std::unique_ptr<void, void (*)(void *)>;

Owned NewSsl(const TlsConfig &config, bool verify) {
    const OpenSsl &api = Api();
    Owned owned(api.SSL_CTX_new(api.TLS_client_method()), api.SSL_CTX_free);
    void *context = owned.get();
    auto check = [&](bool fine, const std::string &what) {
        if (!fine) throw Error(YR_UNREACHABLE, "TLS cannot use " + what + ": " + api.Reason());
    };
    check(context, "OpenSSL");
    if (!config.authorities.empty()) {
        check(api.SSL_CTX_load_verify_locations(context, config.authorities.c_str(), nullptr) == 1, config.authorities);
    } else if (verify) {
        check(api.SSL_CTX_set_default_verify_paths(context) == 1, "the system's authorities");
    }
    if (!config.certificate.empty()) {
        const std::string &key = config.key.empty() ? config.certificate : config.key;
        api.SSL_CTX_set_default_passwd_cb_userdata(context, config.password.c_str());
        check(api.SSL_CTX_use_certificate_chain_file(context, config.certificate.c_str()) == 1, config.certificate);
        check(api.SSL_CTX_use_PrivateKey_file(context, key.c_str(), kPem) == 1, key);
    }
    Owned ssl(api.SSL_new(context), api.SSL_free);
    check(ssl && api.SSL_ctrl(ssl.get(), kSetMinVersion, kTls12, nullptr) == 1, "version 1.2");
    return ssl;
}

// OpenSSL sees memory only: its own writes to a socket would raise SIGPIPE.
class Tls final : public Connection {
public:
    Tls(std::unique_ptr<Connection> socket, Owned ssl) : socket_(std::move(socket)), ssl_(std::move(ssl)) {
        fd_ = socket_->fd();
        api_.SSL_set_bio(ssl_.get(), in_, out_);
    }

    void Connect(const Address &address, const std::string &name, bool verify, Time deadline) {
        void *ssl = ssl_.get();
        if (api_.X509_VERIFY_PARAM_set1_ip_asc(api_.SSL_get0_param(ssl), name.c_str()) != 1) {
            if (api_.SSL_set1_host(ssl, name.c_str()) != 1) throw Error(YR_INVALID, "invalid server name " + name);
            api_.SSL_ctrl(ssl, kSetServerName, 0, name.c_str());
        }
        if (verify) api_.SSL_set_verify(ssl, kVerifyPeer, nullptr);
        if (!Negotiate(api_.SSL_connect, "the node at " + address.Text(), deadline)) throw Refusal(address, verify);
    }

    void Connect(const SharedKey &key, Side side, Time deadline) {
        const OpenSslSharedKeys &keys = KeyApi();
        void *ssl = ssl_.get();
        // Such a key goes with SHA-256. Tickets would stay unread, and closing would then reset the connection.
        if (api_.SSL_ctrl(ssl, kSetMinVersion, kTls13, nullptr) != 1 ||
            keys.SSL_set_ciphersuites(ssl, "TLS_AES_128_GCM_SHA256") != 1 || keys.SSL_set_num_tickets(ssl, 0) != 1 ||
            keys.SSL_set_ex_data(ssl, 0, &key) != 1) {
            throw Error(YR_UNREACHABLE, "the system's OpenSSL does not allow TLS 1.3: " + api_.Reason());
        }
        Defer forget([&] { keys.SSL_set_ex_data(ssl, 0, nullptr); });
        keys.SSL_set_psk_client_callback(ssl, ClientKey);
        keys.SSL_set_psk_server_callback(ssl, ServerKey);
        // "Reused" says that the key was used, and not a certificate.
        if (!Negotiate(side == Side::kServer ? keys.SSL_accept : api_.SSL_connect, "the peer", deadline) ||
            !keys.SSL_session_reused(ssl)) {
            throw Disconnected("the peer does not have the key");
        }
    }

    ssize_t Send(Bytes bytes) override {
        Lock lock(mutex_);
        if (!Push()) return kBroken;
        if (bytes.empty() || !unsent_.empty()) return 0;
        int n = api_.SSL_write(ssl_.get(), bytes.data(), std::min(bytes.size(), kChunk));
        return n > 0 && Push() ? n : kBroken;
    }

    ssize_t Receive(char *to, size_t size) override {
        Lock lock(mutex_);
        for (;;) {
            api_.ERR_clear_error();
            int n = api_.SSL_read(ssl_.get(), to, std::min(size, kChunk));
            buffered_ = n > 0;
            if (n > 0) return n;
            if (api_.SSL_get_error(ssl_.get(), n) != kWantRead) return kBroken;
            ssize_t came = socket_->Receive(chunk_, kChunk);
            if (came <= 0) return came;
            api_.BIO_write(in_, chunk_, came);
        }
    }

    bool HasPendingOutput() override {
        Lock lock(mutex_);
        return !unsent_.empty();
    }

    bool Buffered() override { return buffered_; }

    std::string Certificate() override {
        void *leaf = api_.OPENSSL_sk_value(api_.SSL_get_peer_cert_chain(ssl_.get()), 0);
        int size = leaf ? api_.i2d_X509(leaf, nullptr) : 0;
        if (size <= 0) throw Error(YR_UNREACHABLE, "the node showed no certificate");
        std::string der(size, '\0');
        char *to = der.data();
        api_.i2d_X509(leaf, &to);
        return der;
    }

private:
    // Repeats a step of the handshake until that is done; false if it fails.
    bool Negotiate(int (*step)(void *), const std::string &peer, Time deadline) {
        for (;;) {
            api_.ERR_clear_error();
            int outcome = step(ssl_.get());
            if (outcome != 1 && api_.SSL_get_error(ssl_.get(), outcome) != kWantRead) return false;
            SendAll({}, deadline);
            if (outcome == 1) return true;
            size_t n = socket_->ReceiveSome(chunk_, kChunk, deadline);
            if (n == 0) throw Disconnected(peer + " hung up during the TLS handshake");
            api_.BIO_write(in_, chunk_, n);
        }
    }

    bool Push() {
        while (api_.BIO_ctrl_pending(out_)) unsent_.append(chunk_, api_.BIO_read(out_, chunk_, kChunk));
        ssize_t n = unsent_.empty() ? 0 : socket_->Send(unsent_);
        if (n > 0) unsent_.erase(0, n);
        return n != kBroken;
    }

    Error Refusal(const Address &address, bool verify) const {
        if (long fault = verify ? api_.SSL_get_verify_result(ssl_.get()) : 0) {
            return {YR_UNREACHABLE, "the certificate of the node at " + address.Text() +
                                        " is not accepted: " + api_.X509_verify_cert_error_string(fault) +
                                        "; give a server name that it carries and the authority that signed it"};
        }
        return {YR_UNREACHABLE, "TLS with the node at " + address.Text() + " failed (" + api_.Reason() +
                                    "); if it does not speak TLS, turn that off here"};
    }

    const OpenSsl &api_ = Api();
    std::mutex mutex_;
    std::unique_ptr<Connection> socket_;
    Owned ssl_;
    void *in_ = api_.BIO_new(api_.BIO_s_mem());  // both belong to ssl_
    void *out_ = api_.BIO_new(api_.BIO_s_mem());
    std::string unsent_;
    std::atomic<bool> buffered_{false};
    char chunk_[kChunk];
};

}  // namespace

std::unique_ptr<Connection> Secure(std::unique_ptr<Connection> socket, const Address &address, const TlsConfig &config,
                                   bool verify, Time deadline) {
    auto tls = std::make_unique<Tls>(std::move(socket), NewSsl(config, verify));
    tls->Connect(address, config.server_name.empty() ? address.host : config.server_name, verify, deadline);
    return tls;
}

std::unique_ptr<Connection> Secure(std::unique_ptr<Connection> socket, const SharedKey &key, Side side, Time deadline) {
    const OpenSsl &api = Api();
    Owned context(api.SSL_CTX_new(KeyApi().TLS_method()), api.SSL_CTX_free);
    Owned ssl(context ? api.SSL_new(context.get()) : nullptr, api.SSL_free);
    if (!ssl) throw Error(YR_UNREACHABLE, "TLS cannot use OpenSSL: " + api.Reason());
    auto tls = std::make_unique<Tls>(std::move(socket), std::move(ssl));
    tls->Connect(key, side, deadline);
    return tls;
}

std::string Sha256(Bytes data) {
    std::string digest(kDigestSize, '\0');
    if (!Api().SHA256(data.data(), data.size(), digest.data())) throw Error(YR_INTERNAL, "OpenSSL has no SHA-256");
    return digest;
}

std::string HmacSha256(Bytes key, Bytes data) {
    std::string digest(kDigestSize, '\0');
    if (!Api().HMAC(Api().EVP_sha256(), key.data(), key.size(), data.data(), data.size(), digest.data(), nullptr)) {
        throw Error(YR_INTERNAL, "OpenSSL has no HMAC");
    }
    return digest;
}

}  // namespace yr::core
