// Finds the node of a session and connects to it.
#pragma once

#include "core/http.h"

namespace yr::core {

// A cluster from `yr start --temporary`. It stops when this object is destroyed or this process exits.
class TemporaryCluster {
public:
    TemporaryCluster() = default;
    TemporaryCluster(const TemporaryCluster &) = delete;
    ~TemporaryCluster() { Stop(); }

    // Returns the JSON that the command prints when the cluster is ready.
    std::string Start();
    void Stop() noexcept;
    bool running() const { return pid_ != 0; }

private:
    pid_t pid_ = 0;
    Fd output_;
    std::string directory_;
};

struct Node {
    // Searches as yr_open says. It borrows the configuration.
    explicit Node(const Config &config);

    bool remote() const { return socket.empty(); }
    std::string Name() const { return remote() ? address.Text() : socket; }
    // A connection for frames.
    std::unique_ptr<Connection> Dial() const;
    // A connection to the HTTP API.
    std::unique_ptr<Connection> DialApi(Time deadline) const;
    // Sends a request to the HTTP API. Api returns the body, and throws for an error status.
    HttpResponse Http(const HttpRequest &request, Time deadline) const;
    std::string Api(const HttpRequest &request, Time deadline) const;

    const Config &config;
    std::string socket;
    Address address;            // empty if only the socket was known
    bool requires_tls = false;  // its port has refused plain HTTP
    std::string authorization;  // the header line of HTTP requests, if a token has bound the session to a tenant
    TemporaryCluster temporary;

private:
    void Locate(Bytes where);
    bool LocateCurrent();

    bool foreign_ = false;  // it is on this machine, and this user may not open its socket
};

}  // namespace yr::core
