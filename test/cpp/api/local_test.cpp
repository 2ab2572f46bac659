#include "functions.h"

namespace calls {

struct Counted {
    static inline std::atomic<int> copies, alive;

    static Counted *New() { return new Counted; }
    Counted() { ++alive; }
    Counted(const Counted &) : Counted() { ++copies; }
    ~Counted() { --alive; }
    int Alive() { return alive; }
    YR_STATE()
};

std::string ThreadName(Counted) {
    char name[16];
    pthread_getname_np(pthread_self(), name, sizeof name);
    return name;
}

TEST_F(Local, CallsRunOnThreadsWithoutRegistration) {
    const auto ref = YR::Function(ThreadName).Invoke(Counted());
    EXPECT_TRUE(YR::IsLocalMode() && ref.IsLocal() && ref.ID().size() == 20);
    EXPECT_EQ(*YR::Get(ref), "yr.local.0");
    EXPECT_EQ(YR::Get(ref), YR::Get(YR::ObjectRef<std::string>(ref.ID())));
    EXPECT_LE(Counted::copies, 2);
    EXPECT_YR_ERROR(YR::Get(YR::ObjectRef<int>("other")), 4005, "Get: object other does not exist");
}

TEST_F(Local, OneThreadRunsAChainOfAnyLength) {
    Restart({.mode = YR::Config::INVALID, .localThreadPoolSize = 1});
    auto sum = YR::Put(0);
    for (int i = 0; i < 1000; ++i) sum = YR::Function(Plus).Invoke(sum, 1);
    EXPECT_TRUE(sum.IsLocal());
    EXPECT_EQ(*YR::Get(sum), 1000);
}

TEST_F(Local, TerminateDestroysTheObject) {
    const auto counted = YR::Instance(Counted::New, "one").Invoke();
    YR::Instance(Counted::New, "one").Invoke();
    EXPECT_EQ(Ask(YR::GetInstance<Counted>("one"), &Counted::Alive), 1);
    counted.Terminate();
    EXPECT_TRUE(Eventually([] { return Counted::alive == 0; }));
    const auto late = counted.Function(&Counted::Alive).Invoke();
    EXPECT_YR_ERROR(YR::Get(late), 1001, "YR_INVOKE instance is empty, instanceId: ");

    Ask(YR::Instance(Counted::New).Invoke(), &Counted::Alive);
    YR::Finalize();
    EXPECT_EQ(Counted::alive, 0);
}

TEST_F(Local, ErrorsHaveTheirCodes) {
    EXPECT_YR_ERROR(Remote(Refuse), 2002, "exception happens when executing user's function: not today");
    EXPECT_YR_ERROR(Ask(NewTally(0), &Tally::Throw, 0), 2002, "non-standard exception is thrown");
    EXPECT_YR_ERROR(Ask(NewTally(-1), &Tally::Pid), 2002, "a negative start");
    EXPECT_YR_ERROR(Ask(NewTally(0), &Tally::Save), 4006, "ErrMsg: SaveState is not supported in local mode");
    EXPECT_YR_ERROR(YR::Cancel(YR::Put(1)), 4006, "local mode does not support cancel");
    EXPECT_YR_ERROR(YR::CreateBuffer(1), 4006, "local mode");
    EXPECT_YR_ERROR(YR::Nodes(), 4006, "local mode");
    EXPECT_YR_ERROR(NewTally(0).Export(), 4006, "local");
    EXPECT_YR_ERROR(YR::PyFunction<int>("m", "f").Invoke(), 4006, "local mode");
}

int PidOfRemote() { return Remote(WorkerPid); }
int LocalIsHere() { return *YR::Get(YR::Function(WorkerPid).Options({.alwaysLocalMode = true}).Invoke()) == getpid(); }
YR_INVOKE(LocalIsHere)

TEST_F(Cluster, LocalAndClusterCallsMix) {
    const YR::InvokeOptions here{.alwaysLocalMode = true};
    EXPECT_TRUE(Remote(LocalIsHere));
    const auto local = YR::Function(PidOfRemote).Options(here).Invoke();
    EXPECT_NE(*YR::Get(local), getpid());
    const auto tally = NewTally(1, here);
    EXPECT_EQ(Ask(tally, &Tally::Pid), getpid());
    EXPECT_EQ(Ask(tally, &Tally::AddAll, Refs{YR::Put(10)}), 11);

    EXPECT_YR_ERROR(Ask(tally, &Tally::Add, YR::Put(1)), 1001, "cannot pass cluster object ref as local invoke args");
    EXPECT_YR_ERROR(Remote(Plus, 1, local), 1001, "cannot serialize local object ref");
    EXPECT_YR_ERROR(Remote(SumOfRefs, Refs{local}), 1001, "cannot serialize local object ref");
    EXPECT_YR_ERROR(YR::Get(Refs{local, YR::Put(1)}), 1001, "cannot mix local and cluster object refs");
    tally.Terminate();

    Restart({.localThreadPoolSize = 0});
    EXPECT_YR_ERROR(Remote(LocalIsHere), 2002, "cannot submit task to empty thread pool");
}

}  // namespace calls
