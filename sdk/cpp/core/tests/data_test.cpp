// Keys, streams and saved state through the C interface. datasystem/tests has the rules of each call.
#include <sys/resource.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <thread>

#include "core/keys.h"
#include "core/stream_frames.h"
#include "core/tests/lab.h"
#include "yr/core/state.h"

namespace yr::core::lab::data {
namespace {

yr_code Set(yr_session *session, Bytes key, Bytes value) {
    yr_key_write write{Borrow(key), Borrow(value), nullptr, nullptr, 0};
    return yr_keys_set(session, &write, 1, nullptr, kTimeoutMs, nullptr);
}

std::string Taken(yr_view &view) {
    Defer release([&] { yr_view_release(&view); });
    return std::string(Of(view.whole));
}

std::string Get(yr_session *session, Bytes key) {
    yr_bytes name = Borrow(key);
    yr_view view;
    EXPECT_OK(yr_keys_get(session, &name, nullptr, 1, kTimeoutMs, &view, nullptr));
    return Taken(view);
}

std::vector<std::string> Receive(yr_consumer *consumer, uint32_t count) {
    std::vector<std::string> all;
    auto take = [](void *to, const yr_element *elements, size_t n) {
        for (size_t i = 0; i < n; i++)
            static_cast<decltype(all) *>(to)->emplace_back(Of(yr_bytes{elements[i].data, elements[i].size}));
    };
    EXPECT_OK(yr_consumer_receive(consumer, count, kTimeoutMs, take, &all));
    return all;
}

// A stream of 1 MiB with one producer and one consumer.
struct Pipe {
    Pipe(yr_session *from, yr_session *to, Bytes name, bool durable = false) {
        yr_stream_options options{64 << 10, 1 << 20, 0, 0, YR_MPMC, !durable, false, durable};
        EXPECT_OK(yr_producer_open(from, Borrow(name), &options, &producer));
        EXPECT_OK(yr_consumer_open(to, Borrow(name), Borrow("reader"), !durable, &consumer));
    }
    ~Pipe() {
        yr_producer_free(producer);
        yr_consumer_free(consumer);
    }
    yr_producer *producer = nullptr;
    yr_consumer *consumer = nullptr;
};

TEST(KeyValues, ThatCannotBeMappedAreNotMissing) {
    Driver writer, reader;
    const std::string value = Pattern(1 << 20);
    yr_bytes key = Borrow("unmapped");
    EXPECT_OK(Set(writer, Of(key), value));

    // The sanitizer opens a pipe when it first checks an object's type. So a read and an error come first.
    EXPECT_TRUE(Get(Driver(), Of(key)) == value);
    EXPECT_NE(Set(writer, "", value), YR_OK);

    // The socket gets the last descriptor, so none is left for the segment.
    rlimit usual;
    ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &usual), 0);
    const rlimit few{static_cast<rlim_t>(Fd(dup(STDERR_FILENO)).get()) + 1, usual.rlim_max};
    ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &few), 0);
    yr_view view;
    const yr_code code = yr_keys_get(reader, &key, nullptr, 1, 0, &view, nullptr);
    ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &usual), 0);
    EXPECT_EQ(code, YR_INTERNAL);
    EXPECT_HAS(yr_error(), "too many files are open");
    EXPECT_TRUE(Get(reader, Of(key)) == value);
    EXPECT_OK(yr_keys_delete(writer, &key, 1, kTimeoutMs, nullptr));
}

