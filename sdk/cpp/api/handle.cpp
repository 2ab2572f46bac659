// Making, finding, passing on and ending instances.
#include <atomic>
#include <thread>

#include "api/cluster.h"
#include "api/errors.h"
#include "api/options.h"
#include "api/text.h"
#include "api/values.h"
#include "api/worker.h"
#include "yr/api/named_instance.h"

namespace YR::internal {
namespace {

constexpr size_t kMaxNamedId = 64;
constexpr int64_t kKillTimeoutMs = 30000;
constexpr char kLanguageKey[] = "targetLanguage";

std::string NamedId(const std::string &name, const std::string &ns) {
    const std::string id = ns + "-" + name;
    if (id.size() > kMaxNamedId)
        throw Exception(YR_INVALID,
                        "the instance id " + id + " has " + std::to_string(id.size()) + " bytes, and may have 64");
    return id;
}

// With `wait` the grace period limits how long it takes.
void Kill(Runtime &runtime, const std::string &instance, bool wait) {
    const yr_id id = runtime.InstanceId(instance);
    const yr_code code = yr_kill(runtime.session(), &id, wait, wait ? YR_FOREVER : kKillTimeoutMs);
    if (code == YR_TIMEOUT) throw Exception(YR_UNREACHABLE, "Request timeout, failed to kill instance " + instance);
    if (code != YR_NO_INSTANCE && code != YR_EXITED && code != YR_CLOSED) Require(code);
}

bool IsText(const msgpack::object &value) {
    return value.type == msgpack::type::STR || value.type == msgpack::type::BIN;
}

}  // namespace

Handle Handle::Create(const FuncMeta &meta, const SharedOptions &shared, const Arguments &args) {
    const auto runtime = GetRuntime();
    const InvokeOptions &options = OrDefault(shared);
    SettingList settings = InstanceSettings(runtime->config(), meta, options);
    SettingList range;
    Handle handle;
    handle.class_ = meta.className;
    handle.urn_ = UrnOf(runtime->config(), meta);
    handle.language_ = LanguageName(meta.language);
    handle.ordered_ = IsOrdered(options);
    if (IsRange(options)) {
        static std::atomic<uint64_t> ranges;
        range = RangeSettings(options);
        handle.range_ = "range-" + runtime->Info("prefix") + "-" + std::to_string(++ranges);
        settings.Add("group", handle.range_);
    } else if (!meta.name.empty()) {
        const std::string ns = meta.ns.empty() ? runtime->Info("namespace") : meta.ns;
        handle.key_ = NamedId(meta.name, ns);
        handle.mayBeAlias_ = true;
        settings.Add("name", meta.name);
        settings.Add("namespace", ns);
        settings.Switch("get_if_exists", true);
        settings.Add(kNamedIdOption, handle.key_);
    }

    auto view = settings.View();
    yr_id id;
    yr_target target = 0;
    Require(yr_create(runtime->session(), view.data(), view.size(), ArgumentsValue(args).get(), &id, &target));
    handle.id_ = FormatId(id);
    if (handle.key_.empty()) handle.key_ = handle.id_;
    runtime->log().Write(Log::kDebug, "instance " + handle.id_ + " by " + meta.funcName);
    if (!options.groupName.empty()) runtime->Record(options.groupName, handle.id_);
    if (!handle.range_.empty()) {
        view = range.View();
        Require(yr_group_start(runtime->session(), handle.range_.c_str(), view.data(), view.size()));
    }
    return handle;
}

Handle Handle::CreateLocal(const FuncMeta &meta, const SharedOptions &options, LocalCall factory) {
    if (IsRange(OrDefault(options))) throw Exception(YR_MISUSE, "local mode does not support instanceRange");
    Handle handle(
        GetLocalModeRuntime()->Create(std::move(factory), meta.name.empty() ? "" : NamedId(meta.name, meta.ns)));
    handle.local_ = true;
    return handle;
}

Handle Handle::Find(const std::string &name, const std::string &ns, int timeoutSec) {
    CheckInitialized();
    if (name.empty()) throw Exception(YR_INVALID, "name should not be empty");
    if (timeoutSec < 0) throw Exception(YR_INVALID, "timeout should be greater than 0");
    const std::string space = ns.empty() && !IsLocalMode() ? GetRuntime()->Info("namespace") : ns;
    Handle handle(NamedId(name, space));
    const Exception notFound(YR_TIMEOUT, "get instance timeout, instance id: " + handle.key_);
    if (IsLocalMode()) {
        if (!GetLocalModeRuntime()->Has(handle.key_)) throw notFound;
        return handle;
    }
    yr_found found{};
    const yr_code code =
        yr_lookup(GetRuntime()->session(), name.c_str(), space.c_str(), ToMilliseconds(timeoutSec), &found);
    if (code == YR_NO_INSTANCE) throw notFound;
    Require(code);
    handle.id_ = FormatId(found.instance);
    handle.class_ = found.title;
    handle.language_ = found.language;
    handle.ordered_ = found.ordered;
    return handle;
}

const std::string &Handle::Callee() const {
    CheckInitialized();
    THROW_WHEN_IS_RANGE(!range_.empty());
    return id_;
}

// Returns the id for other processes. Waiting for a member of a group that was not invoked would never end.
std::string Handle::Await() const {
    if (local_) throw Exception(YR_MISUSE, "a local instance has no id in the cluster");
    const auto runtime = GetRuntime();
    if (runtime->IsRecorded(id_)) return id_;
    const yr_id id = runtime->InstanceId(Callee());
    yr_id real = id;
    if (runtime->Info("instance") != FormatId(id))
        Require(yr_instance_wait(runtime->session(), &id, YR_FOREVER, &real));
    return FormatId(real);
}

const std::string Handle::GetInstanceId() const {
    const std::string real = Await();
    return ParseId(key_) ? real : key_;
}

std::vector<std::string> Handle::MemberIds(int timeoutSec) const {
    if (!members_.empty()) return members_;
    yr_id ids[YR_GROUP_MAX];
    size_t count = 0;
    Require(yr_group_wait(GetRuntime()->session(), range_.c_str(), ToMilliseconds(timeoutSec), ids, &count));
    std::vector<std::string> members;
    for (size_t i = 0; i < count; ++i) members.push_back(FormatId(ids[i]));
    return members;
}

std::vector<Handle> Handle::Members(int timeoutSec) const {
    THROW_WHEN_IS_NOT_RANGE(!range_.empty());
    if (timeoutSec < NO_TIMEOUT)
        throw Exception(YR_INVALID, "invalid timeout of GetInstances: " + std::to_string(timeoutSec) +
                                        ", please set the timeout >= -1.");
    Handle member = *this;
    member.range_.clear();
    member.members_.clear();
    std::vector<Handle> members;
    for (const std::string &id : MemberIds(timeoutSec)) {
        member.key_ = member.id_ = id;
        members.push_back(member);
    }
    return members;
}

void Handle::Terminate(bool isSync) const {
    if (ProcessIsEnding()) return;
    if (local_ || IsLocalMode()) return GetLocalModeRuntime()->Terminate(id_);
    const auto runtime = GetRuntime();
    if (range_.empty()) return Kill(*runtime, id_, isSync);
    for (const std::string &member : members_) Kill(*runtime, member, isSync);
    Require(yr_group_end(runtime->session(), range_.c_str()));
}

std::shared_future<void> Handle::AsyncTerminate(bool isSync) const {
    CheckInitialized();
    if (!range_.empty()) throw Exception(YR_MISUSE, "range instance does not support async terminate");
    const auto runtime = local_ || IsLocalMode() ? nullptr : GetRuntime();
    if (!runtime) Terminate();
    // Not std::async, whose future would wait when it is dropped.
    std::packaged_task<void()> kill([runtime, id = id_, isSync] {
        if (runtime) Kill(*runtime, id, isSync);
    });
    auto done = kill.get_future().share();
    std::thread(std::move(kill)).detach();
    return done;
}

FormattedMap Handle::Export() const {
    CheckInitialized();
    if (range_.empty() && !id_.empty()) Await();
    return Pack();
}

FormattedMap Handle::Pack() const {
    if (local_ && !IsLocalMode()) throw Exception(YR_INVALID, "cannot serialize the handle of a local instance");
    FormattedMap fields{{INSTANCE_KEY, key_}, {CLASS_NAME, class_},
                        {FUNCTION_URN, urn_}, {NEED_ORDER, ordered_ ? "true" : "false"},
                        {GROUP_NAME, range_}, {kLanguageKey, language_}};
    if (range_.empty()) {
        fields[INSTANCE_ID] = mayBeAlias_ ? Await() : id_;
    } else {
        fields[GROUP_INS_IDS] = Join(MemberIds(NO_TIMEOUT), ";");
    }
    return fields;
}

void Handle::Import(const FormattedMap &fields) {
    const auto field = [&](const std::string &key, const std::string &otherwise = "") {
        const auto found = fields.find(key);
        return found == fields.end() || found->second.empty() ? otherwise : found->second;
    };
    *this = Handle(field(INSTANCE_KEY, field(INSTANCE_ID)));
    id_ = field(INSTANCE_ID, key_);
    class_ = field(CLASS_NAME);
    urn_ = field(FUNCTION_URN);
    language_ = field(kLanguageKey, "python");
    ordered_ = field(NEED_ORDER) == "true";
    members_ = Split(field(GROUP_INS_IDS), ';');
    if (!members_.empty()) range_ = field(GROUP_NAME);
}

void Handle::Unpack(const msgpack::object &in) {
    if (in.type != msgpack::type::MAP) throw msgpack::type_error();
    FormattedMap fields;
    for (const auto &[key, value] : in.via.map) {
        if (IsText(key) && IsText(value)) fields[key.as<std::string>()] = value.as<std::string>();
    }
    Import(fields);
}

}  // namespace YR::internal
