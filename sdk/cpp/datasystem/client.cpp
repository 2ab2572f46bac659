#include "datasystem/client.h"

#include <dlfcn.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <random>
#include <set>
#include <thread>

#include "core/edition.h"
#include "core/warn.h"
#include "datasystem/context/context.h"

namespace datasystem {
namespace {

// Points into a set that is never freed, so that static destructors can still use a client.
thread_local std::string_view threadTenant;

std::atomic<const char *> namedEdition{nullptr};  // by SetEdition

}  // namespace

Status SetEdition(const std::string &edition) {
    namespace editions = yr::core::edition;
    DS_TRY(detail::StatusOf(yr::core::Guard([&] { editions::Resolve(edition); })));
    const auto known = std::find(std::begin(editions::kEditions), std::end(editions::kEditions), edition);
    namedEdition = edition.empty() ? nullptr : *known;
    return Status::OK();
}

void Context::SetTenantId(const std::string &tenantId) {
    static std::mutex mutex;
    static auto *tenants = new std::set<std::string>;
    std::lock_guard lock(mutex);
    threadTenant = *tenants->insert(tenantId).first;
}

namespace detail {

thread_local std::string_view threadEdition;

namespace {

constexpr int kRestartMs = 3000;  // a node that is starting or restarting listens by then
constexpr size_t kMaxKeySize = 1024;

std::string Variable(const char *name, const std::string &otherwise) {
    const char *value = std::getenv(name);
    return value && *value ? value : otherwise;
}

// An invalid number counts as -1.
int NumberVariable(const char *name, int otherwise) {
    std::string text = Variable(name, std::to_string(otherwise));
    char *end;
    long number = std::strtol(text.c_str(), &end, 10);
    return *end || number < 0 || number > INT32_MAX ? -1 : number;
}

// Empty: the node of this machine.
Status FindAddress(const ConnectOptions &options, std::string &address) {
    std::string host = options.host;
    int port = options.port;
    if (options.serviceDiscovery) {
        DS_TRY(options.serviceDiscovery->SelectWorker(host, port));
    } else if (port == 0) {
        host = Variable("DATASYSTEM_HOST", host);
        port = NumberVariable("DATASYSTEM_PORT", 0);
    }
    if (host.empty() && port == 0) return Status::OK();
    if (host.find(':') != std::string::npos && host[0] != '[') host = "[" + host + "]";
    address = host + ":" + std::to_string(port);
    if (host.empty() || port < 1 || port > 65535) {
        return {K_INVALID, "invalid address " + address + "; give a host and a port from 1 to 65535"};
    }
    return Status::OK();
}

void WarnOfCurveKeys(const ConnectOptions &options) {
    using yr::core::kUseTls, yr::core::NoEffect;
    if (!options.clientPublicKey.empty()) NoEffect("clientPublicKey", kUseTls);
    if (!options.clientPrivateKey.Empty()) NoEffect("clientPrivateKey", kUseTls);
    if (!options.serverPublicKey.empty()) NoEffect("serverPublicKey", kUseTls);
}

std::string EditionOfNewClient() {
    if (!threadEdition.empty()) return std::string(threadEdition);
    if (const char *named = namedEdition) return named;
    const auto ofProgram = reinterpret_cast<const char *(*)()>(dlsym(RTLD_DEFAULT, "yr_program_edition"));
    return ofProgram ? ofProgram() : "";  // see api/edition.h
}

// One attempt to reach a node.
struct Attempt {
    bool failover;
    bool hasStandbys;     // so a node that does not respond is given up early
    std::string standby;  // empty: the client's own node
};

Status OpenLink(const ConnectOptions &options, const std::string &edition, std::string tenant, const Attempt &attempt,
                Link &link) {
    WarnOfCurveKeys(options);
    int connectMs = NumberVariable("DATASYSTEM_CONNECT_TIME_MS", options.connectTimeoutMs);
    if (connectMs <= 0) return {K_INVALID, "connectTimeoutMs, or DATASYSTEM_CONNECT_TIME_MS, must be above 0"};
    link.timeoutMs = options.requestTimeoutMs > 0 ? options.requestTimeoutMs : connectMs;
    if (attempt.hasStandbys) connectMs = std::min(connectMs, kRestartMs);
    std::string address = attempt.standby;
    if (address.empty()) DS_TRY(FindAddress(options, address));
    if (tenant.empty()) tenant = options.tenantId.empty() ? Variable("DATASYSTEM_TENANT_ID", "") : options.tenantId;
    std::string connect = std::to_string(connectMs), request = std::to_string(link.timeoutMs);
    const yr_setting settings[] = {
        {"role", "data"},
        {"language", "cpp"},
        {"edition", edition.c_str()},
        {"address", address.c_str()},
        {"tenant", tenant.c_str()},
        {"token", options.token.GetData()},
        {"access_key", options.accessKey.c_str()},
        {"secret_key", options.secretKey.GetData()},
        {"connect_timeout_ms", connect.c_str()},
        {"memory_timeout_ms", request.c_str()},
        {"failover", attempt.failover ? "true" : "false"},
    };
    auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(std::min(connectMs, kRestartMs));
    for (;; std::this_thread::sleep_for(std::chrono::milliseconds(50))) {
        yr_code code = yr_open(settings, std::size(settings), &link.session);
        const bool worthWaiting = code == YR_UNREACHABLE && !address.empty() && !attempt.hasStandbys;
        if (!worthWaiting || std::chrono::steady_clock::now() > end) return StatusOf(code);
    }
}

// Connects to the client's own node, or else to a standby.
Status OpenAnyLink(const ConnectOptions &options, const std::string &edition, const std::string &tenant, bool failover,
                   const std::vector<std::string> &standbys, Link &link) {
    Status own = OpenLink(options, edition, tenant, {failover, !standbys.empty(), ""}, link);
    if (own.IsOk() || standbys.empty()) return own;
    Status last;
    for (const std::string &standby : standbys) {
        last = OpenLink(options, edition, tenant, {failover, true, standby}, link);
        if (last.IsOk()) return last;
    }
    return {own.GetCode(), own.GetMsg() + "; no other node took the client either: " + last.GetMsg()};
}

std::vector<std::string> StandbysOf(const Link &link) {
    std::vector<std::string> standbys;
    while (const char *address = yr_info(link.session, "standby", standbys.size())) standbys.emplace_back(address);
    return standbys;
}

// The session may live on for its buffers, but references and device objects end with their client.
void DropReferences(Link &link) {
    if (yr_check(link.session) != YR_OK) return;
    std::lock_guard lock(link.referring);
    std::vector<yr_bytes> names;
    for (const auto &reference : link.references) names.push_back(Borrow(reference.first));
    yr_keys_unrefer(link.session, names.data(), names.size(), link.timeoutMs, nullptr);  // else: with the session
    link.references.clear();
    link.devices.reset();
}

Status NotReady() { return {K_NOT_READY, "the client is not connected; call Init first"}; }

StatusCode CodeOf(yr_code code) {
    constexpr yr_code kOwnCodes = 420'000;  // plus a StatusCode that yr has no other code for
    switch (code) {
        case YR_INVALID:
            return K_INVALID;
        case YR_UNAUTHORIZED:
            return K_NOT_AUTHORIZED;
        case YR_LOST:
        case YR_UNREACHABLE:
            return K_RPC_UNAVAILABLE;
        case YR_TIMEOUT:
        case 9010:
            return K_RPC_DEADLINE_EXCEEDED;
        case YR_NO_MEMORY:
            return K_OUT_OF_MEMORY;
        case 4203:
            return K_IO_ERROR;
        case 4204:
            return K_NO_SPACE;
        case YR_KEY_EXISTS:
            return K_OC_KEY_ALREADY_EXIST;
        case YR_NO_KEY:
            return K_NOT_FOUND;
        case YR_INTERRUPTED:
            return K_INTERRUPTED;
        case YR_CLOSED:
            return K_NOT_READY;
        default:
            return code > kOwnCodes ? static_cast<StatusCode>(code - kOwnCodes) : K_RUNTIME_ERROR;
    }
}

}  // namespace

Link::~Link() {
    if (session) yr_free(session);
}

Client::~Client() {
    DropLinks();
    std::lock_guard lock(self_->mutex);
    self_->client = nullptr;
}

Status Client::Init() {
    std::unique_lock lock(mutex_);
    if (!initialized_) edition_ = EditionOfNewClient();
    initialized_ = true;
    lock.unlock();
    LinkPtr link;
    Status status = Connect(link);
    lock.lock();
    initialized_ = !links_.empty();
    return status;
}

Status Client::ShutDown() {
    std::unique_lock lock(mutex_);
    auto endpoints = std::move(endpoints_);
    lock.unlock();
    Status result;
    for (auto &known : endpoints) {
        auto endpoint = known.lock();
        if (Status closed = endpoint ? endpoint->Close() : Status(); result.IsOk()) result = closed;
    }
    DropLinks();
    return result;
}

void Client::DropLinks() {
    std::unique_lock lock(mutex_);
    initialized_ = false;
    auto links = std::move(links_);
    lock.unlock();
    for (auto &entry : links) DropReferences(*entry.second);
}

Status Client::HealthCheck() {
    LinkPtr link;
    DS_TRY(Connect(link));
    yr_bytes any = Borrow("health");
    uint64_t size;
    const yr_code code = yr_keys_sizes(link->session, &any, 1, link->timeoutMs, &size);
    return code == YR_UNAVAILABLE || code == YR_KEY_LOST ? Status() : StatusOf(code);  // these are about other nodes
}

void Client::Configure(ConnectOptions options) {
    std::lock_guard lock(mutex_);
    options_ = std::move(options);
}

Status Client::UpdateToken(SensitiveValue token) {
    if (token.Empty()) return {K_INVALID, "the token is empty"};
    std::lock_guard lock(mutex_);
    options_.token = std::move(token);
    return Status::OK();
}

Status Client::UpdateAkSk(const std::string &accessKey, const SensitiveValue &secretKey) {
    if (accessKey.empty() || secretKey.Empty()) return {K_INVALID, "the access or secret key is empty"};
    std::lock_guard lock(mutex_);
    for (const auto &entry : links_) {
        yr_code code =
            yr_set_access_key(entry.second->session, accessKey.c_str(), {secretKey.GetData(), secretKey.GetSize()});
        if (code == YR_INVALID) return Failure(code);  // a session that has ended is opened anew
    }
    options_.accessKey = accessKey;
    options_.secretKey = secretKey;
    return Status::OK();
}

// hot: every call.
Status Client::Connect(LinkPtr &link, std::string_view remoteClientId, std::string_view tenant) {
    return ConnectAs(Identity(tenant.empty() ? threadTenant : tenant, remoteClientId), link);
}

Connector Client::ConnectorOfThread() {
    return [self = self_, identity = Identity(threadTenant, "")](LinkPtr &link) {
        std::lock_guard lock(self->mutex);
        return self->client ? self->client->ConnectAs(identity, link) : NotReady();
    };
}

Status Client::ConnectAs(const Identity &identity, LinkPtr &link) {
    LinkPtr other;  // is closed without the lock
    std::unique_lock lock(mutex_);
    auto usable = [&] {
        auto found = links_.find(identity);
        if (found == links_.end() || yr_check(found->second->session) != YR_OK) return false;
        link = found->second;
        return true;
    };
    if (!initialized_) return NotReady();
    if (usable()) return Status::OK();
    ConnectOptions options = options_;
    const std::string edition = edition_;
    std::vector<std::string> standbys = standbys_;
    lock.unlock();
    other = std::make_shared<Link>();
    DS_TRY(OpenAnyLink(options, edition, identity.first, failover_, standbys, *other));
    standbys = StandbysOf(*other);
    lock.lock();
    if (!standbys.empty()) standbys_ = std::move(standbys);
    if (!initialized_) return NotReady();
    if (!usable()) {
        link = other;
        links_[identity].swap(other);
    }
    return Status::OK();
}

Status Client::Disconnect(const std::string &remoteClientId) {
    std::unique_lock lock(mutex_);
    if (!initialized_) return NotReady();
    auto entry = links_.extract(Identity(threadTenant, remoteClientId));
    lock.unlock();
    if (entry) DropReferences(*entry.mapped());
    return Status::OK();
}

void Client::Adopt(const std::shared_ptr<Closable> &endpoint) {
    std::lock_guard lock(mutex_);
    auto gone = [](auto &known) { return known.expired(); };
    endpoints_.erase(std::remove_if(endpoints_.begin(), endpoints_.end(), gone), endpoints_.end());
    endpoints_.push_back(endpoint);
}

Status Failure(yr_code code) { return {CodeOf(code), yr_error()}; }

// hot: every key. The node also takes ~ / and &, for YR::KV.
bool IsKey(std::string_view key) {
    static constexpr auto kAllowed = [] {
        std::array<bool, 256> allowed{};
        for (int c = 'a'; c <= 'z'; c++) allowed[c] = true;
        for (int c = 'A'; c <= 'Z'; c++) allowed[c] = true;
        for (uint8_t c : std::string_view("0123456789.-_!@#%^*()+=:;")) allowed[c] = true;
        return allowed;
    }();
    return !key.empty() && key.size() <= kMaxKeySize &&
           std::all_of(key.begin(), key.end(), [](uint8_t c) { return kAllowed[c]; });
}

Status CheckKey(std::string_view key) {
    if (IsKey(key)) return Status::OK();
    if (key.empty()) return {K_INVALID, "The objectKey should not be empty."};
    return {K_INVALID, "The objectKey \"" + std::string(key.substr(0, 64)) +
                           "\" is invalid: a key has up to 1024 letters, digits and .-_!@#%^*()+=:;"};
}

Status CheckValue(const void *data, uint64_t size) {
    if (size == 0) return {K_INVALID, "The dataSize value should be bigger than zero."};
    return data ? Status() : Status(K_INVALID, "the pointer to the value is null");
}

Status Names(const Keys &keys, std::vector<yr_bytes> &names, size_t limit) {
    if (keys.empty()) return {K_INVALID, "The objectKeys should not be empty."};
    if (keys.size() > limit) return {K_INVALID, "The objectKeys size exceed " + std::to_string(limit) + "."};
    names.reserve(keys.size());
    for (const std::string &key : keys) {
        if (!IsKey(key)) return CheckKey(key);
        names.push_back(Borrow(key));
    }
    return Status::OK();
}

Status Partly(yr_code code, const std::vector<yr_code> &codes, const Keys &keys, Keys &failed) {
    Keys listed;
    for (size_t i = 0; i < keys.size(); i++) {
        if (codes[i] != YR_OK) listed.push_back(keys[i]);
    }
    failed = std::move(listed);
    return failed.size() < codes.size() ? Status() : StatusOf(code);
}

Status GenerateKey(const std::string &prefix, std::string &key) {
    if (!prefix.empty()) {
        DS_TRY(CheckKey(prefix));
        key = prefix;
        return Status::OK();
    }
    std::random_device random;
    unsigned a = random(), b = random(), c = random(), d = random();
    char uuid[37];
    std::snprintf(uuid, sizeof uuid, "%08x-%04x-4%03x-%04x-%04x%08x", a, b >> 16, b & 0xfff, 0x8000 | c >> 18,
                  c & 0xffff, d);
    key = uuid;
    return Status::OK();
}

}  // namespace detail
}  // namespace datasystem
