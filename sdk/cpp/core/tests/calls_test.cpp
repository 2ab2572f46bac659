// Functions, instances and groups, with workers on the same core.
#include <csignal>

#include "core/tests/lab.h"

namespace yr::core::lab {
namespace {

TEST(Calls, ArgumentsAndResultsOfEverySize) {
    Driver driver;
    const yr_target echo = driver.Define("echo");
    EXPECT_EQ(driver.Define("echo"), echo);
    for (size_t size : {0, 1, 2047, 2048, 65520, 65521, 1 << 20, 5 << 20}) {
        const std::string bytes = Pattern(size);
        const Id first = driver.Call(echo, "", bytes), second = driver.Call(echo, "", "", {first});
        yr_release(driver, &first, 1);
        EXPECT_TRUE(driver.Take(second) == bytes) << size;
    }
}

TEST(Calls, PythonBySymbol) {
    Driver driver;
    const yr_target add = driver.Define("add", {{"language", "python"}, {"module", "operator"}});
    EXPECT_EQ(driver.Take(driver.Call(add, "", "\x92\x02\x03")), "\x05");
    EXPECT_HAS(driver.Take(driver.Call(add, "", "\x92\x02\xa1x")), "2002: TypeError");
    const std::string large = "\x91\xc5\xff\xff" + Pattern(65535);
    const yr_target len = driver.Define("len", {{"language", "python"}, {"module", "builtins"}});
    EXPECT_EQ(driver.Take(driver.Call(len, "", large)), "\xcd\xff\xff");
}

TEST(Calls, MoreThanTheCreditKeepTheirOrder) {
    Driver driver;
    const yr_target counter = driver.Create().target;
    for (int i = 0; i < 40'000; i++) {
        const Id id = driver.Call(counter, "count");
        yr_release(driver, &id, 1);
    }
    EXPECT_EQ(driver.Take(driver.Call(counter, "count")), "40001");
}

TEST(Calls, FailuresReachTheCallerAndWhatDependsOnThem) {
    Driver driver;
    const Id failed = driver.Call(driver.Define("nothing"), "");
    EXPECT_EQ(driver.Get(failed), "2002: it did not work");
    EXPECT_EQ(yr_error_detail(), YR_DETAIL_NONE);
    EXPECT_HAS(driver.Take(driver.Call(driver.Define("echo"), "", "", {failed})), "it did not work");
    EXPECT_HAS(driver.Take(driver.Call(driver.Create().target, "die")), "SIGKILL");
    EXPECT_EQ(yr_error_detail(), YR_DETAIL_KILLED);
    EXPECT_HAS(driver.Take(driver.Call(driver.Define("die"), "")), "SIGKILL");
    EXPECT_EQ(yr_error_detail(), YR_DETAIL_KILLED);
    const Id unmade = driver.Create({{"symbol", "nothing"}}).id;
    EXPECT_EQ(yr_instance_wait(driver, &unmade, kTimeoutMs, nullptr), YR_USER_ERROR);
    EXPECT_EQ(yr_error_detail(), YR_DETAIL_CREATE_FAILED);
}

TEST(Calls, NestDeeperThanTheNodeHasCores) {
    Driver driver;
    const yr_target descend = driver.Define("descend", {{"cpu", "2000"}});
    for (Id id : {driver.Call(descend, "", "1234"), driver.Call(descend, "", "1234")})
        EXPECT_EQ(driver.Take(id), "xxxx");
}

TEST(Calls, CancelAndDeadline) {
    Driver driver;
    for (uint32_t flags : {0, +YR_CANCEL_FORCE}) {
        const Id id = driver.Call(driver.Define("await"), "", "/never");
        EXPECT_HAS(driver.Get(id, 20), "4005");
        EXPECT_OK(yr_cancel(driver, &id, 1, flags));
        EXPECT_HAS(driver.Take(id), "has been cancelled");
        EXPECT_EQ(yr_error_detail(), YR_DETAIL_CANCELED);
    }
    yr_invocation brief{};
    brief.timeout_ms = 20;
    EXPECT_HAS(driver.Take(driver.Call(driver.Define("await"), "", "/never", {}, brief)), "deadline");
}

TEST(Calls, TheCallerDecidesOnRetries) {
    Driver driver;
    const std::string bytes = Pattern(100'000), failure = "2002: it did not work";
    for (auto [retries, timeout, works] : {std::tuple{2, 9, true}, {1, 9, false}, {9, 1, false}}) {
        yr_invocation call{};
        call.retries = retries;
        call.retry_context = &timeout;
        call.retry = [](void *left, yr_code code, const char *) -> int {
            return code == YR_USER_ERROR && (*static_cast<int *>(left))--;
        };
        const Id id = driver.Call(driver.Create().target, "third", bytes, {}, call);
        const Id dependent = driver.Call(driver.Define("echo"), "", "", {id});
        EXPECT_TRUE(driver.Take(id) == (works ? bytes : failure));
        EXPECT_NE(driver.Take(dependent).find(works ? bytes : "it did not work"), std::string::npos);
    }
}

TEST(Calls, OptionsReachTheNode) {
    Driver driver(Settings{{"env.JOB", "j"}});
    const yr_target getenv = driver.Define("getenv", {{"env.OWN", "o"},
                                                      {"affinity", "resource required"},
                                                      {"affinity.in", "NODE_ID"},
                                                      {"affinity.value", yr_info(driver, "node", 0)}});
    EXPECT_EQ(driver.Take(driver.Call(getenv, "", "JOB")) + driver.Take(driver.Call(getenv, "", "OWN")), "jo");
    const std::string &parent = Cluster::Shared().directory;
    const yr_target housed = driver.Create({{"extension.DELEGATE_DIRECTORY_INFO", parent.c_str()}}).target;
    EXPECT_HAS(driver.Take(driver.Call(housed, "getenv", "INSTANCE_WORK_DIR")), parent);
    EXPECT_HAS(
        driver.Take(driver.Call(driver.Define("echo", {{"resource.ssd", "1"}, {"schedule_timeout_ms", "50"}}), "")),
        "ssd");
}

TEST(Calls, BadInputIsRefusedAndTheSessionLives) {
    Driver driver;
    for (yr_setting bad : Settings{{"cpu", "-1"},
                                   {"cpu", "nan"},
                                   {"colour", "red"},
                                   {"symbol", ""},
                                   {"env.A", "\xff"},
                                   {"extension.Concurrency", "1001"},
                                   {"affinity", "near"},
                                   {"affinity.in", "a"},
                                   {"pod_label.-a", ""},
                                   {"detached", "yes"},
                                   {"recover_retry_times", "-1"},
                                   {"extension.DELEGATE_DIRECTORY_QUOTA", "0"}}) {
        EXPECT_EQ(Guard([&] { driver.Create({bad}); }), YR_INVALID) << bad.name;
    }
    const yr_target echo = driver.Define("echo");
    EXPECT_EQ(Guard([&] { driver.Call(99, ""); }), YR_INVALID);
    EXPECT_EQ(Guard([&] { driver.Call(echo, "method"); }), YR_INVALID);
    EXPECT_EQ(Guard([&] { driver.Call(echo, "", "", {Id{}}); }), YR_INVALID);
    EXPECT_EQ(Guard([&] { driver.Call(echo, "", "", std::vector(65536, driver.Put(""))); }), YR_INVALID);
    EXPECT_EQ(yr_call(driver, nullptr, nullptr), YR_INVALID);
    EXPECT_HAS(driver.Take(driver.Call(driver.Create({{"ordered", "true"}, {"concurrency", "2"}}).target, "echo")),
               "1001");
    // An option that only the node can validate fails the call.
    for (yr_setting bad :
         Settings{{"language", "cobol"}, {"runtime_env", "{"}, {"function", "x"}, {"cpu", "1e300"}, {"env.A=B", ""}}) {
        EXPECT_NE(driver.Take(driver.Call(driver.Define("nothing", {bad}), "", "x")), "x") << bad.name;
        ASSERT_EQ(yr_check(driver), YR_OK) << yr_error();
    }
    EXPECT_EQ(driver.Take(driver.Call(echo, "", "alive")), "alive");
}

TEST(Calls, KeepTheirTargetsWhenNumbersAreReused) {
    Cluster cluster;
    Driver driver({}, cluster);
    const yr_target echo = driver.Define("echo");
    const Settings named = {{"name", "tally"}, {"get_if_exists", "true"}};
    const auto ended = driver.Create(), live = driver.Create(named), alias = driver.Create(named);
    EXPECT_EQ(driver.Take(driver.Call(ended.target, "count")), "1");
    EXPECT_OK(yr_kill(driver, &ended.id, true, kTimeoutMs));
    EXPECT_EQ(driver.Take(driver.Call(alias.target, "count")), "1");
    int count = 1;
    for (const bool crashes : {false, true}) {
        for (int i = 0; i < 2500; i++) driver.Define(("unused" + std::to_string(i)).c_str());
        if (crashes) cluster.Signal(SIGKILL);
        EXPECT_EQ(driver.Take(driver.Call(echo, "", "same")), "same");
        EXPECT_EQ(driver.Take(driver.Call(live.target, "count")), std::to_string(++count));
        EXPECT_EQ(driver.Take(driver.Call(alias.target, "count")), std::to_string(++count));
        EXPECT_HAS(driver.Take(driver.Call(ended.target, "count")), "1007");
    }
}

TEST(Instances, AreSharedByName) {
    Driver maker, other;
    const Settings named = {{"name", "tally"}, {"get_if_exists", "true"}, {"descriptor", "notes"}};
    const auto first = maker.Create(named);
    EXPECT_EQ(maker.Take(maker.Call(first.target, "count")), "1");
    const auto second = other.Create(named);
    EXPECT_EQ(other.Take(other.Call(second.target, "count")), "2");
    Id real;
    EXPECT_OK(yr_instance_wait(other, &second.id, kTimeoutMs, &real));
    EXPECT_EQ(real, first.id);
    yr_found found{};
    EXPECT_OK(yr_lookup(other, "tally", nullptr, 0, &found));
    EXPECT_EQ(found.instance, first.id);
    EXPECT_EQ(Of(found.descriptor), "notes");
    EXPECT_OK(yr_kill(other, &second.id, true, kTimeoutMs));
    EXPECT_HAS(maker.Take(maker.Call(first.target, "count")), "1007");
    EXPECT_EQ(yr_lookup(other, "tally", nullptr, 10, &found), YR_NO_INSTANCE);
}

TEST(Workers, RunAsManyTasksAtOnceAsAsked) {
    Driver driver;
    const yr_target room = driver.Create({{"concurrency", "16"}}).target;
    InThreads(32, [&](int) { EXPECT_EQ(driver.Take(driver.Call(room, "meet")), "met"); });
}

TEST(Workers, KeepAViewBeyondItsTask) {
    Driver driver;
    for (size_t size : {10, 2 << 20}) {
        const yr_target keeper = driver.Create().target;
        EXPECT_EQ(driver.Take(driver.Call(keeper, "keep", Pattern(size, 1))), "");
        for (int i = 0; i < 3; i++) driver.Take(driver.Call(keeper, "echo", Pattern(size, 2)));
        EXPECT_TRUE(driver.Take(driver.Call(keeper, "kept")) == Pattern(size, 1));
    }
}

TEST(Workers, RetireAndReportMeasures) {
    Driver driver;
    const yr_target retire = driver.Define("retire", {{"max_instances", "1"}});
    const Id first = driver.Call(retire, ""), second = driver.Call(retire, "");
    EXPECT_NE(std::stoi(driver.Take(first)), std::stoi(driver.Take(second)));
    EXPECT_EQ(driver.Take(driver.Call(driver.Create().target, "measure", "queue_depth")), "");
    EXPECT_HAS(driver.Http("/metrics"), "queue_depth");
}

TEST(Workers, HaveTheirGracePeriod) {
    Driver driver;
    for (bool by_signal : {false, true}) {
        const std::string file = Cluster::Shared().directory + "/farewell" + Hex(RandomBytes(4));
        const auto made = driver.Create({{"extension.GRACEFUL_SHUTDOWN_TIME", "70"}});
        ASSERT_EQ(driver.Take(driver.Call(made.target, "farewell", file)), "");
        const std::string pid = driver.Take(driver.Call(made.target, "pid"));
        ASSERT_EQ(pid.find(':'), pid.npos) << pid;
        EXPECT_EQ(by_signal ? kill(std::stoi(pid), SIGTERM) : yr_kill(driver, &made.id, false, kTimeoutMs), 0);
        EXPECT_TRUE(Eventually([&] { return ReadFile(file) == "70000"; }));
    }
}

TEST(Groups, CallsWaitUntilAllAreMade) {
    Driver driver;
    EXPECT_EQ(yr_group_start(driver, "team", nullptr, 0), YR_INVALID);
    const auto a = driver.Create({{"group", "team"}}), b = driver.Create({{"group", "team"}});
    const Id early = driver.Call(a.target, "echo", "", {driver.Call(b.target, "count")});
    EXPECT_HAS(driver.Get(early, 20), "4005");
    EXPECT_OK(yr_group_start(driver, "team", nullptr, 0));
    EXPECT_EQ(driver.Take(early), "1");
    EXPECT_OK(yr_group_wait(driver, "team", kTimeoutMs, nullptr, nullptr));
    driver.Take(driver.Call(a.target, "die"));
    EXPECT_HAS(driver.Take(driver.Call(b.target, "await", "/never")), "of its group has ended");
    EXPECT_EQ(yr_error_detail(), YR_DETAIL_GROUP_ENDED);
    EXPECT_OK(yr_group_end(driver, "team"));
    EXPECT_HAS(driver.Take(driver.Call(b.target, "count")), "9000: group ins had been terminated");
    EXPECT_EQ(yr_error_detail(), YR_DETAIL_GROUP_ENDED);
}

TEST(Groups, NoneIsMadeIfOneDoesNotFit) {
    Driver driver;
    const Id call = driver.Call(driver.Create({{"group", "g"}}).target, "count");
    driver.Create({{"group", "g"}, {"cpu", "4000"}});
    const yr_setting brief{"timeout_ms", "0"};
    EXPECT_OK(yr_group_start(driver, "g", &brief, 1));
    EXPECT_NE(yr_group_wait(driver, "g", kTimeoutMs, nullptr, nullptr), YR_OK);
    EXPECT_HAS(driver.Take(call), "resource group");
}

TEST(Groups, ARangeTakesWhatFits) {
    Driver driver;
    driver.Create({{"group", "g"}, {"cpu", "1100"}});
    const Settings range = {{"min", "1"}, {"max", "256"}, {"step", "2"}};
    EXPECT_OK(yr_group_start(driver, "g", range.data(), range.size()));
    Id members[YR_GROUP_MAX];
    size_t count = 0;
    EXPECT_OK(yr_group_wait(driver, "g", kTimeoutMs, members, &count));
    ASSERT_TRUE(count == 1 || count == 2) << count;  // 1 if a loaded node was slow to reserve
    yr_target last = 0;
    EXPECT_OK(yr_bind(driver, &members[count - 1], &last));
    EXPECT_EQ(driver.Take(driver.Call(last, "count")), "1");
}

}  // namespace
}  // namespace yr::core::lab
