// Counters, conditional writes, times to live and listings.
#include <atomic>
#include <csignal>

#include "datasystem/tests/clients.h"

namespace datasystem {
namespace {

TEST(State, ALockIsTakenRenewedAndReleased) {
    Connected<KVClient> client;
    const std::string me(4096, '\0');
    bool applied;
    int64_t left;
    auto wins = [&](const Status &status) {
        EXPECT_DONE(status);
        return applied;
    };
    EXPECT_TRUE(wins(client.SetIfAbsent("state-lock", me, applied)));
    EXPECT_FALSE(wins(client.SetIfAbsent("state-lock", "you", applied)));
    EXPECT_DONE(client.TimeToLive("state-lock", left));
    EXPECT_EQ(left, 0);
    EXPECT_TRUE(wins(client.CompareAndSet("state-lock", me, "me", applied, {WriteMode::NONE_L2_CACHE, 1000})));
    EXPECT_DONE(client.TimeToLive("state-lock", left));
    EXPECT_NEAR(left, 750'000, 250'000);
    EXPECT_CODE(client.Increment("state-lock", 1, left), K_INVALID);
    EXPECT_CODE(client.CompareAndSet("state-lock", "me", "", applied), K_INVALID);
    EXPECT_CODE(client.CompareAndSet("state-lock", "me", me + "!", applied), K_INVALID);
    EXPECT_FALSE(wins(client.CompareAndDelete("state-lock", "you", applied)));
    EXPECT_TRUE(wins(client.CompareAndDelete("state-lock", "me", applied)));
    EXPECT_CODE(client.TimeToLive("state-lock", left), K_NOT_FOUND);
}

TEST(State, ACounterDoesNotOverflow) {
    Connected<KVClient> client;
    int64_t sum;
    EXPECT_DONE(client.Increment("state-least", INT64_MIN, sum));
    EXPECT_EQ(sum, INT64_MIN);
    EXPECT_CODE(client.Increment("state-least", -1, sum), K_OUT_OF_RANGE);
    EXPECT_CODE(client.Increment("state-least", 1, sum, {WriteMode::NONE_L2_CACHE, 0, ExistenceOpt::NX}), K_INVALID);
}

TEST(State, AListingHasAllPages) {
    Connected<KVClient> client;
    Strings keys, failed, listed;
    for (int i = 10'000; i < 20'500; i++) keys.push_back("state-list:" + std::to_string(i));
    ASSERT_DONE(client.MSet(keys, std::vector<StringView>(keys.size(), "v"), failed));
    EXPECT_DONE(client.ListKeys("state-list:", listed));
    EXPECT_EQ(listed, keys);
    EXPECT_DONE(client.ListKeys("state-none:", listed));
    EXPECT_EQ(listed, Strings());
}

TEST(State, ACrashOfTheDaemonRepeatsNoIncrement) {
    Cluster cluster;
    Connected<KVClient> client(At(cluster));
    const SetParam durable{WriteMode::WRITE_THROUGH_L2_CACHE};
    std::atomic<int> acknowledged{0}, unknown{0};
    std::atomic<bool> killed{false};
    InThreads(8, [&](int) {
        for (int64_t sum; !killed;) {
            const Status status = client.Increment("counter", 1, sum, durable);
            if (status.IsError()) {
                ASSERT_EQ(status.GetCode(), K_RPC_UNAVAILABLE) << status;
                unknown++;
                return;
            }
            if (++acknowledged == 20) {
                cluster.Signal(SIGKILL);
                killed = true;
            }
        }
    });
    const int value = std::stoi(ValueOf(client, "counter"));
    EXPECT_GE(value, acknowledged);
    EXPECT_LE(value, acknowledged + unknown);
}

}  // namespace
}  // namespace datasystem
