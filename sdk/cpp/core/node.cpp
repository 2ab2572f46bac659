#include "core/node.h"

#include <sys/stat.h>

#include <fstream>

#include "core/json.h"
#include "core/resumable.h"
#include "core/tls.h"

namespace yr::core {
namespace {

// Empty if there is none to trust: anybody can make files in /tmp.
std::string MachineMasterInfo() {
    const uid_t user = geteuid();
    const std::string own = "/tmp/yr_sessions_" + std::to_string(user) + "/yr_current_master_info";
    const std::string common = "/tmp/yr_sessions/yr_current_master_info";
    struct stat file;
    if (lstat(own.c_str(), &file) == 0 && file.st_uid == user) return own;
    if (lstat(common.c_str(), &file) == 0 && (file.st_uid == user || file.st_uid == 0 || user == 0)) return common;
    const std::string service = "/var/log/yuanrong/yr_current_master_info";
    return lstat(service.c_str(), &file) == 0 ? service : "";
}

std::string FirstLine(const std::string &path) {
    std::string line;
    std::getline(std::ifstream(path), line);
    return line;
}

// A batch job finds its own node, and no other job's; see pkg/discovery/batch.go.
std::string DefaultMasterInfo() {
    std::string found = MachineMasterInfo();
    const char *job = getenv("SLURM_JOB_ID");
    if (job == nullptr || *job == 0) return found;
    const std::string own = "/tmp/yr_sessions_" + std::to_string(geteuid()) + "_job" + job;
    struct stat file;
    if (lstat(own.c_str(), &file) == 0 && file.st_uid == geteuid()) return own + "/yr_current_master_info";
    const std::string starter = FirstLine(found.substr(0, found.rfind('/')) + "/latest/batch_job");
    return starter.empty() || starter == job ? found : "";
}

bool Exists(const std::string &path) { return access(path.c_str(), F_OK) == 0; }

Address ParseAddress(Bytes text) {
    size_t colon = text.rfind(':');
    Bytes host = text.substr(0, colon);
    std::string port(colon == text.npos ? "" : text.substr(colon + 1));
    if (host.size() > 2 && host.front() == '[' && host.back() == ']') host = host.substr(1, host.size() - 2);
    int number = port.size() <= 5 && port.find_first_not_of("0123456789") == port.npos ? std::atoi(port.c_str()) : 0;
    if (host.empty() || number < 1 || number > UINT16_MAX) {
        throw Error(YR_INVALID, "invalid address \"" + std::string(text) + "\", expected host:port");
    }
    return {std::string(host), port};
}

// The address in "local_ip:10.0.0.1,bus:22773,..."; empty if there is none.
std::string AddressIn(Bytes master_info) {
    std::string host, port;
    while (!master_info.empty()) {
        Bytes value = Cut(master_info, ','), key = Trim(Cut(value, ':'));
        if (key == "local_ip" && host.empty()) host = Trim(value);
        if (key == "bus" && port.empty()) port = Trim(value);
    }
    return host.empty() || port.empty() ? "" : host + ":" + port;
}

}  // namespace

Node::Node(const Config &config) : config(config), socket(config.socket) {
    if (!socket.empty()) return;
    if (!config.address.empty()) {
        Locate(config.address);
    } else if (std::string info = Env("YR_MASTER_INFO"); !info.empty()) {
        if (AddressIn(info).empty()) throw Error(YR_INVALID, "YR_MASTER_INFO needs local_ip and bus, and is " + info);
        Locate(AddressIn(info));
    } else if (std::string inherited = Env("YR_AGENT_SOCKET"); Exists(inherited)) {
        socket = inherited;
    } else if (!LocateCurrent()) {
        if (config.role != Config::kDriver || !config.temporary) {
            throw Error(YR_UNREACHABLE, "there is no cluster on this machine; start one with `yr start --master`");
        }
        std::string started = temporary.Start();
        socket = JsonText(started, "socket");
        address = ParseAddress(JsonText(started, "server_address"));
    }
}

bool Node::LocateCurrent() {
    std::string path = Env("YR_MASTER_INFO_PATH");
    const bool named = !path.empty();
    if (!named) path = DefaultMasterInfo();
    std::string where = AddressIn(FirstLine(path));
    if (where.empty()) return false;
    try {
        Locate(where);
        return named || !config.token.empty() || !std::exchange(foreign_, false);
    } catch (const Disconnected &) {
        std::fprintf(stderr, "yr: %s is left from a cluster that is gone (%s)\n", path.c_str(), where.c_str());
        return false;
    }
}

// Asks the node for its socket. This needs no authentication: the response is public, and the socket has permissions.
void Node::Locate(Bytes where) {
    address = ParseAddress(where);
    if (config.remote) return;
    const bool loopback = address.host == "127.0.0.1" || address.host == "localhost" || address.host == "::1";
    if (loopback && !Env("YR_CONTAINER_RUNTIME").empty() && Exists(Env("YR_AGENT_SOCKET"))) {
        socket = Env("YR_AGENT_SOCKET");  // a container has its own loopback, and the address means its node
        return;
    }
    const Time deadline = After(config.connect_timeout_ms);
    const HttpRequest request{"GET", "/yr/v1/endpoint"};
    HttpResponse response = Exchange(*DialTcp(address, deadline), address.Text(), request, deadline);
    requires_tls = response.RequiresTls();
    if (requires_tls) {
        auto secure = Secure(DialTcp(address, deadline), address, {}, false, deadline);
        response = Exchange(*secure, address.Text(), request, deadline);
    }
    std::string path = JsonText(response.body, "socket");
    if (path.empty()) {
        throw Error(YR_UNREACHABLE, "what answers at " + address.Text() + " is no yr daemon; check the address");
    }
    if (JsonText(response.body, "boot_id") != FirstLine("/proc/sys/kernel/random/boot_id")) return;
    if (path == Env("YR_NODE_SOCKET")) path = Env("YR_AGENT_SOCKET");  // a tenant's worker has a socket of its own
    if (access(path.c_str(), W_OK) == 0) {
        socket = path;
    } else {
        foreign_ = errno == EACCES;
    }
}

std::unique_ptr<Connection> Node::Dial() const {
    if (!remote()) return DialUnix(socket, After(config.connect_timeout_ms));
    try {
        return OpenResumable(address, config);
    } catch (const Disconnected &) {
        throw;
    } catch (const Error &refusal) {
        if (!foreign_) throw;
        throw Error(
            refusal.code,
            "the node at " + address.Text() +
                " belongs to another user, who can admit you with values.allowed_users or values.allowed_groups (" +
                refusal.what() + ")");
    }
}

std::unique_ptr<Connection> Node::DialApi(Time deadline) const {
    return remote() ? DialRemote(address, config, "yr-http")
                    : DialUnix(socket.substr(0, socket.rfind('/') + 1) + "api.sock", deadline);
}

HttpResponse Node::Http(const HttpRequest &request, Time deadline) const {
    try {
        HttpRequest authorized = request;
        authorized.headers += authorization;
        return Exchange(*DialApi(deadline), "yr", authorized, deadline);
    } catch (const Disconnected &e) {
        throw Error(Clock::now() < deadline ? YR_LOST : YR_TIMEOUT, e.what());
    }
}

std::string Node::Api(const HttpRequest &request, Time deadline) const {
    HttpResponse response = Http(request, deadline);
    if (response.status / 100 != 2) throw ApiError(response.status, response.body);
    return std::move(response.body);
}

}  // namespace yr::core
