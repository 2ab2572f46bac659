#include "functions.h"

namespace calls {

TEST_F(Cluster, AGroupIsMadeAndEndedTogether) {
    YR::Group group("team", {});
    for (int round = 0; round < 2; ++round) {
        const auto first = NewTally(1, {.groupName = "team"}), second = NewTally(2, {.groupName = "team"});
        const auto early = first.Function(&Tally::Add).Invoke(1);
        EXPECT_EQ(first.GetInstanceId(), first.GetObjectId());
        EXPECT_YR_ERROR(YR::Get(early, 0), 4005, "timeout");
        group.Invoke();
        group.Wait();
        EXPECT_EQ(Ask(second, &Tally::Add, early), 4);
        EXPECT_YR_ERROR(YR::Group("team", {}).Invoke(), 1001, "team");
        group.Terminate();
        EXPECT_YR_ERROR(Ask(first, &Tally::Pid), 9000, "ErrMsg: group ins had been terminated");
    }
    EXPECT_YR_ERROR(group.Invoke(), 1001, "team");
    EXPECT_YR_ERROR(YR::Group("team", {-2}).Invoke(), 1001, "timeout");
}

TEST_F(Cluster, MembersShareTheirFateIfAsked) {
    for (bool same : {true, false}) {
        const auto first = NewTally(0, {.groupName = "team"}), second = NewTally(0, {.groupName = "team"});
        YR::Group group("team", {kPatience, same});
        group.Invoke();
        group.Wait();
        first.Terminate(true);
        if (same) {
            EXPECT_YR_ERROR(Ask(second, &Tally::Add, 1), 1011, "instance occurs fatal error");
        } else {
            EXPECT_EQ(Ask(second, &Tally::Add, 1), 1);
        }
        group.Terminate();
    }
}

TEST_F(Cluster, AGroupThatIsLateSaysSo) {
    NewTally(0, {.customResources = {{"ssd", 2}}}).GetInstanceId();
    for (int timeout : {0, 1}) {
        const auto member = NewTally(0, {.customResources = {{"ssd", timeout}}, .groupName = "team"});
        YR::Group group("team", {timeout});
        group.Invoke();
        EXPECT_YR_ERROR(group.Wait(), 2002, "ModuleCode: 10",
                        "group create timeout, unready obj ids is [" + member.GetObjectId());
        group.Terminate();
    }
}

TEST_F(Cluster, ARangeHasAsManyInstancesAsFit) {
    const auto fewest = NewTally(20, {.instanceRange = {2, 256, 300}});
    const auto members = fewest.GetInstances(kPatience);
    ASSERT_EQ(members.size(), 2u);
    for (const auto &member : members) EXPECT_EQ(Ask(member, &Tally::Add, 1), 21);
    const int pid = Ask(members[1], &Tally::Pid);
    fewest.Terminate();
    EXPECT_TRUE(Ends(pid));

    const auto apart =
        NewTally(0, {.customResources = {{"ssd", 0.5}}, .instanceRange = {1, 7, 2, false}}).GetInstances();
    ASSERT_EQ(apart.size(), 3u);
    apart[0].Terminate(true);
    EXPECT_EQ(Ask(apart[1], &Tally::Add, 1), 1);
}

TEST_F(Cluster, RangesRefuseWhatCannotBe) {
    const auto range = [](YR::InstanceRange size) { return NewTally(0, {.instanceRange = size}); };
    EXPECT_YR_ERROR(range({3, 2}), 1001, "max = min = -1 or max >= min > 0.");
    EXPECT_YR_ERROR(range({1, 2, 0}), 1001, "please set the step > 0.");
    EXPECT_YR_ERROR(range({1, 257}), 1001, "256");
    EXPECT_YR_ERROR(range({1, 2, 1, true, {-2}}), 1001, "please set the timeout >= -1.");
    EXPECT_YR_ERROR(NewTally(0, {.groupName = "g", .instanceRange = {1, 1}}), 1001, "cannot be used at the same time");
    EXPECT_THROW(range({256, 256, 1, true, {1}}).GetInstances(), YR::Exception);
    EXPECT_YR_ERROR(NewTally(0).GetInstances(), 4006, "unsupproted function type");

    const auto slow = YR::Instance(Tally::New).Options({.instanceRange = {1, 1}}).Invoke(Gated("gate"));
    EXPECT_YR_ERROR(slow.GetInstances(0), 4005, "");
    EXPECT_YR_ERROR(slow.GetInstances(-2), 1001, "please set the timeout >= -1.");
    EXPECT_YR_ERROR(slow.Function(&Tally::Pid), 4008, "cannont be used to invoke directly");
    EXPECT_YR_ERROR(slow.AsyncTerminate(true), 4006, "range instance does not support async terminate");
}

}  // namespace calls
