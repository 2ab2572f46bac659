// Counters, conditional writes, times to live and listings.
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <future>

#include "datasystem/tests/clients.h"

// For so long the machine seems to have been suspended. Only CLOCK_BOOTTIME counts that time.
static std::atomic<time_t> suspendedSeconds;

extern "C" int clock_gettime(clockid_t clock, timespec *time) noexcept {
    const auto result = static_cast<int>(syscall(SYS_clock_gettime, clock, time));
    if (clock == CLOCK_BOOTTIME) time->tv_sec += suspendedSeconds;
    return result;
}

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

TEST(State, UpdatesAreDurableUnlessAModeIsChosen) {
    Connected<KVClient> client;
    int64_t sum;
    SetParam expiring;
    expiring.ttlSecond = 1000;
    EXPECT_DONE(client.Increment("state-default", 1, sum, expiring));
    EXPECT_DONE(client.Set("state-default", "0", {WriteMode::DURABLE}));
    EXPECT_DONE(client.Set("state-plain", "0"));
    EXPECT_DONE(client.Increment("state-plain", 1, sum));
    EXPECT_CODE(client.Increment("state-plain", 1, sum, {WriteMode::DURABLE}), K_INVALID);
    EXPECT_DONE(client.Increment("state-plain", 1, sum, {WriteMode::MEMORY_ONLY}));
    for (WriteMode mode : {WriteMode::CACHE, WriteMode::REPLICATED, WriteMode::DURABLE}) {
        const std::string large(300'000, 'v'), key = client.Set("small", SetParam{WithSecondHolder(mode)});
        EXPECT_DONE(client.Set(key, "other"));
        EXPECT_DONE(client.Set(key, large, {mode}));
        EXPECT_CODE(client.Set(key, "other", {WriteMode::WRITE_BACK_L2_CACHE}), K_INVALID);
        EXPECT_EQ(ValueOf(client, key), large);
    }
}

TEST(State, TheCountIsExactAfterACrashOfTheDaemon) {
    for (const std::string edition : {"0.5", "0.4"}) {
        Cluster cluster;
        ASSERT_DONE(SetEdition(edition));
        Connected<KVClient> client(At(cluster));
        ASSERT_DONE(SetEdition(""));
        InThreads(8, [&](int) {
            for (int64_t i = 0, sum = 0; i < 20; i++) {
                IncrementRetry retry;
                if (Status status = client.Increment("counter", 1, sum, {WriteMode::DURABLE}, retry);
                    status.IsError()) {
                    ASSERT_TRUE(retry && edition == "0.4") << status;
                    ASSERT_DONE(retry(sum));
                }
                if (sum == 20) cluster.Signal(SIGKILL);
            }
        });
        EXPECT_EQ(ValueOf(client, "counter"), "160");
    }
}

TEST(State, AConditionalWriteHasItsResultAfterACrashOfTheDaemon) {
    for (const std::string edition : {"0.5", "0.4"}) {
        Cluster cluster;
        ASSERT_DONE(SetEdition(edition));
        Connected<KVClient> client(At(cluster));
        ASSERT_DONE(SetEdition(""));
        const SetParam durable{WriteMode::DURABLE};
        InThreads(8, [&](int thread) {
            const std::string key = "writer-" + std::to_string(thread);
            bool applied = false;
            ASSERT_DONE(client.SetIfAbsent(key, "0", applied, durable));
            for (int i = 0; i < 20; i++) {
                const std::string before = std::to_string(i), after = std::to_string(i + 1);
                WriteRetry retry;
                if (Status status = client.CompareAndSet(key, before, after, applied, durable, retry);
                    status.IsError()) {
                    ASSERT_TRUE(retry && edition == "0.4") << status;
                    ASSERT_DONE(retry(applied));
                }
                ASSERT_TRUE(applied) << key << " was not " << before;
                if (int64_t sum = 0; i == 0) {
                    ASSERT_DONE(client.Increment("writers", 1, sum, durable));
                    if (sum == 8) cluster.Signal(SIGKILL);
                }
            }
            EXPECT_EQ(ValueOf(client, key), "20");
        });
    }
}

TEST(KeyLock, HoldersTakeTurnsAndTheirFencesGrow) {
    Connected<KVClient> client;
    std::atomic<uint64_t> last{0};
    InThreads(8, [&](int) {
        KeyLock lock, second;
        ASSERT_DONE(client.Lock("lock-turns", lock));
        EXPECT_LT(last.exchange(lock.Fence()), lock.Fence());
        EXPECT_CODE(client.Lock("lock-turns", second, {30, 0}), K_TRY_AGAIN);
        EXPECT_TRUE(lock.Held() && !second.Held());
        EXPECT_EQ(last, lock.Fence());
    });
    EXPECT_EQ(ValueOf(client, "lock-turns"), "Key not found");
}

TEST(KeyLock, ItRenewsItselfUntilItsKeyIsDeleted) {
    Connected<KVClient> client;
    KeyLock lock;
    Strings failed;
    ASSERT_DONE(client.Lock("lock-renewed", lock, {9}));
    InChild([&] { EXPECT_TRUE(!lock.Held() && lock.Release().IsOk()); });
    ASSERT_DONE(client.Expire({"lock-renewed"}, 1000, failed));
    for (int64_t left = INT64_MAX; left > 9000; usleep(20'000)) {
        ASSERT_TRUE(lock.Held());
        ASSERT_DONE(client.TimeToLive("lock-renewed", left));
    }
    ASSERT_DONE(client.Del("lock-renewed"));
    EXPECT_CODE(lock.Release(), K_LOCK_LOST);
    EXPECT_DONE(lock.Release());
}

TEST(KeyLock, ASuspensionOfTheMachineCounts) {
    std::promise<void> lost;
    KeyLock lock;
    Connected<KVClient> client;
    ASSERT_DONE(client.Lock("suspended-lock", lock, {3600, 60'000, [&] { lost.set_value(); }}));
    suspendedSeconds += 600;
    EXPECT_TRUE(lock.Held());
    suspendedSeconds += 3000;
    EXPECT_EQ(lost.get_future().wait_for(std::chrono::minutes(1)), std::future_status::ready);
    EXPECT_FALSE(lock.Held());
    EXPECT_CODE(lock.Release(), K_LOCK_LOST);
}

TEST(KeyLock, AHolderIsToldWhileItsRenewalHangs) {
    Cluster cluster;
    std::promise<void> lost;
    KeyLock lock;  // outlives its client
    Connected<KVClient> client(At(cluster, 600'000));
    ASSERT_DONE(client.Lock("lock", lock, {1, 60'000, [&] { lost.set_value(); }}));
    cluster.Signal(SIGSTOP);
    EXPECT_EQ(lost.get_future().wait_for(std::chrono::minutes(1)), std::future_status::ready);
    EXPECT_FALSE(lock.Held());
    EXPECT_CODE(lock.Release(), K_LOCK_LOST);
    cluster.Signal(SIGCONT);
}

}  // namespace
}  // namespace datasystem
