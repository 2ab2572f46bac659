#include "core/json.h"

#include <nlohmann/json.hpp>

#include "core/config.h"
#include "core/wire.h"
#include "yr/core/plain.h"

namespace yr::core {
namespace {

using Json = nlohmann::json;

Json ParseObject(Bytes text) {
    Json json = Json::parse(text.data(), text.data() + text.size(), nullptr, false);
    return json.is_object() ? json : Json::object();
}

std::string TextOf(const Json &json) { return json.is_string() ? json.get<std::string>() : ""; }

Json Describe(Json &view) {
    Json node;
    node["id"] = view["id"];
    node["alive"] = TextOf(view["state"]) != "lost" && TextOf(view["state"]) != "unreachable";
    for (const char *amounts : {"capacity", "available"}) {
        node[amounts] = view[amounts].is_object() ? view[amounts] : Json::object();
    }
    node["labels"] = Json::object();
    for (const auto &label : view["labels"].items()) {
        std::string values = TextOf(label.value());
        Json &list = node["labels"][label.key()] = Json::array();
        for (Bytes rest = values; !rest.empty();) list.push_back(std::string(Cut(rest, ',')));
    }
    return node;
}

}  // namespace

std::string JsonText(Bytes json, const char *member) { return TextOf(ParseObject(json)[member]); }

std::string JsonOfTexts(const std::vector<std::pair<const char *, std::string>> &members) {
    Json json = Json::object();
    for (const auto &[name, text] : members) {
        if (!text.empty()) json[name] = text;
    }
    return json.dump();
}

OutputPart ParseOutputPart(Bytes line, Bytes earlier_cursors, const std::string &own_node) {
    Json json = ParseObject(line), cursors = ParseObject(earlier_cursors);
    const std::string node = TextOf(json.at("node"));
    cursors[node] = json["cursor"];
    // The daemon forgets the job's other nodes when the job is over.
    for (const Json &other : json["nodes"]) cursors.emplace(TextOf(other), nullptr);
    OutputPart part{{}, cursors.dump()};
    for (Json &piece : json["pieces"]) {
        const std::string type = TextOf(piece["class"]);
        const int pid = piece.value("pid", 0);
        std::string prefix = type.empty() ? "(" : "(" + type + " ";
        prefix += pid ? "pid=" + std::to_string(pid) : "starting";
        prefix += node == own_node ? ") " : ", node=" + node + ") ";
        part.pieces.push_back({prefix, TextOf(piece["stream"]) == "err" ? 2 : 1, piece["size"].get<size_t>()});
    }
    return part;
}

std::string WithReadyNodes(Bytes cursors, Bytes page) {
    Json all = ParseObject(cursors), response = ParseObject(page);
    for (Json &view : response["items"]) {
        if (TextOf(view["state"]) == "ready") all.emplace(TextOf(view["id"]), nullptr);
    }
    return all.dump();
}

Error ApiError(int status, Bytes body) {
    Json json = ParseObject(body);
    if (yr_code code = json["code"].is_number_integer() ? json["code"].get<yr_code>() : 0) {
        return {code, TextOf(json["message"])};
    }
    return {YR_UNREACHABLE, "HTTP status " + std::to_string(status) + ": " + std::string(Trim(body.substr(0, 500)))};
}

std::string ListNodes(const std::function<std::string(size_t)> &page) {
    Json nodes = Json::array();
    for (;;) {
        Json response = ParseObject(page(nodes.size()));
        for (Json &view : response["items"]) nodes.push_back(Describe(view));
        if (response["items"].empty() || nodes.size() >= response["total"].get<size_t>()) return nodes.dump();
    }
}

std::string NodeAddress(Bytes page, const std::string &id) {
    Json response = ParseObject(page);
    for (Json &view : response["items"]) {
        if (TextOf(view["id"]) == id) return TextOf(view["address"]);
    }
    return {};
}

std::vector<std::string> OtherReadyNodes(Bytes page, const std::string &id) {
    Json response = ParseObject(page);
    std::vector<std::string> addresses;
    for (Json &view : response["items"]) {
        if (TextOf(view["id"]) != id && TextOf(view["state"]) == "ready") addresses.push_back(TextOf(view["address"]));
    }
    return addresses;
}

std::string PendingReason(Bytes json) {
    Json response = ParseObject(json);
    if (TextOf(response["state"]) == "queued") return TextOf(response["reason"]);
    if (response.contains("queued")) return TextOf(response["queued"]);
    for (const Json &step : response["trail"]) {  // nodes up to 0.1.0 lack that field
        std::string line = TextOf(step);
        if (line.find(" is queued: ") != line.npos) return std::string(Trim(line));
    }
    return {};
}

std::string WithOwnDirectory(Bytes runtime_env, const std::string &parent, int64_t quota_mib) {
    Json env = ParseObject(runtime_env);
    env["own_dir"]["parent"] = parent;
    env["own_dir"]["quota_mb"] = quota_mib;
    return env.dump();
}

std::string PythonException(Bytes pickle) {
    Writer value;
    value.U64(YR_KIND_PICKLE).U64(pickle.size()).Append(pickle);
    char *packed = nullptr;
    size_t size = 0;
    Defer forget([&] { std::free(packed); });
    if (yr_plain_msgpack(value.bytes().data(), value.size(), &packed, &size) == YR_OK) {
        Json fields = Json::from_msgpack(packed, packed + size, true, false);  // format, exception, summary, traceback
        if (fields.is_array() && fields.size() == 4) return TextOf(fields[2]) + "\n\n" + TextOf(fields[3]);
    }
    return "a Python function raised an exception that only Python can read";
}

}  // namespace yr::core
