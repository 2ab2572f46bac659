#include "core/options.h"

#include <optional>

#include "core/fields.h"
#include "core/json.h"

namespace yr::core {
namespace {

namespace F = pb::Options;

enum Scope { kFunctions = 1, kInstances = 2, kBoth = 3 };

struct Number {
    uint32_t field;
    Scope scope;
    int64_t least = 0, most = INT32_MAX;
};

constexpr std::pair<Bytes, Number> kIntegers[] = {
    {"priority", {F::kPriority, kBoth, INT32_MIN}},
    {"schedule_timeout_ms", {F::kScheduleTimeoutMs, kBoth, -1, INT64_MAX}},
    {"concurrency", {F::kConcurrency, kBoth, 1}},
    {"bundle", {F::kBundle, kBoth}},
    {"retry_times", {F::kRetryTimes, kFunctions}},
    {"min_instances", {F::kMinInstances, kFunctions}},
    {"max_instances", {F::kMaxInstances, kFunctions, -1}},
    {"recover_retry_times", {F::kRecoverRetryTimes, kInstances}},
};
constexpr std::pair<Bytes, Number> kSwitches[] = {
    {"preemptible", {F::kPreemptible, kBoth}},
    {"preferred_in_order", {F::kPreferredInOrder, kBoth}},
    {"required_in_order", {F::kRequiredInOrder, kBoth}},
    {"preferred_or_fail", {F::kPreferredOrFail, kBoth}},
    {"get_if_exists", {F::kGetIfExists, kInstances}},
    {"detached", {F::kDetached, kInstances}},
    {"ordered", {F::kOrdered, kInstances}},
};
constexpr std::pair<Bytes, uint32_t> kTexts[] = {
    {"function", F::kFunction},
    {"handler", F::kHandler},
    {"runtime", F::kRuntime},

    {"resource_group", F::kResourceGroup},
    {"label", F::kLabels},
};

constexpr std::pair<Bytes, int> kRuleKinds[] = {{"resource", 10}, {"instance", 20}};
constexpr std::pair<Bytes, int> kRuleTypes[] = {
    {"preferred", 1}, {"preferred_anti", 2}, {"required", 3}, {"required_anti", 4}};
constexpr std::pair<Bytes, int> kRuleScopes[] = {{"", 0}, {"pod", 1}, {"node", 2}};
constexpr std::pair<Bytes, int> kTests[] = {{"in", 1}, {"not_in", 2}, {"exists", 3}, {"not_exists", 4}};

constexpr double kDefaultAmount = 500;
constexpr int64_t kScheduleTimeoutMs = 30'000, kRecoverTimeoutMs = 600'000;
constexpr int64_t kMaxConcurrency = 1000, kDefaultQuotaMiB = 512, kMaxQuotaMiB = 1 << 20;
constexpr size_t kMaxPodLabels = 5, kMaxPodLabel = 63;

bool IsPodLabel(Bytes text) {
    constexpr Bytes kAlphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-";
    return !text.empty() && text.size() <= kMaxPodLabel && text.find_first_not_of(kAlphabet) == text.npos &&
           text.front() != '-' && text.back() != '-';
}

class Parser {
public:
    Parser(Options &options, Options::For what)
        : options_(options), scope_(what == Options::kInstance ? kInstances : kFunctions) {
        Set({F::kRecoverTimeoutMs, kInstances}, kRecoverTimeoutMs);
        Set({F::kGraceMs, kInstances}, -1);
    }

    void Apply(const Setting &setting) {
        const std::pair<Bytes, std::string *> kept[] = {{"language", &options_.language},
                                                        {"title", &options_.title},
                                                        {"descriptor", &options_.descriptor},
                                                        {"group", &options_.group},
                                                        {"name", &options_.name},
                                                        {"namespace", &options_.name_space},
                                                        {"runtime_env", &options_.runtime_env},
                                                        {"module", &module_},
                                                        {"symbol", &symbol_},
                                                        {"code", &options_.code}};
        if (auto text = Lookup(kept, setting.name)) {
            **text = setting.value;
        } else if (auto field = Lookup(kTexts, setting.name)) {
            options_.wire.Text(*field, setting.value);
        } else if (auto integer = Lookup(kIntegers, setting.name)) {
            Set(*integer, setting.Integer(integer->least, integer->most));
        } else if (auto flag = Lookup(kSwitches, setting.name)) {
            Set(*flag, setting.Switch());
        } else if (setting.name == "cpu" || setting.name == "memory") {
            (setting.name == "cpu" ? cpu_ : memory_) = setting.Amount();
        } else if (setting.Under("resource.") && !setting.key().empty()) {
            if (double amount = setting.Amount()) options_.resources[std::string(setting.key())] = amount;
        } else if (setting.Under("env.")) {
            options_.wire.Entry(F::kEnvVars, setting.key(), setting.value);
        } else if (setting.Under("extension.")) {
            Extend(setting);
        } else if (setting.Under("pod_label.")) {
            CheckPodLabel(setting);
        } else if (setting.name == "affinity") {
            BeginRule(setting);
        } else if (setting.Under("affinity.")) {
            ContinueRule(setting);
        } else {
            setting.Unknown();
        }
    }

