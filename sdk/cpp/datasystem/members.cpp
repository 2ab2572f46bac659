// An etcd is read through its JSON gateway, with the HTTP and TLS that the core has for nodes.
#include "datasystem/members.h"

#include <sys/mman.h>

#include <nlohmann/json.hpp>

#include "core/http.h"
#include "core/tls.h"

namespace datasystem::detail {
namespace {

namespace core = yr::core;
using nlohmann::json;

constexpr int64_t kQueryTimeoutMs = 5000;  // for each address
constexpr std::string_view kBase64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

std::string ToBase64(std::string_view bytes) {
    std::string text;
    uint32_t bits = 0, count = 0;
    for (uint8_t byte : bytes) {
        bits = bits << 8 | byte;
        for (count += 8; count >= 6; count -= 6) text += kBase64[bits >> (count - 6) & 63];
    }
    if (count > 0) text += kBase64[bits << (6 - count) & 63];
    return text.append(-text.size() % 4, '=');
}

std::string FromBase64(const std::string &text) {
    std::string bytes;
    uint32_t bits = 0, count = 0;
    for (char c : text.substr(0, text.find_first_not_of(kBase64))) {
        bits = bits << 6 | kBase64.find(c);
        for (count += 6; count >= 8; count -= 8) bytes += static_cast<char>(bits >> (count - 8));
    }
    return bytes;
}

// The path of PEM that was given as a path or as text. Text never touches a disk.
struct PemFile {
    explicit PemFile(const SensitiveValue &given) {
        if (!std::strstr(given.GetData(), "-----BEGIN")) {
            path = given.GetData();
            return;
        }
        memory = core::MemoryFile("pem");
        if (write(memory.get(), given.GetData(), given.GetSize()) < 0)
            throw core::SystemError(YR_INTERNAL, "cannot keep a certificate");
        path = "/proc/self/fd/" + std::to_string(memory.get());
    }

    core::Fd memory;
    std::string path;
};

json QueryJson(std::string url, const core::TlsConfig &tls, const core::HttpRequest &request) {
    bool secure = tls.enabled || url.rfind("https://", 0) == 0;
    if (size_t scheme = url.find("://"); scheme != url.npos) url.erase(0, scheme + 3);
    if (PortOf(url) <= 0) throw core::Error(YR_INVALID, "an address is host:port");
    core::Address address{HostOf(url), std::to_string(PortOf(url))};
    core::Time deadline = core::After(kQueryTimeoutMs);
    auto connection = core::DialTcp(address, deadline);
    if (secure) connection = core::Secure(std::move(connection), address, tls, true, deadline);
    core::HttpResponse response = core::Exchange(*connection, address.Text(), request, deadline);
    if (response.status != 200) {
        throw core::Error(response.status == 401 || response.status == 403 ? YR_UNAUTHORIZED : YR_UNREACHABLE,
                          "HTTP status " + std::to_string(response.status) + ": " + response.body.substr(0, 300));
    }
    return json::parse(response.body);
}

// Calls query(address) for each address until one call does not throw.
Status QueryAny(const char *setting, std::string_view addresses,
                const std::function<void(const std::string &)> &query) {
    if (addresses.empty()) return {K_INVALID, std::string(setting) + " is empty; give host:port"};
    std::string reasons;
    yr_code code;
    do {
        std::string address(core::Trim(core::Cut(addresses, ',')));
        code = core::Guard([&] { query(address); });
        if (code == YR_OK) return Status::OK();
        reasons += "; " + address + ": " + yr_error();
    } while (!addresses.empty());
    return {Failure(code).GetCode(), "cannot list the workers" + reasons};
}

}  // namespace

Status EtcdMembers(const ServiceDiscoveryOptions &options, std::vector<Member> &members) {
    std::string folder = (options.clusterName.empty() ? "" : "/" + options.clusterName) + "/datasystem/cluster";
    std::string range = json{{"key", ToBase64(folder + "/")}, {"range_end", ToBase64(folder + char('/' + 1))}}.dump();
    return QueryAny("etcdAddress", options.etcdAddress, [&](const std::string &address) {
        PemFile ca(options.etcdCa), cert(options.etcdCert), key(options.etcdKey);
        core::TlsConfig tls{
            !ca.path.empty() || !cert.path.empty(), ca.path, cert.path, key.path, "", options.etcdDNSName};
        std::string headers = "Content-Type: application/json\r\n";
        if (!options.username.empty()) {
            std::string account = json{{"name", options.username}, {"password", options.password.GetData()}}.dump();
            std::string token =
                QueryJson(address, tls, {"POST", "/v3/auth/authenticate", headers, account}).at("token");
            headers += "Authorization: " + token + "\r\n";
        }
        json response = QueryJson(address, tls, {"POST", "/v3/kv/range", headers, range});
        members.clear();
        for (const json &entry : response["kvs"]) {
            json message = json::parse(FromBase64(entry.value("value", "")), nullptr, false);
            if (!message.is_object() || message["state"] != "ready") continue;
            members.push_back({FromBase64(entry.at("key")).substr(folder.size() + 1), message.value("host_id", ""),
                               message.value("node", "")});
        }
    });
}

Status NodeMembers(const std::string &addresses, std::vector<Member> &members) {
    std::string token = core::Env("YR_TOKEN");
    std::string headers = token.empty() ? "" : "Authorization: Bearer " + token + "\r\n";
    Status status = QueryAny("serviceAddress", addresses, [&](const std::string &address) {
        json response = QueryJson(address, {}, {"GET", "/yr/v1/slots", headers});
        members.clear();
        for (const json &worker : response.at("workers")) {
            if (worker.at("lifecycle") != "ready") continue;
            members.push_back({worker.at("worker_address"), worker.value("host_id", ""), worker.value("node", "")});
        }
    });
    if (status.GetCode() == K_NOT_AUTHORIZED) status.AppendMsg("Set YR_TOKEN to the cluster's token.");
    return status;
}

Status Coordinators(ICoordinatorDiscovery &discovery, std::string &addresses) {
    Keys found;
    DS_TRY(discovery.GetCoordinators(found));
    addresses.clear();
    for (const std::string &address : found) addresses += (addresses.empty() ? "" : ",") + address;
    return Status::OK();
}

std::string HostOf(const std::string &address) {
    std::string host = address.substr(0, address.rfind(':'));
    return host[0] == '[' ? host.substr(1, host.size() - 2) : host;
}

int PortOf(const std::string &address) {
    size_t colon = address.rfind(':');
    return colon == address.npos ? 0 : std::atoi(&address[colon + 1]);
}

}  // namespace datasystem::detail
