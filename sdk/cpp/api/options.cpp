#include "api/options.h"

#include "api/errors.h"
#include "yr/core/calls.h"

namespace YR {
namespace {

void CheckLimit(const char *name, int limit, int request) {
    if (limit < 0 || (limit > 0 && limit < request)) {
        throw Exception(YR_INVALID, std::string("invalid opts ") + name + "Limit: " + std::to_string(limit) +
                                        ", please set it to 0 or to at least " + name);
    }
}

}  // namespace

void InvokeOptions::CheckOptionsValid() {
    if (retryTimes > MAX_OPTIONS_RETRY_TIME) {
        throw Exception(YR_INVALID,
                        "invalid opts retryTimes: " + std::to_string(retryTimes) + ", please set it to 0 to 10");
    }
    if (retryChecker && retryTimes == 0) std::fputs("yr: retryChecker has no effect while retryTimes is 0\n", stderr);
    if (internal::IsRange(*this)) {
        if (instanceRange.min <= 0 || instanceRange.max < instanceRange.min) {
            throw Exception(YR_INVALID,
                            "invalid instanceRange, min is: " + std::to_string(instanceRange.min) +
                                ", max is: " + std::to_string(instanceRange.max) +
                                ", please set the min and the max as follows: max = min = -1 or max >= min > 0.");
        }
        if (!groupName.empty()) {
            throw Exception(YR_INVALID,
                            "gang scheduling and range scheduling cannot be used at the same time, please set "
                            "groupName or instanceRange");
        }
    }
    CheckLimit("cpu", cpuLimit, cpu);
    CheckLimit("memory", memoryLimit, memory);
}

InvokeOptions &InvokeOptions::AddAffinity(std::list<Affinity> affinities) {
    scheduleAffinities.splice(scheduleAffinities.end(), affinities);
    return *this;
}

InvokeOptions &InvokeOptions::AddAffinity(Affinity rule) {
    scheduleAffinities.push_back(std::move(rule));
    return *this;
}

namespace internal {
namespace {

using Spellings = std::initializer_list<std::pair<const std::string &, const char *>>;

std::string Respell(const std::string &word, Spellings spellings, const char *refusal) {
    for (const auto &[ours, cores] : spellings) {
        if (word == ours) return cores;
    }
    throw Exception(YR_INVALID, refusal + (": " + word));
}

void AddRule(SettingList &s, const Affinity &rule) {
    constexpr char unknown[] = "affinity kind or type not supported";
    const auto kind = Respell(rule.GetAffinityKind(), {{RESOURCE, "resource"}, {INSTANCE, "instance"}}, unknown);
    const auto type = Respell(rule.GetAffinityType(),
                              {{PREFERRED, "preferred"},
                               {PREFERRED_ANTI, "preferred_anti"},
                               {REQUIRED, "required"},
                               {REQUIRED_ANTI, "required_anti"}},
                              unknown);
    s.Add("affinity", kind + " " + type);
    if (const std::string scope = rule.GetAffinityScope(); !scope.empty()) {
        s.Add("affinity.scope", Respell(scope, {{AFFINITYSCOPE_POD, "pod"}, {AFFINITYSCOPE_NODE, "node"}},
                                        "affinity scope not supported"));
    }
    for (const LabelOperator &test : rule.GetLabelOperators()) {
        const auto op = Respell(test.GetOperatorType(),
                                {{LABEL_IN, "in"},
                                 {LABEL_NOT_IN, "not_in"},
                                 {LABEL_EXISTS, "exists"},
                                 {LABEL_DOES_NOT_EXIST, "not_exists"}},
                                "label type not supported");
        s.Add("affinity." + op, test.GetKey());
        for (const auto &value : test.GetValues()) s.Add("affinity.value", value);
    }
}

LabelOperator HasLabel(const std::string &label) {
    const size_t colon = label.find(':');
    if (colon == label.npos) return LabelExistsOperator(label);
    return LabelInOperator(label.substr(0, colon), {label.substr(colon + 1)});
}

void AddPlacement(SettingList &s, const InvokeOptions &o) {
    s.Number("cpu", o.cpu);
    s.Number("memory", o.memory);
    for (const auto &[name, amount] : o.customResources) {
        if (amount != 0) s.Add("resource." + name, nlohmann::json(amount).dump());  // whatever the locale
    }
    s.Number("schedule_timeout_ms", o.scheduleTimeoutMs);
    s.Switch("preemptible", o.preemptedAllowed);
    s.Each("pod_label.", o.podLabels);
    for (const auto &label : o.labels) s.Add("label", label);
    if (o.scheduleAffinities.empty() && o.affinity.empty()) return;
    for (const auto &rule : o.scheduleAffinities) AddRule(s, rule);
    for (const auto &[label, type] : o.affinity) AddRule(s, Affinity(INSTANCE, type, {HasLabel(label)}));
    s.Switch("preferred_in_order", o.preferredPriority);
    s.Switch("required_in_order", o.requiredPriority);
    s.Switch("preferred_or_fail", o.preferredAntiOtherLabels);
}

SettingList CommonSettings(const Config &config, const FuncMeta &meta, const InvokeOptions &o) {
    if (meta.funcName.empty()) throw Exception(YR_INVALID, FUNCTION_NOT_REGISTERED_ERROR_MSG);
    CheckUrn(meta.funcUrn);
    if (o.recoverRetryTimes < 0) {
        throw Exception(YR_INVALID, "invalid opts recoverRetryTimes: " + std::to_string(o.recoverRetryTimes) +
                                        ", please set it to 0 or more");
    }
    SettingList s;
    s.Add("language", LanguageName(meta.language));
    s.Text("module", meta.language == FUNC_LANG_PYTHON ? meta.moduleName : meta.className);
    s.Text("function", UrnOf(config, meta));
    s.Each("extension.", o.customExtensions);
    if (o.cpuLimit > 0) s.Add("extension.cpu_limit", std::to_string(o.cpuLimit));
    if (o.memoryLimit > 0) s.Add("extension.mem_limit", std::to_string(o.memoryLimit));
    s.Each("env.", o.envVars);
    if (o.debug.enable) s.Add("env.YR_DEBUG", "1");
    if (!o.runtimeEnv.Empty()) s.Add("runtime_env", RuntimeEnvJson(o.runtimeEnv, meta.language));
    AddPlacement(s, o);
    return s;
}

std::string Extension(const InvokeOptions &o, const std::string &name) {
    const auto found = o.customExtensions.find(name);
    return found == o.customExtensions.end() ? "" : found->second;
}

}  // namespace

SharedOptions CheckOptions(InvokeOptions options, bool stateful) {
    if (stateful && options.retryChecker)
        throw Exception(YR_INVALID, "retry checker is not yet supported for stateful functions");
    options.CheckOptionsValid();
    return std::make_shared<InvokeOptions>(std::move(options));
}

const InvokeOptions &OrDefault(const SharedOptions &options) {
    static const auto *const defaults = new InvokeOptions;
    return options ? *options : *defaults;
}

bool IsRange(const InvokeOptions &o) {
    return o.instanceRange.min != DEFAULT_INSTANCE_RANGE_NUM || o.instanceRange.max != DEFAULT_INSTANCE_RANGE_NUM;
}

bool IsOrdered(const InvokeOptions &o) {
    const std::string concurrency = Extension(o, CONCURRENCY_KEY);
    return o.needOrder || concurrency.empty() || concurrency == "1";
}

const char *LanguageName(FunctionLanguage language) {
    constexpr const char *names[] = {"cpp", "python", "java", "go"};
    return names[language];
}

const std::string &UrnOf(const Config &config, const FuncMeta &meta) {
    if (!meta.funcUrn.empty() || meta.language == FUNC_LANG_GO) return meta.funcUrn;
    if (meta.language == FUNC_LANG_PYTHON) return config.pythonFunctionUrn;
    return meta.language == FUNC_LANG_JAVA ? config.javaFunctionUrn : config.functionUrn;
}

SettingList FunctionSettings(const Config &config, const FuncMeta &meta, const InvokeOptions &o) {
    SettingList s = CommonSettings(config, meta, o);
    s.Add("symbol", meta.funcName);
    s.Number("priority", std::max<int64_t>(std::min<size_t>(o.priority, INT32_MAX), o.instancePriority));
    s.Number("retry_times", o.retryChecker ? 0 : o.retryTimes);  // with a checker the caller retries
    return s;
}

SettingList InstanceSettings(const Config &config, const FuncMeta &meta, const InvokeOptions &o) {
    SettingList s = CommonSettings(config, meta, o);
    if (meta.language == FUNC_LANG_PYTHON) s.Add("symbol", meta.className);
    if (meta.language == FUNC_LANG_GO) s.Add("symbol", meta.funcName);
    if (meta.language == FUNC_LANG_CPP) {
        s.Add("symbol", meta.funcName);
        s.Text("title", meta.className);
    }
    s.Number("priority", o.instancePriority);
    s.Number("recover_retry_times", Extension(o, "ReliabilityType") == "low" ? 0 : o.recoverRetryTimes);
    s.Switch("ordered", IsOrdered(o));
    s.Text("group", o.groupName);
    if (o.timeout > 0 && Extension(o, "init_call_timeout").empty()) s.Number("extension.init_call_timeout", o.timeout);
    return s;
}

SettingList RangeSettings(const InvokeOptions &o) {
    const InstanceRange &range = o.instanceRange;
    const int64_t timeout = range.rangeOpts.timeout;
    if (range.step <= 0) {
        throw Exception(YR_INVALID, "invalid instanceRange step, step is: " + std::to_string(range.step) +
                                        ", please set the step > 0.");
    }
    if (timeout < NO_TIMEOUT) {
        throw Exception(YR_INVALID, "invalid instanceRange timeout, timeout is: " + std::to_string(timeout) +
                                        ", please set the timeout >= -1.");
    }
    if (range.max > YR_GROUP_MAX) throw Exception(YR_INVALID, "invalid instanceRange, please set the max <= 256.");
    if (Extension(o, "lifecycle") == "detached")
        throw Exception(YR_INVALID, "the instances of a range cannot be detached");
    SettingList s;
    s.Number("min", range.min);
    s.Number("max", range.max);
    s.Number("step", range.step);
    s.Number("timeout_ms", timeout < 0 ? YR_FOREVER : timeout * S_TO_MS);
    s.Switch("same_lifecycle", range.sameLifecycle);
    return s;
}

}  // namespace internal
}  // namespace YR
