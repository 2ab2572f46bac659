#include "functions.h"

namespace calls {

std::string EnvWith(const YR::InvokeOptions &options, const std::string &name = "FROM_YAML") {
    return *YR::Get(YR::Function(EnvOf).Options(options).Invoke(name), kPatience);
}

TEST_F(Cluster, ResourcesAreAskedFor) {
    EXPECT_EQ(EnvWith({1, 1}), "yes");
    EXPECT_EQ(EnvWith({.cpuLimit = 1000, .memoryLimit = 1000}), "yes");
    EXPECT_EQ(EnvWith({.cpu = 333,
                       .customResources = {{"nvidia.com/gpu", 0}, {"ssd", 1}},
                       .customExtensions = {{"any", "thing"}}}),
              "yes");
    EXPECT_YR_ERROR(EnvWith({.customResources = {{"ssd", 3}}, .scheduleTimeoutMs = 100}), 1006, "ssd");
    EXPECT_YR_ERROR(Ask(NewTally(0, {16001}), &Tally::Pid), 1006, "dependency instance create failed", "CPU");
    NewTally(0, {.customResources = {{"ssd", 2}}}).GetInstanceId();
    EXPECT_YR_ERROR(NewTally(0, {.customResources = {{"ssd", 1}}, .scheduleTimeoutMs = 100}).Export(), 1002,
                    "resources not enough", "ssd");
}

TEST_F(Cluster, BadOptionsAreRefused) {
    EXPECT_YR_ERROR(YR::Function(Plus).Options({.retryTimes = 11}), 1001, "invalid opts retryTimes: 11");
    EXPECT_YR_ERROR(EnvWith({.cpuLimit = 499}), 1001, "cpuLimit");
    EXPECT_YR_ERROR(EnvWith({.memoryLimit = -1}), 1001, "memoryLimit");
    for (const char *bad : {"0", "-1", "1001", "many"})
        EXPECT_YR_ERROR(EnvWith(Extended(YR::CONCURRENCY_KEY, bad)), 1001, "invalid opts concurrency");
    EXPECT_YR_ERROR(EnvWith(Extended("DELEGATE_DIRECTORY_QUOTA", "much")), 1001, "DELEGATE_DIRECTORY_QUOTA");
    EXPECT_YR_ERROR(EnvWith({.podLabels = {{"-x", ""}}}), 1001, "label");
    EXPECT_YR_ERROR(NewTally(0, {.recoverRetryTimes = -1}), 1001, "recoverRetryTimes");
    EXPECT_YR_ERROR(NewTally(0, {.retryChecker = [](const YR::Exception &) noexcept { return true; }}), 1001,
                    "not yet supported for stateful functions");
    EXPECT_YR_ERROR(EnvWith({.scheduleAffinities = {YR::Affinity("Rack", YR::REQUIRED, {})}}), 1001,
                    "affinity kind or type not supported");
    EXPECT_YR_ERROR(EnvWith({.scheduleAffinities = {YR::ResourceRequiredAffinity(YR::LabelOperator("Near", "x"))}}),
                    1001, "label type not supported");
}

std::string NestedEnvOf(std::string name) { return Remote(EnvOf, name); }
std::string WorkingDirectory() { return fs::current_path(); }
YR_INVOKE(NestedEnvOf, WorkingDirectory)

TEST_F(Cluster, WorkersHaveTheEnvironmentThatWasAskedFor) {
    Restart({.customEnvs = {{"LD_LIBRARY_PATH", "${LD_LIBRARY_PATH}:${YR_FUNCTION_LIB_PATH}/more"}, {"A", "job"}}});
    const std::string path = Remote(NestedEnvOf, std::string("LD_LIBRARY_PATH"));
    EXPECT_NE(path.find(Built("functions/more")), path.npos) << path;
    EXPECT_EQ(path.find('$'), path.npos) << path;
    EXPECT_EQ(Remote(WorkingDirectory), Built("functions"));

    YR::InvokeOptions options = Extended("DELEGATE_DIRECTORY_INFO", Here("."));
    EXPECT_EQ(EnvWith(options, "A"), "job");
    options.runtimeEnv.Set("env_vars", std::map<std::string, std::string>{{"A", "runtime"}});
    EXPECT_EQ(EnvWith(options, "A"), "runtime");
    options.envVars["A"] = "call";
    const auto tally = NewTally(0, options);
    EXPECT_EQ(Ask(tally, &Tally::Env, std::string("A")), "call");
    EXPECT_TRUE(fs::equivalent(Ask(tally, &Tally::Env, std::string("INSTANCE_WORK_DIR")) + "/..", "."));

    Restart({.workingDir = "."});
    EXPECT_EQ(Remote(WorkingDirectory), WorkingDirectory());
}

TEST(RuntimeEnv, HoldsJson) {
    YR::RuntimeEnv env;
    env.SetJsonStr("n", "7");
    EXPECT_EQ(env.Get<int>("n"), 7);
    EXPECT_YR_ERROR(env.Get<std::string>("n"), 1001, "Failed to get the field n: ");
    EXPECT_YR_ERROR(env.GetJsonStr("m"), 1001, "The field m not found.");
    EXPECT_YR_ERROR(env.SetJsonStr("m", "{"), 1001, "Failed to set the field m by json string: ");
    EXPECT_YR_ERROR(env.Set("m", "\xff"), 1001, "Failed to set the field m: ");
    EXPECT_TRUE(env.Remove("n") && !env.Remove("n") && env.Empty());
}

TEST_F(Cluster, RuntimeEnvIsCheckedAndApplied) {
    const auto with = [](const std::map<std::string, std::string> &fields, const char *variable = "") {
        YR::InvokeOptions options;
        for (const auto &[name, json] : fields) options.runtimeEnv.SetJsonStr(name, json);
        return EnvWith(options, variable);
    };
    EXPECT_TRUE(fs::is_directory(
        with({{"shared_dir", R"({"name": "d", "TTL": 1})"}, {"unknown", "1"}}, "SHARED_DIRECTORY_PATH")));
    EXPECT_EQ(with({{"venv", R"({"name": "v", "path": {"site_package_path": "/site"}})"}}, "PYTHONPATH"), "/site");
    EXPECT_YR_ERROR(with({{"pip", "[]"}, {"venv", "{}"}}), 1001, "cannot both be specified");
    EXPECT_YR_ERROR(with({{"pip", "1"}}), 1001, "pip");
    EXPECT_YR_ERROR(with({{"venv", R"({"name": "-"})"}}), 1001, "name");
    EXPECT_YR_ERROR(with({{"venv", R"({"size": 1})"}}), 1001, "size");
    EXPECT_YR_ERROR(with({{"venv", R"({"dependencies": {"pypi": ["a|b"]}})"}}), 1001, "a|b");
    EXPECT_YR_ERROR(with({{"shared_dir", "{}"}}), 1001, "name");
    EXPECT_YR_ERROR(with({{"conda", R"("missing.yml")"}}), 1001, "conda");
}

// The second node has the label zone=far.
TEST(Scenario, TwoNodes) {
    YR::Init(YR::Config{});
    std::string far;
    ASSERT_TRUE(Eventually([&] {
        for (auto &node : YR::Nodes()) {
            if (node.alive && node.labels["zone"] == std::vector<std::string>{"far"} && node.resources["ssd"] == 2)
                far = node.id;
        }
        return !far.empty();
    }));
    const auto by = [](const YR::Affinity &rule) { return YR::InvokeOptions{}.AddAffinity(rule); };
    auto there = by(YR::ResourceRequiredAffinity(YR::LabelInOperator("zone", {"far"})));
    EXPECT_EQ(EnvWith(there, "NODE_ID"), far);
    EXPECT_NE(EnvWith(by(YR::ResourceRequiredAntiAffinity(YR::LabelExistsOperator("zone"))), "NODE_ID"), far);

    const std::string large(8 << 20, 'x');
    EXPECT_TRUE(*YR::Get(YR::Function(Mirror).Options(there).Invoke(YR::Put(large))) == large);

    there.labels = {"role:anchor"};
    there.recoverRetryTimes = 1;
    const auto tally = NewTally(1, there);
    EXPECT_EQ(Ask(tally, &Tally::AddAll, Refs{YR::Put(2)}), 3);
    EXPECT_EQ(EnvWith(by(YR::InstanceRequiredAffinity(YR::LabelInOperator("role", {"anchor"}))), "NODE_ID"), far);
    Ask(tally, &Tally::Save);
    const int pid = Ask(tally, &Tally::Pid);
    kill(pid, SIGKILL);
    ASSERT_TRUE(Ends(pid));
    EXPECT_EQ(Ask(tally, &Tally::Add, 1), 4);
    EXPECT_YR_ERROR(Ask(tally, &Tally::Raise, SIGSEGV), 2002, "SIGSEGV", "stack trace");

    auto nowhere = by(YR::ResourcePreferredAffinity(YR::LabelExistsOperator("moon")));
    EXPECT_EQ(EnvWith(nowhere), "yes");
    nowhere.preferredAntiOtherLabels = true;
    nowhere.scheduleTimeoutMs = 100;
    EXPECT_THROW(NewTally(0, nowhere).Export(), YR::Exception);
}

}  // namespace calls
