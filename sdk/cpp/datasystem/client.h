// What all clients of the data system share: sessions of the core, the rules for keys, and codes as statuses.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "datasystem/utils/connection.h"
#include "yr/core/devices.h"
#include "yr/core/session.h"

// Returns the status of a call that has failed.
#define DS_TRY(call)                                                                  \
    do {                                                                              \
        if (::datasystem::Status failure = (call); failure.IsError()) return failure; \
    } while (false)

namespace datasystem::detail {

using Keys = std::vector<std::string>;

constexpr size_t kMaxKeys = 10'000;

// If not empty, the edition of the clients that this thread initializes. Java's clients each have their own.
extern thread_local std::string_view threadEdition;

// A session. Buffers, producers and consumers share it with their client, so their memory outlives the client.
struct Link {
    Link() = default;
    Link(const Link &) = delete;
    ~Link();

    yr_session *session = nullptr;
    int32_t timeoutMs = 0;

    std::mutex referring;                                // held during requests, so that they arrive in order
    std::unordered_map<std::string, size_t> references;  // the node counts a session once
    std::shared_ptr<yr_devices> devices;                 // made by the first call that needs it; under `referring` too

    std::mutex counting;                  // guards idleCallers
    std::vector<yr_attempt> idleCallers;  // those whose last increment got a response; the child of a fork has none
};

using LinkPtr = std::shared_ptr<Link>;
using Connector = std::function<Status(LinkPtr &)>;

// Closed by ShutDown of the client that opened it.
class Closable {
public:
    virtual Status Close() = 0;

protected:
    ~Closable() = default;
};

// The node identifies tenants and holders of references by their sessions, so a client has a session for each.
class Client {
public:
    // With failover, another node replaces one that is lost.
    explicit Client(ConnectOptions options, bool failover = false)
        : failover_(failover), options_(std::move(options)) {}
    ~Client();

    Status Init();
    Status ShutDown();
    Status HealthCheck();
    // Takes effect with the next session.
    void Configure(ConnectOptions options);
    Status UpdateToken(SensitiveValue token);
    Status UpdateAkSk(const std::string &accessKey, const SensitiveValue &secretKey);

    // The session of a tenant (empty: this thread's), opened anew if it was lost or belongs to the parent process.
    Status Connect(LinkPtr &link, std::string_view remoteClientId = {}, std::string_view tenant = {});
    // Connect for this thread's tenant, to be called on any thread. It gives K_NOT_READY once the client is destroyed.
    Connector ConnectorOfThread();
    // Ends the session of a remote client, and with it its references.
    Status Disconnect(const std::string &remoteClientId);
    void Adopt(const std::shared_ptr<Closable> &endpoint);

    // A producer or consumer has ended with its daemon.
    const std::shared_ptr<std::atomic<bool>> workerLost = std::make_shared<std::atomic<bool>>(false);

private:
    using Identity = std::pair<std::string, std::string>;  // tenant, remote client

    // What connectors know of the client.
    struct Self {
        std::mutex mutex;  // held while one connects
        Client *client;    // null after its destruction
    };

    Status ConnectAs(const Identity &identity, LinkPtr &link);
    void DropLinks();

    const std::shared_ptr<Self> self_{new Self{{}, this}};
    const bool failover_;

    std::mutex mutex_;  // guards all below; never held during a request
    ConnectOptions options_;
    std::string edition_;                // as of Init; empty: that of the environment
    std::vector<std::string> standbys_;  // the addresses of other nodes, as of the last connection
    bool initialized_ = false;
    std::map<Identity, LinkPtr> links_;
    std::vector<std::weak_ptr<Closable>> endpoints_;
};

inline yr_bytes Borrow(std::string_view bytes) { return {bytes.data(), bytes.size()}; }

// The status of a call of the core that has just returned.
Status Failure(yr_code code);
inline Status StatusOf(yr_code code) { return code == YR_OK ? Status() : Failure(code); }

bool IsKey(std::string_view key);
Status CheckKey(std::string_view key);
Status CheckValue(const void *data, uint64_t size);
// Checks keys and their number, and borrows them for the core.
Status Names(const Keys &keys, std::vector<yr_bytes> &names, size_t limit = kMaxKeys);
// Lists the keys whose code is not 0. A batch is OK if any of its keys is.
Status Partly(yr_code code, const std::vector<yr_code> &codes, const Keys &keys, Keys &failed);
Status GenerateKey(const std::string &prefix, std::string &key);

}  // namespace datasystem::detail
