#include <sys/wait.h>

#include "functions.h"

int RunSuite(int argc, char **argv) {
    testing::InitGoogleTest(&argc, argv);
    return RUN_ALL_TESTS();
}

namespace calls {

TEST(Life, ExceptionsSayTheirCodes) {
    EXPECT_STREQ(YR::Exception().what(), "");
    EXPECT_STREQ(YR::Exception("text").what(), "ErrCode: 0, ModuleCode: 20, ErrMsg: text");
    EXPECT_EQ(YR::Exception(1, 30, "text").Msg(), "text");
    EXPECT_YR_ERROR(YR_INVOKE(Plus), 4008, "ModuleCode: 22", "YR_INVOKE function is duplicated, function name: Plus");
    EXPECT_YR_ERROR(YR_INVOKE(calls::Plus), 4008, "calls::Plus");
    EXPECT_YR_ERROR(YR_RECOVER(Plus), 4001, "YR_RECOVER only supported member function");
    EXPECT_YR_ERROR(YR_SHUTDOWN(Plus), 4001, "YR_SHUTDOWN only supported member function");
}

TEST(Life, NothingWorksBeforeInitOrAfterFinalize) {
    YR::ObjectRef<int> ref;
    TallyHandle tally;
    std::string lastJob;
    for (int round = 0; round < 2; ++round) {
        EXPECT_FALSE(YR::IsInitialized() || YR::IsOnCloud());
        EXPECT_YR_ERROR(YR::Function(Plus), 4001, "the current yr init status is abnormal, please init YR first");
        EXPECT_YR_ERROR(YR::IsLocalMode(), 4001, "Please init YR first");
        EXPECT_YR_ERROR(YR::Put(1), 4001, "");
        EXPECT_YR_ERROR(YR::Get(ref), 4001, "");
        EXPECT_YR_ERROR(Ask(tally, &Tally::Pid), 4001, "");
        EXPECT_YR_ERROR(YR::Finalize(), 4001, "");

        const YR::ClientInfo info = YR::Init(YR::Config{});
        EXPECT_TRUE(info.jobId.size() == 12 && info.jobId != lastJob && !info.version.empty() &&
                    !info.serverVersion.empty());
        EXPECT_EQ(YR::Init(YR::Config{YR::Config::LOCAL_MODE}).jobId, lastJob = info.jobId);
        tally = NewTally(1);
        ref = tally.Function(&Tally::Add).Invoke(1);
        EXPECT_EQ(*YR::Get(ref), 2);
        YR::Finalize();
    }
}

TEST(Life, ABadConfigIsRefused) {
    EXPECT_YR_ERROR(YR::Init({.maxConcurrencyCreateNum = 0}), 4001, "maxConcurrencyCreateNum is required to be > 0");
    EXPECT_YR_ERROR(YR::Init({.recycleTime = 3001}), 1001, "recycleTime");
    EXPECT_YR_ERROR(YR::Init({.serverAddr = "127.0.0.1"}), 1001, "Invalid address of datasystem or function system,");
    EXPECT_YR_ERROR(YR::Init({.functionUrn = "a:b"}), 1001, "split num 2 is expected to be 7");
    EXPECT_YR_ERROR(YR::Init({.enableMTLS = true}), 1001, "enableServerMode");
    YR::Init({.threadPoolSize = 65, .maxTaskInstanceNum = 0});  // corrected
    EXPECT_EQ(Remote(Plus, 1, 1), 2);
}

TEST_F(Cluster, TheNodeIsFoundByItsAddress) {
    const std::string server = Remote(EnvOf, std::string("YR_SERVER_ADDRESS"));
    Restart({.serverAddr = server, .dataSystemAddr = Remote(EnvOf, std::string("YR_DS_ADDRESS"))});
    EXPECT_EQ(Remote(EnvOf, std::string("YR_SERVER_ADDRESS")), server);

    // As from another machine: over TCP, with the cluster's token.
    YR::Finalize();
    std::string token;
    std::ifstream(fs::path(EnvOf("YR_MASTER_INFO_PATH")).replace_filename("data/token")) >> token;
    setenv("YR_JWT_TOKEN", token.c_str(), 1);
    YR::Init({.serverAddr = server, .inCluster = false});
    const std::string large(1 << 20, 'x');
    EXPECT_TRUE(Remote(Mirror, large) == large);
}

TEST(Life, FlagsCountBeforeTheConfig) {
    const std::string code = "/missing," + Built("plugin/libplugin.so");
    const char *argv[] = {"program",      "--unknown",       "word", "--codePath", code.c_str(),
                          "-logDir=flag", "--logLevel=DEBUG"};
    const auto info =
        YR::Init({.maxLogSizeMb = 1, .maxLogFileNum = 2, .logDir = "config"}, 7, const_cast<char **>(argv));
    Refs refs;
    for (int i = 0; i < 40000; ++i) refs.push_back(YR::CppFunction<int>("Cube").Invoke(2));  // 2.6 MiB of log
    EXPECT_EQ(SumOfRefs(refs), 320000);
    const std::string log = "flag/" + info.jobId + "-driver";
    EXPECT_EQ(std::set<fs::path>(fs::directory_iterator("flag"), {}),
              (std::set<fs::path>{log + ".log", log + ".1.log.gz"}));
}

int FinalizeInside() {
    if (YR::IsOnCloud()) YR::Finalize();
    return 1;
}
YR_INVOKE(FinalizeInside)

TEST_F(Cluster, DriversAndWorkersHaveTheirOwnFunctions) {
    EXPECT_YR_ERROR(Remote(FinalizeInside), 2002,
                    "ErrCode: 4006, ModuleCode: 20, ErrMsg: Finalize is not allowed to use on cloud");
    EXPECT_YR_ERROR(YR::Exit(), 4006, "Not support exit out of cluster");
    EXPECT_YR_ERROR(YR::SaveState(), 4006, "SaveState is only supported on cloud with posix api");
    EXPECT_YR_ERROR(YR::LoadState(), 4006, "LoadState is only supported on cloud with posix api");
}

// It passes if the process then ends with status 0.
TEST(Life, StaticDestructorsMayUseTheLibrary) {
    static struct DestroyedLast {
        YR::ObjectRef<int> ref;
        TallyHandle tally;
        ~DestroyedLast() {
            tally.Terminate();
            YR::Finalize();
        }
    } last;
    YR::Init(YR::Config{});
    static struct DestroyedFirst {
        ~DestroyedFirst() {
            if (Remote(SumOfRefs, Refs{last.ref}) != 1) std::abort();
        }
    } first;
    last.ref = YR::Put(1);
    last.tally = NewTally(0);
    EXPECT_EQ(Ask(last.tally, &Tally::AddAll, Refs{last.ref}), 1);
    YR::Function(pause).Options({.alwaysLocalMode = true}).Invoke();
}

TEST_F(Cluster, AForkedChildLeavesItsParentsJobAlone) {
    auto ref = YR::Put(1);
    const auto tally = NewTally(1);
    EXPECT_EQ(*YR::Get(YR::Function(Plus).Options({.alwaysLocalMode = true}).Invoke(1, 1)), 2);
    std::fflush(stdout);
    const pid_t child = fork();
    if (child == 0) {
        EXPECT_YR_ERROR(YR::Get(ref), 4001, "init");
        ref = {};
        YR::Init(YR::Config{});
        EXPECT_EQ(Remote(Plus, 2, 2), 4);
        std::exit(HasFailure());
    }
    int status = -1;
    waitpid(child, &status, 0);
    EXPECT_EQ(status, 0);
    EXPECT_EQ(Ask(tally, &Tally::Add, ref), 2);
}

TEST_F(Cluster, SixtyFourThreadsShareTheLibrary) {
    const auto tally = NewTally(0);
    std::vector<std::thread> threads;
    for (int t = 0; t < 64; ++t) {
        threads.emplace_back([&, t] {
            for (int i = 0; i < 50; ++i) {
                EXPECT_EQ(Remote(Plus, t, YR::Put(i)), t + i);
                Ask(tally, &Tally::Add, 1);
            }
        });
    }
    for (auto &thread : threads) thread.join();
    EXPECT_EQ(Ask(tally, &Tally::Add, 0), 64 * 50);
}

TEST_F(Cluster, FinalizeWakesThoseWhoWait) {
    const auto ref = Gated("gate");
    std::thread waiter([&] { EXPECT_THROW(YR::Get(ref, -1), YR::Exception); });
    Remote(WorkerPid);
    YR::Finalize();
    waiter.join();
}

}  // namespace calls