TEST(DataFrames, AreTheVectors) {
    const std::string vectors = ReadFile("testdata/wire/keys.json") + ReadFile("testdata/wire/streams.json");
    Writer out;
    auto known = [&] { return vectors.find('"' + Hex(out.End()) + '"') != vectors.npos; };
    const yr_bytes keys[] = {Borrow("a"), Borrow("b")}, children[] = {Borrow("child-1"), Borrow("child-2")};
    const Value values[] = {Value::At({3, 9, 64, 100'000'000}), Value::Inline("abc")};
    const yr_key_write writes[] = {{Borrow("parent"), {}, nullptr, children, 2},
                                   {Borrow("childless"), {}, nullptr, nullptr, 0}};
    WriteKeySet(out.Begin(kKeySet, 0, 9), writes, 2, {0, YR_WRITE_THROUGH, true, false, false, true}, 1,
                [&](size_t i) { return values[i]; });
    EXPECT_TRUE(known());
    WriteKeyGet(out.Begin(kKeyGet, 0, 11), keys, nullptr, 1, 9000);
    EXPECT_TRUE(known());
    const yr_range ranges[] = {{1, 2}, {1ull << 40, 0}};
    WriteKeyGet(out.Begin(kKeyGet, kFlagParts, 11), keys, ranges, 2, 0);
    EXPECT_TRUE(known());
    WriteKeyNames(out.Begin(kKeyNames, 0, 12), KeyVerb::kExpire, 60, keys, 1);
    EXPECT_TRUE(known());
    const yr_stream_options options{1 << 20, 1 << 30, 0, 2, YR_MPMC, true, false, true};
    WriteStreamOpen(out.Begin(kStreamOpen, 0, 5), 1, &options, "jobs", "");
    EXPECT_TRUE(known());
    WriteStreamOpen(out.Begin(kStreamOpen, 0, 6), 2, nullptr, "jobs", "w0");
    EXPECT_TRUE(known());
    WriteBlock(out.Begin(kStreamSend).U32(1), Writer().U32(5).bytes(), "first");
    EXPECT_TRUE(known());
}

TEST(DataFrames, BlocksThatLieAreRefused) {
    Writer block;
    WriteBlock(block, Writer().U32(2).U32(4).bytes(), "abcde");
    BlockReader reader(block.bytes());
    EXPECT_EQ(reader.Next(), "ab");
    EXPECT_EQ(Guard([&] { reader.Next(); }), YR_MALFORMED);
    for (size_t size = 0; size < block.size(); size++) {
        EXPECT_EQ(Guard([&] { BlockReader(block.bytes().substr(0, size)).Next(); }), YR_MALFORMED);
    }
}

