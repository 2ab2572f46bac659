#include "functions.h"
#include "yr/core/keys.h"

namespace calls {

int Descend(int depth) { return depth < 0 ? 0 : Descend(depth + 1) + 1; }

int Misbehave(std::string how) {
    std::printf("about to %s\n", how.c_str());
    int *volatile nowhere = reinterpret_cast<int *>(16);
    if (how == "segfault") return *nowhere;
    if (how == "overflow") return Descend(0);
    if (how == "abort") std::abort();
    if (how.rfind("exit", 0) == 0) std::exit(3);
    if (how == "throw in a thread") std::thread(Refuse).join();
    if (how == "nest") return Remote(Misbehave, std::string("abort"));
    raise(std::stoi(how));
    return sleep(kPatience);
}

int Deadlock(std::string path) {
    std::ofstream(path) << getpid();
    std::mutex mutex;
    std::lock_guard held(mutex);
    std::thread([&] { mutex.lock(); }).join();
    return 0;
}

int NestedDeadlock(std::string path) { return Remote(Deadlock, path); }

YR_INVOKE(Misbehave, Deadlock, NestedDeadlock)

TEST_F(Cluster, ACrashNamesItsCauseAndTheLastOutput) {
    const auto crash = [](const std::string &how) { Remote(Misbehave, how); };
    EXPECT_YR_ERROR(crash("segfault"), 2002, "SIGSEGV", "about to segfault", "calls::Misbehave(");

#ifndef __SANITIZE_THREAD__  // its own record of the stack overflows first
    EXPECT_YR_ERROR(crash("overflow"), 2002, "SIGSEGV", "Descend");
#endif
    EXPECT_YR_ERROR(crash("abort"), 2002, "SIGABRT", "about to abort", "set retryTimes");
    EXPECT_YR_ERROR(crash("exit"), 1007, "exit code 3", "about to exit");
    EXPECT_YR_ERROR(crash("exit after a child (killed by SIGINT)"), 1007, "exit code 3");
    EXPECT_YR_ERROR(crash("throw in a thread"), 2002, "SIGABRT", "not today");
    EXPECT_YR_ERROR(crash("nest"), 2002, "user's function: ErrCode: 2002", "SIGABRT");
    for (auto [number, name] :
         {std::pair{SIGILL, "SIGILL"}, {SIGFPE, "SIGFPE"}, {SIGINT, "SIGINT"}, {SIGTERM, "SIGTERM"}}) {
        EXPECT_YR_ERROR(crash(std::to_string(number)), 2002, name);
    }
    EXPECT_EQ(Remote(Plus, 1, 1), 2);
}

TEST_F(Cluster, CallsOfAKilledInstanceFail) {
    for (auto [number, name] : {std::pair{SIGABRT, "SIGABRT"}, {SIGKILL, "SIGKILL"}}) {
        const auto tally = NewTally(0);
        const int pid = Ask(tally, &Tally::Pid);
        const Refs refs{tally.Function(&Tally::Meet).Invoke(Here(name), 2), tally.Function(&Tally::Add).Invoke(1)};
        ASSERT_TRUE(Marked(Here(name)));
        kill(pid, number);
        for (const auto &ref : refs) EXPECT_YR_ERROR(YR::Get(ref), 2002, name);
    }
}

TEST_F(Cluster, ADeadlockEndsByTimeoutCancelTerminateOrFinalize) {
    const auto stuck = [](const char *name) {
        int pid = 0;
        if (Marked(Here(name))) std::ifstream(name) >> pid;
        return pid;
    };
    const auto timed = YR::Function(Deadlock).Options({.timeout = 1}).Invoke(Here("timed"));
    const auto cancelled = YR::Function(NestedDeadlock).Invoke(Here("cancelled"));
    const auto left = YR::Function(Deadlock).Invoke(Here("left"));
    const int pids[] = {stuck("cancelled"), stuck("left")};
    YR::Cancel(cancelled, true, true);
    EXPECT_TRUE(Ends(pids[0]));

    const auto tally = NewTally(0);
    const auto method = tally.Function(&Tally::Meet).Invoke(Here("never"), 2);
    ASSERT_TRUE(Marked(Here("never")));
    tally.Terminate(true);
    EXPECT_YR_ERROR(YR::Get(method), 1007, "terminated");
    EXPECT_YR_ERROR(YR::Get(timed), 9010, "deadline");
    YR::Finalize();
    EXPECT_TRUE(Ends(pids[1]));
}

int CubeOfTwo(const std::string &urn = "", const YR::InvokeOptions &options = {}) {
    return *YR::Get(YR::CppFunction<int>("Cube").SetUrn(urn).Options(options).Invoke(2), kPatience);
}

TEST_F(Cluster, RegisteredFunctionsBringALibraryOrABinary) {
    EXPECT_EQ(CubeOfTwo(Urn("plugin"), {.envVars = {{"TOUCH_WHEN_DESTROYED", Here("destroyed")}}}), 8);
    EXPECT_EQ(CubeOfTwo(Urn("own")), 8);
    EXPECT_YR_ERROR(CubeOfTwo(Urn("unknown")), 1015, "unknown");
    Restart({.functionUrn = Urn("own")});
    EXPECT_TRUE(Marked(Here("destroyed"), 0));
    EXPECT_EQ(CubeOfTwo(), 8);
}

TEST_F(Cluster, LibrariesThatCannotBeLoadedAreNamed) {
    Restart({.loadPaths = {"code"}, .functionUrn = "sn:cn:yrk:default:function:0-defaultservice-cpp:$latest"});
    EXPECT_YR_ERROR(CubeOfTwo(), 2001, "cannot find shared library file.", Here("code"));
    EXPECT_YR_ERROR(NewTally(0).Export(), 2001, "cannot find shared library file.");

    fs::create_directory("code");
    fs::copy(Built("plugin/libplugin.so"), "code/a.so");
    Mark("code/b.so");
    EXPECT_YR_ERROR(CubeOfTwo(), 2001, "path: " + Here("code/b.so") + ", error: ");
    fs::remove("code/b.so");
    fs::copy(Built("libold-abi.so"), "code/b.so");
    EXPECT_YR_ERROR(CubeOfTwo(), 2001, "b.so", "built for another ABI");
    fs::remove("code/b.so");
    fs::copy("code/a.so", "code/b.so");
    EXPECT_YR_ERROR(CubeOfTwo(), 2001, "b.so", "YR_INVOKE function is duplicated, function name: Cube");
    fs::remove("code/b.so");
    EXPECT_YR_ERROR(CubeOfTwo("", {.envVars = {{"ABORT_WHEN_LOADED", "1"}}}), 2002, "SIGABRT");
    EXPECT_EQ(CubeOfTwo(), 8);
}

TEST(Scenario, DriverIsKilled) {
    YR::Init(YR::Config{});
    std::ofstream("instance") << Ask(NewTally(0), &Tally::Pid);
    YR::Wait(YR::Function(Deadlock).Invoke(Here("function")));
}

TEST(Scenario, DaemonIsKilled) {
    YR::Init(YR::Config{});
    const auto tally = NewTally(0);
    const std::string large(1 << 20, 'x');
    const auto kept = YR::Put(large);
    int count = 0;
    for (int roundsAfter = 0; roundsAfter < 20; roundsAfter += fs::exists("killed")) {
        Refs sums;
        for (int i = 0; i < 100; ++i)
            sums.push_back(
                tally.Function(&Tally::Add).Invoke(YR::Function(Plus).Options({.retryTimes = 1}).Invoke(0, 1)));
        for (const auto &sum : YR::Get(sums, kPatience)) ASSERT_EQ(*sum, ++count);
        if (count == 1000) Mark("loaded");
    }
    EXPECT_TRUE(Remote(Mirror, kept) == large);
}

TEST(Scenario, DaemonIsPaused) {
    YR::Init(YR::Config{});
    YR::KV().Set("kept", "value");
    Mark("written");
    ASSERT_TRUE(Marked("paused"));
    const yr_bytes key{"kept", 4};  // the C interface, because YR::KV waits for a minute
    EXPECT_EQ(yr_keys_delete(YR::internal::GetSession().get(), &key, 1, 1, nullptr), YR_TIMEOUT);
    Mark("timed-out");
    EXPECT_EQ(YR::KV().Get("kept", kPatience), "value");
}

}  // namespace calls
