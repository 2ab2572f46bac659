#include "functions.h"

namespace calls {

TEST_F(Cluster, CallsOfAnInstanceRunInOrder) {
    YR::NamedInstance tally = YR::Instance(Tally::New).Invoke(YR::Function(Plus).Invoke(0, 0));
    EXPECT_EQ(tally.GetObjectId().size(), 20u);
    EXPECT_EQ(tally.GetInstanceId(), Ask(tally, &Tally::Env, std::string("INSTANCE_ID")));
    Refs sums{tally.Function(&Tally::Add).Invoke(Gated("gate"))};  // the others wait behind it
    for (int i = 0; i < 200; ++i) sums.push_back(tally.Function(&Tally::Add).Invoke(1));
    EXPECT_TRUE(YR::Wait(sums, 1, 0).first.empty());
    Mark(Here("gate"));
    const auto values = YR::Get(sums);
    for (int i = 0; i <= 200; ++i) ASSERT_EQ(*values[i], *values[0] + i);
    EXPECT_EQ(Ask(NewTally(1), &Tally::AddAll, Refs{sums[0]}), *values[0] + 1);
}

TEST_F(Cluster, AnInstanceOutlivesItsExceptions) {
    const auto tally = NewTally(1);
    const auto failed = tally.Function(&Tally::Throw).Invoke(1);
    EXPECT_YR_ERROR(YR::Get(failed), 2002,
                    "failed to invoke &Tally::Throw, exception: not today return obj id is: " + failed.ID());
    EXPECT_YR_ERROR(Ask(tally, &Tally::Throw, 0), 2002,
                    "failed to invoke &Tally::Throw with unknown exception, return obj id is: ");
    EXPECT_YR_ERROR(Ask(tally, &Tally::Add, failed), 4306, "not today");
    EXPECT_YR_ERROR(tally.Function(&Tally::Recovered).Invoke(), 1001, YR::FUNCTION_NOT_REGISTERED_ERROR_MSG);
    EXPECT_EQ(Ask(tally, &Tally::Add, 1), 2);
}

Tally *NeverMade(int hang) {
    if (hang) sleep(kPatience);
    return nullptr;
}
YR_INVOKE(NeverMade)

TEST_F(Cluster, AFailedCreationFailsTheCalls) {
    EXPECT_YR_ERROR(Ask(NewTally(-1), &Tally::Pid), 2002, "dependency instance create failed, ",
                    "user's function: a negative start");
    EXPECT_YR_ERROR(NewTally(-1).GetInstanceId(), 2002, "a negative start");
    EXPECT_YR_ERROR(YR::Instance(NeverMade).Invoke(0).Export(), 4004, "returned null");
    EXPECT_YR_ERROR(YR::Instance(NeverMade).Options({.timeout = 1}).Invoke(1).Export(), 2002, "within 1 s");
    auto options = Extended(YR::CONCURRENCY_KEY, "2");
    options.needOrder = true;
    EXPECT_YR_ERROR(Ask(NewTally(0, options), &Tally::Pid), 1001,
                    "Cannot set need order and concurrency > 1 at same time!");
    EXPECT_YR_ERROR(Ask(TallyHandle(), &Tally::Pid), 4004, "no instance");
}

TEST_F(Cluster, InstancesAreMadeAndCalledByName) {
    const auto make = [](const char *factory) {
        return YR::Instance(YR::CppInstanceClass::FactoryCreate(factory)).SetUrn(Urn("cpp"));
    };
    auto tally = make("Tally::New").Invoke(1);
    EXPECT_EQ(*YR::Get(tally.CppFunction<int>("&Tally::Add").Invoke(1)), 2);
    EXPECT_EQ(*YR::Get(tally.CppFunction<int>("Add").Invoke(1)), 3);
    EXPECT_EQ(*YR::Get(make("NewSquare").Invoke(1).CppFunction<int>("Corners").Invoke()), 4);
    EXPECT_YR_ERROR(YR::Get(tally.CppFunction<int>("Corners").Invoke()), 2002,
                    "Corners is not found in FunctionHelper");
    EXPECT_YR_ERROR(YR::Get(tally.CppFunction<int>("&Shape::Corners").Invoke()), 2002, "is a calls::Tally");
    EXPECT_YR_ERROR(make("Tally").Invoke(1).Export(), 2002, "Tally is not found in FunctionHelper");
    EXPECT_YR_ERROR(make("Tally::New").Invoke("one").Export(), 2002, "std::bad_cast");
}

TEST_F(Cluster, ACallThatTimesOutLeavesTheInstanceUsable) {
    const auto tally = NewTally(1, Extended(YR::CONCURRENCY_KEY, "2"));
    EXPECT_YR_ERROR(YR::Get(tally.Function(&Tally::Meet).Options({.timeout = 1}).Invoke(Here("gate"), 2)), 9010,
                    "deadline");
    EXPECT_EQ(Ask(tally, &Tally::Add, 1), 2);
    Mark(Here("gate"));
}

TEST_F(Cluster, OnlyAnUnforcedCancelDropsACallOfAnInstance) {
    const auto tally = NewTally(0);
    const auto gate = Gated("gate");
    const Refs refs{tally.Function(&Tally::Add).Invoke(gate), tally.Function(&Tally::Add).Invoke(gate)};
    YR::Cancel(refs[0], false);
    YR::Cancel(refs[1]);
    EXPECT_YR_ERROR(YR::Get(refs[0]), 3003, "cancelled");
    Remote(WorkerPid);  // the node has read both
    Mark(Here("gate"));
    EXPECT_EQ(*YR::Get(refs[1]), *YR::Get(gate));
}

TEST_F(Cluster, TerminateEndsTheProcess) {
    const auto first = NewTally(0), second = NewTally(0);
    const int pids[] = {Ask(first, &Tally::Pid), Ask(second, &Tally::Pid)};
    first.Terminate(true);
    second.AsyncTerminate(true).get();
    for (int pid : pids) EXPECT_NE(kill(pid, 0), 0);
    EXPECT_YR_ERROR(Ask(first, &Tally::Pid), 1007, "terminated");
    first.Terminate();
    EXPECT_YR_ERROR(Ask(NewTally(0, {.recoverRetryTimes = 1}), &Tally::Leave), 1007, "");
}

TEST_F(Cluster, TheShutdownHookRunsOnTerminateAndSigterm) {
    const auto options = Extended("GRACEFUL_SHUTDOWN_TIME", "70");
    const auto first = NewTally(0, options), second = NewTally(0, options);
    Ask(first, &Tally::SetWill, Here("first"));
    Ask(second, &Tally::SetWill, Here("second"));
    const auto running = first.Function(&Tally::Meet).Invoke(Here("gate"), 2);
    ASSERT_TRUE(Marked(Here("gate")));
    first.Terminate();
    kill(Ask(second, &Tally::Pid), SIGTERM);
    EXPECT_TRUE(Marked(Here("second70")));
    EXPECT_FALSE(fs::exists("first70"));
    Mark(Here("gate"));
    EXPECT_GT(*YR::Get(running), 0);
    EXPECT_TRUE(Marked(Here("first70")));
}

// An instance that works through others.
struct Agent {
    static Agent *New() { return new Agent{NewTally(100), {}}; }
    TallyHandle Swap(TallyHandle other) { return std::exchange(tally, other); }
    int Add(int n) { return Ask(tally, &Tally::Add, n); }
    int AddByName(std::string name) {
        Ask(NewTally(0, {}, name), &Tally::Add, 1);
        return Ask(YR::GetInstance<Tally>(name), &Tally::Add, 1);
    }
    TallyHandle Find(std::string name) { return YR::GetInstance<Tally>(name); }
    int Hire(int count) {
        team = NewTally(0, {.instanceRange = {count, count}});
        YR::SaveState();
        return getpid();
    }
    int AddToTeam(int n) {
        int sum = 0;
        for (const auto &member : team.GetInstances()) sum += Ask(member, &Tally::Add, n);
        return sum;
    }
    TallyHandle Dismiss() {
        team.Terminate();
        return team.GetInstances()[0];
    }