    void Finish() {
        if (module_.empty() && symbol_.empty()) throw Error(YR_INVALID, "the name of the function or class is empty");
        options_.symbol = ProtoWriter().Text(pb::Symbol::kModule, module_).Text(pb::Symbol::kName, symbol_).bytes();
        if (options_.title.empty())
            options_.title = module_ + (module_.empty() || symbol_.empty() ? "" : ".") + symbol_;

        ProtoWriter &wire = options_.wire;
        if (own_directory_) options_.runtime_env = WithOwnDirectory(options_.runtime_env, *own_directory_, quota_mib_);
        wire.Text(F::kRuntimeEnv, options_.runtime_env);
        options_.concurrency = numbers_[F::kConcurrency];
        if (scope_ == kInstances) {
            options_.ordered = numbers_.emplace(F::kOrdered, options_.concurrency == 1).first->second;
            options_.detached = numbers_[F::kDetached];
            if (!options_.name.empty()) wire.Text(F::kName, options_.name).Text(F::kNamespace, options_.name_space);
        }
        if (After(numbers_[F::kScheduleTimeoutMs]) == kNever) numbers_[F::kScheduleTimeoutMs] = -1;
        for (auto [field, value] : numbers_) wire.Int(field, value);
        for (const auto &[name, amount] : options_.resources) wire.Entry(F::kCustomResources, name, amount);
        wire.Double(F::kCpu, options_.resources["CPU"] = cpu_)
            .Double(F::kMemory, options_.resources["Memory"] = memory_);
        for (Rule &rule : rules_) {
            for (const ProtoWriter &test : rule.tests) rule.wire.Item(pb::Affinity::kTests, test.bytes());
            wire.Item(F::kAffinities, rule.wire.bytes());
        }
    }

private:
    struct Rule {
        ProtoWriter wire;
        std::vector<ProtoWriter> tests;
    };

    void Set(const Number &number, int64_t value) {
        if (number.scope & scope_) numbers_[number.field] = value;
    }

    void Extend(Setting setting) {
        const Bytes key = setting.name = setting.key();
        options_.wire.Entry(F::kCustomExtensions, key, setting.value);
        if (key == "Concurrency") {
            setting.name = "opts concurrency";  // programs look for these words in the error
            Set({F::kConcurrency, kBoth}, setting.Integer(1, kMaxConcurrency));
        } else if (key == "cpu_limit" || key == "mem_limit") {
            options_.limited = true;
        } else if (key == "lifecycle") {
            Set({F::kDetached, kInstances}, setting.value == "detached");
        } else if (key == "upgrade") {
            options_.upgrade = setting.value == "true";
        } else if (key == "idle_timeout") {
            Set({F::kIdleTimeoutS, kInstances}, setting.Integer());
        } else if (key == "GRACEFUL_SHUTDOWN_TIME") {
            Set({F::kGraceMs, kInstances}, std::max<int64_t>(-1, setting.Integer() * 1000));
        } else if (key == "RECOVER_RETRY_TIMEOUT") {
            Set({F::kRecoverTimeoutMs, kInstances}, setting.Integer());
        } else if (key == "DELEGATE_DIRECTORY_QUOTA") {
            quota_mib_ = setting.value == "-1" ? -1 : setting.Integer(1, kMaxQuotaMiB);
        } else if (key == "DELEGATE_DIRECTORY_INFO") {
            own_directory_ = setting.value;
        }
    }

    void CheckPodLabel(const Setting &setting) {
        if (++pod_labels_ > kMaxPodLabels) setting.Refuse("at most 5 pod labels");
        if (!IsPodLabel(setting.key()) || !(setting.value.empty() || IsPodLabel(setting.value))) {
            setting.Refuse("1 to 63 letters, digits and inner hyphens in key and value; the value may be empty");
        }
    }

    void BeginRule(const Setting &setting) {
        Bytes words = setting.value;
        const int *kind = Lookup(kRuleKinds, Cut(words, ' ')), *type = Lookup(kRuleTypes, words);
        if (!kind || !type) setting.Refuse("a kind and a type, such as \"resource required\"");
        rules_.emplace_back().wire.Int(pb::Affinity::kKind, *kind).Int(pb::Affinity::kType, *type);
    }

    void ContinueRule(const Setting &setting) {
        if (rules_.empty()) setting.Refuse("\"affinity\" before it");
        Rule &rule = rules_.back();
        if (const int *op = Lookup(kTests, setting.key())) {
            rule.tests.emplace_back().Int(pb::LabelTest::kOp, *op).Text(pb::LabelTest::kKey, setting.value);
        } else if (setting.key() == "value") {
            if (rule.tests.empty()) setting.Refuse("a test before it");
            rule.tests.back().Item(pb::LabelTest::kValues, setting.value);
        } else if (setting.key() == "scope") {
            const int *scope = Lookup(kRuleScopes, setting.value);
            if (!scope) setting.Refuse("pod or node");
            rule.wire.Int(pb::Affinity::kScope, *scope);
        } else {
            setting.Unknown();
        }
    }

    Options &options_;
    const Scope scope_;
    std::string module_, symbol_;
    std::optional<std::string> own_directory_;
    int64_t quota_mib_ = kDefaultQuotaMiB;
    double cpu_ = kDefaultAmount, memory_ = kDefaultAmount;
    std::map<uint32_t, int64_t> numbers_{{F::kConcurrency, 1}, {F::kScheduleTimeoutMs, kScheduleTimeoutMs}};
    std::vector<Rule> rules_;
    size_t pod_labels_ = 0;
};

}  // namespace

Options::Options(For what, const yr_setting *settings, size_t count) {
    Parser parser(*this, what);
    for (size_t i = 0; i < count; i++) parser.Apply(Setting(settings[i]));
    parser.Finish();
}

}  // namespace yr::core