TEST(Data, SixtyFourThreadsShareASession) {
    Driver driver;
    InThreads(64, [&](int thread) {
        std::string key = "thread" + std::to_string(thread);
        for (size_t size : {1, 4096, 4097, 70'000, 10}) {
            EXPECT_OK(Set(driver, key, Pattern(size, thread)));
            EXPECT_TRUE(Get(driver, key) == Pattern(size, thread));
        }
    });
}

TEST(Data, ReachesASessionOverTcpAndBack) {
    Driver here, remote(Settings{{"remote", "true"}});
    for (auto ends : {std::pair(&here, &remote), std::pair(&remote, &here)}) {
        for (size_t size : {3 << 20, 5000, 1}) {
            EXPECT_OK(Set(*ends.first, "far", Pattern(size)));
            EXPECT_TRUE(Get(*ends.second, "far") == Pattern(size));
        }
        constexpr size_t kElements = 5000;  // several times what the stream holds
        auto element = [](size_t i) { return Pattern(i % 500 == 7 ? 200'000 : 1 + i % 900, i); };
        Pipe pipe(*ends.first, *ends.second, Hex(RandomBytes(4)));
        InThreads(2, [&](int sends) {
            for (size_t i = 0; i < kElements && !HasFailure();) {
                if (sends) {
                    EXPECT_OK(yr_producer_send(pipe.producer, Borrow(element(i++)), kTimeoutMs));
                } else {
                    for (const std::string &got : Receive(pipe.consumer, i % 2)) EXPECT_TRUE(got == element(i++));
                }
            }
        });
    }
}

TEST(Data, StateIsReplacedAsAWhole) {
    Driver driver;
    std::string id = Text(driver.Create().id), key = "state/" + id;
    yr_view view;
    EXPECT_OK(yr_state_load(driver, id.c_str(), kTimeoutMs, &view));
    EXPECT_EQ(view.data, nullptr);
    for (size_t size : {0, 10, (256 << 10) - 20, (256 << 10) - 19, 4'500'000, 600'000, 7}) {
        std::string state = Pattern(size, size);
        EXPECT_OK(yr_state_save(driver, id.c_str(), state.data(), size, kTimeoutMs));
        EXPECT_OK(yr_state_load(driver, id.c_str(), kTimeoutMs, &view));
        EXPECT_NE(view.data, nullptr);
        EXPECT_TRUE(Taken(view) == state) << size;
    }
    EXPECT_EQ(yr_state_save(driver, id.c_str(), "", YR_MAX_STATE + 1, kTimeoutMs), YR_INVALID);
    yr_bytes name = Borrow(key);
    EXPECT_EQ(yr_keys_get(driver, &name, nullptr, 1, 0, &view, nullptr), YR_NO_KEY) << "programs cannot name it";
}

TEST(Data, IsAwaitedAsLongAsAStalledReplicaMayTake) {
    Cluster cluster;
    Driver driver({{"role", "data"}}, cluster);
    EXPECT_OK(Set(driver, "key", "value"));
    cluster.Signal(SIGSTOP);
    std::thread resume([&] {
        std::this_thread::sleep_for(std::chrono::milliseconds(7500));  // then a primary continues without its replica
        cluster.Signal(SIGCONT);
    });
    yr_bytes name = Borrow("key");
    yr_view view;
    const yr_code code = yr_keys_get(driver, &name, nullptr, 1, 0, &view, nullptr);
    resume.join();
    ASSERT_EQ(code, YR_OK);
    EXPECT_EQ(Taken(view), "value");
}

TEST(Data, OutlivesACrashOfTheDaemon) {
    Cluster cluster;
    Driver driver({{"role", "data"}}, cluster);
    yr_bytes kept = Borrow("kept"), viewed = Borrow("viewed");
    yr_view view;
    EXPECT_OK(yr_keys_refer(driver, &kept, 1, kTimeoutMs, nullptr));
    EXPECT_OK(Set(driver, "kept", Pattern(100'000, 1)));
    EXPECT_OK(Set(driver, "viewed", Pattern(100'000, 2)));
    EXPECT_OK(yr_keys_get(driver, &viewed, nullptr, 1, 0, &view, nullptr));
    EXPECT_OK(yr_keys_delete(driver, &viewed, 1, kTimeoutMs, nullptr));
    Pipe before(driver, driver, "orders", true);
    EXPECT_OK(yr_producer_send(before.producer, Borrow("order 1"), 0));
    EXPECT_OK(yr_producer_flush(before.producer, kTimeoutMs));
    Pipe unacknowledged(driver, driver, "events");
    EXPECT_OK(yr_producer_send(unacknowledged.producer, Borrow(Pattern(9000)), 0));
    yr_element element{};
    auto take = [](void *to, const yr_element *elements, size_t) { *static_cast<yr_element *>(to) = *elements; };
    EXPECT_OK(yr_consumer_receive(unacknowledged.consumer, 1, kTimeoutMs, take, &element));

    InThreads(5, [&](int thread) {
        if (thread == 4) {
            EXPECT_EQ(Get(driver, "late"), "at last");
            return;
        }
        for (int round = 0; round < 200 && !HasFailure(); round++) {
            if (thread == 0 && round == 30) cluster.Signal(SIGKILL);
            std::string key = std::to_string(thread), value = Pattern(thread % 2 ? 100'000 : 50, round * 10 + thread);
            EXPECT_OK(Set(driver, key, value));
            EXPECT_TRUE(Get(driver, key) == value) << "thread " << thread << ", round " << round;
        }
        EXPECT_OK(Set(driver, thread == 0 ? "late" : "other", "at last"));
    });

    uint64_t references;
    EXPECT_OK(yr_keys_references(driver, &kept, 1, kTimeoutMs, &references));
    EXPECT_EQ(references, 1u);
    EXPECT_TRUE(Get(driver, "kept") == Pattern(100'000, 1));
    EXPECT_TRUE(Taken(view) == Pattern(100'000, 2));
    EXPECT_TRUE(Of(yr_bytes{element.data, element.size}) == Pattern(9000));
    EXPECT_EQ(yr_producer_send(before.producer, Borrow("order 2"), 0), YR_STREAM_CLOSED);
    EXPECT_HAS(yr_error(), "restarted");
    EXPECT_OK(yr_consumer_close(before.consumer));
    Pipe after(driver, driver, "orders", true);
    EXPECT_EQ(Receive(after.consumer, 1), std::vector<std::string>{"order 1"});
}

}  // namespace
}  // namespace yr::core::lab::data