    TallyHandle tally, team;
    YR_STATE(tally, team)
};
YR_INVOKE(Agent::New, &Agent::Swap, &Agent::Add, &Agent::AddByName, &Agent::Hire, &Agent::AddToTeam, &Agent::Dismiss)
YR_INVOKE(&Agent::Find)

TEST_F(Cluster, HandlesTravel) {
    const auto agent = YR::Instance(Agent::New).Invoke();
    EXPECT_EQ(Ask(agent, &Agent::Add, 1), 101);
    const TallyHandle former = Ask(agent, &Agent::Swap, NewTally(10));
    EXPECT_EQ(Ask(agent, &Agent::Add, 1), 11);

    YR::FormattedMap fields = former.Export();
    EXPECT_EQ(fields[YR::CLASS_NAME] + fields[YR::NEED_ORDER] + fields[YR::INSTANCE_ID],
              "Tallytrue" + former.GetObjectId());
    TallyHandle imported;
    imported.Import(fields);
    EXPECT_EQ(Ask(imported, &Tally::Add, 1), 102);
}

TEST_F(Cluster, ANameMeansOneInstance) {
    Restart({.ns = "my-space"});
    const auto tally = NewTally(5, {}, "the-one");
    EXPECT_EQ(tally.GetInstanceId(), "my-space-the-one");
    EXPECT_EQ(Ask(TallyHandle("my-space-the-one"), &Tally::Env, std::string("INSTANCE_ID")), "my-space-the-one");
    const auto agent = YR::Instance(Agent::New).Invoke();
    EXPECT_EQ(Ask(agent, &Agent::AddByName, std::string("the-one")), 7);
    Ask(agent, &Agent::Swap, NewTally(0, {}, "the-one"));
    EXPECT_EQ(Ask(agent, &Agent::Add, 1), 8);
    EXPECT_EQ(Ask(YR::Instance(Tally::New, "the-one", "other").Invoke(0), &Tally::Add, 1), 1);

    EXPECT_YR_ERROR(Ask(YR::Instance(Agent::New, "self").Invoke(), &Agent::Find, std::string("self")), 2002,
                    "ErrCode: 1001");
    EXPECT_YR_ERROR(YR::GetInstance<Tally>("nobody", "", 0), 4005,
                    "get instance timeout, instance id: my-space-nobody");
    EXPECT_YR_ERROR(YR::GetInstance<Tally>(""), 1001, "name should not be empty");
    EXPECT_YR_ERROR(YR::GetInstance<Tally>("x", "", -1), 1001, "timeout should be greater than 0");
    EXPECT_YR_ERROR(NewTally(0, {}, std::string(64, 'x')), 1001, "64");
}

TEST_F(Cluster, OnlyDetachedInstancesOutliveTheirJob) {
    const auto detached = Extended("lifecycle", "detached");
    EXPECT_EQ(Ask(NewTally(1, detached, "kept"), &Tally::Add, 1), 2);
    const int other = Ask(NewTally(0), &Tally::Pid);
    Restart();
    EXPECT_TRUE(Ends(other));
    const auto again = NewTally(1, detached, "kept");
    EXPECT_EQ(again.GetObjectId(), "yr_defalut_namespace-kept");
    EXPECT_EQ(Ask(again, &Tally::Add, 1), 3);
    again.Terminate(true);
}

TEST_F(Cluster, LoadStateReplacesTheObjectForLaterCalls) {
    const auto tally = NewTally(2);
    EXPECT_YR_ERROR(Ask(tally, &Tally::Load), 2002, "saved no state");
    Ask(tally, &Tally::Save);
    Ask(tally, &Tally::Add, 10);
    EXPECT_EQ(Ask(tally, &Tally::Load), 12);
    EXPECT_EQ(Ask(tally, &Tally::Add, 1), 3);
    EXPECT_EQ(Ask(tally, &Tally::Recoveries), 1);
}

TEST_F(Cluster, AKilledInstanceComesBackAsItWasSaved) {
    const auto tally = NewTally(2, {.recoverRetryTimes = 2});
    const auto crash = [&] {
        Ask(tally, &Tally::Add, 100);
        const int pid = Ask(tally, &Tally::Pid);
        kill(pid, SIGKILL);
        EXPECT_TRUE(Ends(pid));
    };
    crash();
    EXPECT_EQ(Ask(tally, &Tally::Add, 1), 3);
    EXPECT_EQ(Ask(tally, &Tally::Recoveries), 1);
    Ask(tally, &Tally::Save);
    crash();
    EXPECT_EQ(Ask(tally, &Tally::Add, 1), 4);
    crash();
    EXPECT_YR_ERROR(Ask(tally, &Tally::Pid), 2002, "SIGKILL");
}

TEST_F(Cluster, HandlesInSavedStateSurviveACrash) {
    const auto agent = YR::Instance(Agent::New).Options({.recoverRetryTimes = 1}).Invoke();
    const int pid = Ask(agent, &Agent::Hire, 3);
    EXPECT_EQ(Ask(agent, &Agent::AddToTeam, 1), 3);
    kill(pid, SIGKILL);
    ASSERT_TRUE(Ends(pid));
    EXPECT_EQ(Ask(agent, &Agent::AddToTeam, 1), 6);
    EXPECT_EQ(Ask(agent, &Agent::Add, 1), 101);
    EXPECT_THROW(Ask(Ask(agent, &Agent::Dismiss), &Tally::Pid), YR::Exception);
}

}  // namespace calls
