#include "api/cluster.h"

#include "api/config.h"
#include "api/edition.h"
#include "api/errors.h"
#include "api/options.h"
#include "core/base.h"
#include "yr/api/node.h"
#include "yr/core/objects.h"
#include "yr/core/session.h"

namespace YR {
namespace {

constexpr int64_t kNodesTimeoutMs = 30000, kDevicesTimeoutMs = 9000;
constexpr size_t kIdPrefixSize = 9;

yr_session *OpenSession(const Config &config) {
    const internal::SettingList settings = internal::SessionSettings(config);
    auto view = settings.View();
    view.push_back({"edition", yr_program_edition()});
    yr_session *session = nullptr;
    internal::Require(yr_open(view.data(), view.size(), &session));
    return session;
}

}  // namespace

Runtime::Runtime(const Config &resolved)
    : session_(OpenSession(resolved), yr_free), config_(resolved), log_(resolved, Info("job")) {
    yr::core::Wipe(config_.privateKeyPaaswd, sizeof config_.privateKeyPaaswd);
    // By default, a worker's calls go to the registered function that the worker itself runs.
    if (!config_.isDriver) config_.functionUrn = Info("function");
}

std::string Runtime::Info(const char *name) const {
    const char *value = yr_info(session(), name, 0);
    return value ? value : "";
}

void Runtime::Close() {
    yr_close(session());
    std::atomic_store(&devices_, {});
}

std::shared_ptr<yr_devices> Runtime::Devices() {
    std::lock_guard lock(mutex_);
    if (auto devices = std::atomic_load(&devices_)) return devices;
    yr_devices *opened = nullptr;
    internal::Require(yr_devices_open(session(), kDevicesTimeoutMs, &opened));
    std::shared_ptr<yr_devices> devices(opened, yr_devices_free);
    std::atomic_store(&devices_, devices);
    return devices;
}

// hot: once for each call.
yr_target Runtime::Define(const internal::FuncMeta &meta, const internal::SharedOptions &options) {
    const bool own = meta.language == internal::FUNC_LANG_CPP && meta.funcUrn.empty();
    const std::string qualified =
        own ? "" : meta.funcUrn + '\n' + meta.moduleName + '\n' + meta.className + '\n' + meta.funcName;
    const std::string &name = own ? meta.funcName : qualified;
    {
        std::lock_guard lock(mutex_);
        const auto known = functions_.find(name);
        if (known != functions_.end() && known->second.first == options) return known->second.second;
    }
    const internal::SettingList settings = internal::FunctionSettings(config_, meta, internal::OrDefault(options));
    const auto view = settings.View();
    yr_target target = 0;
    internal::Require(yr_define(session(), view.data(), view.size(), &target));
    std::lock_guard lock(mutex_);
    functions_[name] = {options, target};
    return target;
}

yr_id Runtime::InstanceId(const std::string &text) {
    if (auto id = internal::ParseId(text)) return *id;
    if (text.empty())
        throw Exception::InstanceIdEmptyException(
            "this handle has no instance; assign one from YR::Instance or YR::GetInstance");
    for (size_t dash = text.find('-'); dash != text.npos; dash = text.find('-', dash + 1)) {
        yr_found found{};
        if (yr_lookup(session(), text.c_str() + dash + 1, text.substr(0, dash).c_str(), 0, &found) == YR_OK)
            return found.instance;
    }
    throw Exception(ERR_INSTANCE_NOT_FOUND, CORE_, "there is no instance " + text);
}

void Runtime::Record(const std::string &group, const std::string &instance) {
    std::lock_guard lock(mutex_);
    recorded_[instance] = group;
}

bool Runtime::IsRecorded(const std::string &instance) {
    std::lock_guard lock(mutex_);
    return recorded_.count(instance) != 0;
}

std::vector<std::string> Runtime::TakeRecorded(const std::string &group) {
    std::lock_guard lock(mutex_);
    std::vector<std::string> members;
    for (const auto &[instance, its] : recorded_) {
        if (its == group) members.push_back(instance);
    }
    for (const auto &instance : members) recorded_.erase(instance);
    return members;
}

std::vector<Node> Nodes() {
    yr_view response{};
    internal::Require(yr_nodes(internal::GetRuntime()->session(), kNodesTimeoutMs, &response));
    const std::string text(static_cast<const char *>(response.data), response.size);
    yr_view_release(&response);
    std::vector<Node> nodes;
    for (const auto &entry : nlohmann::json::parse(text)) {
        Node &node = nodes.emplace_back();
        entry.at("id").get_to(node.id);
        entry.at("alive").get_to(node.alive);
        entry.at("capacity").get_to(node.resources);
        entry.at("labels").get_to(node.labels);
    }
    return nodes;
}

namespace internal {

ClusterReference::ClusterReference(std::shared_ptr<Runtime> counter, std::string text)
    : Reference{std::move(text), false}, runtime(std::move(counter)) {}

ClusterReference::~ClusterReference() {
    if (!runtime) return;
    yr_id counted;
    id.copy(counted.text, YR_ID_SIZE);
    yr_release(runtime->session(), &counted, 1);
}

Ref Adopt(std::shared_ptr<Runtime> runtime, const yr_id &id) {
    return std::make_shared<ClusterReference>(std::move(runtime), FormatId(id));
}

Ref Refer(const std::string &id, bool local) {
    CheckInitialized();
    if (id.empty()) return nullptr;
    if (local || IsLocalMode()) return GetLocalModeRuntime()->Find(id);
    const auto parsed = ParseId(id);
    if (!parsed) return std::make_shared<ClusterReference>(nullptr, id);
    auto runtime = GetRuntime();
    yr_retain(runtime->session(), &*parsed, 1);
    return Adopt(std::move(runtime), *parsed);
}

std::optional<yr_id> ParseId(const std::string &text) {
    if (text.size() != YR_ID_SIZE) return std::nullopt;
    yr_id id;
    for (size_t i = 0; i < YR_ID_SIZE; ++i) {
        const char c = id.text[i] = text[i];
        const bool hex = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
        const bool word = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '-' || c == '_';
        if (!hex && !(word && i < kIdPrefixSize)) return std::nullopt;
    }
    return id;
}

yr_id IdOf(const Ref &ref) {
    if (!ref) throw Exception(YR_INVALID, "this ObjectRef is empty; assign one from Invoke or Put");
    if (ref->local) throw Exception(YR_INVALID, "cannot serialize local object ref");
    if (!static_cast<const ClusterReference &>(*ref).runtime)
        throw Exception(YR_INVALID, "\"" + ref->id + "\" is no id of an object");
    yr_id id;
    ref->id.copy(id.text, YR_ID_SIZE);
    return id;
}

std::vector<yr_id> IdsOf(const std::vector<Ref> &refs) {
    std::vector<yr_id> ids;
    ids.reserve(refs.size());
    for (const Ref &ref : refs) ids.push_back(IdOf(ref));
    return ids;
}

}  // namespace internal
}  // namespace YR
