// ParallelFor, and collective operations among instances.
#include "suite.h"
#include "yr/parallel/parallel_for.h"

namespace parallel {

using YR::Parallel::Context;
using YR::Parallel::ParallelFor;
using namespace YR::Collective;

class Loops : public testing::Test {
protected:
    void SetUp() override { Init(3); }
    void TearDown() override { YR::Finalize(); }

    static void Init(int threads) {
        if (YR::IsInitialized()) {
            YR::Finalize();
        }
        YR::Config config;
        config.mode = YR::Config::LOCAL_MODE;
        config.threadPoolSize = threads;
        YR::Init(config);
    }
};

void Idle(int, int) {}

TEST_F(Loops, EachIndexComesOnce) {
    for (size_t chunk : {size_t{1}, size_t{7}, size_t{5000}, static_cast<size_t>(-1)}) {
        std::vector<int> seen(1000);
        ParallelFor(
            -500, 500,
            [&](int from, int to) {
                while (from < to) {
                    seen[500 + from++]++;
                }
            },
            chunk);
        EXPECT_EQ(seen, std::vector<int>(1000, 1)) << chunk;
    }
    std::atomic<uint64_t> covered{0};
    ParallelFor(LONG_MIN, LONG_MAX, [&](long from, long to) { covered += to - from; });
    EXPECT_EQ(covered, UINT64_MAX);
}

TEST_F(Loops, AllThreadsTakePartUnderIdsOfTheirOwn) {
    for (auto [pool, asked, degree] : {std::tuple{3, -1, 4}, {3, 2, 2}, {1, 9, 2}, {0, -1, 1}}) {
        Init(pool);
        std::vector<int> threads(degree, -1);
        std::atomic<size_t> arrived{0};
        auto meet = [&](int, int, const Context &context) {
            threads.at(context.id) = YR::GetThreadid();
            for (arrived++; arrived < threads.size();) {
                std::this_thread::yield();
            }
        };
        ParallelFor(0, 100, meet, 1, asked);
        std::set<int> distinct(threads.begin(), threads.end());
        EXPECT_EQ(distinct.size(), threads.size());
        EXPECT_EQ(*distinct.begin(), 0);
        EXPECT_LE(*distinct.rbegin(), pool);
    }
}

TEST_F(Loops, NestAndOverlap) {
    std::atomic<int> leaves{0};
    std::function<void(int)> descend = [&](int depth) {
        depth == 0 ? void(leaves++) : ParallelFor(0, 10, std::bind(descend, depth - 1), 1);
    };
    std::thread other(descend, 4);
    descend(4);
    other.join();
    EXPECT_EQ(leaves, 20000);
}

TEST_F(Loops, ErrorsReachTheCaller) {
    EXPECT_THROW(ParallelFor(0, 100, [](int, int) { throw std::range_error("chunk"); }), std::range_error);
    ParallelFor(1, 1, [](int, int) { FAIL(); });
    EXPECT_YR_ERROR(ParallelFor(2, 1, Idle), 0, "Assertion end > start failed !!!");
    EXPECT_YR_ERROR(ParallelFor(0, 1, &Idle, 0), 0, "chunkSize");
    EXPECT_YR_ERROR(ParallelFor(0, 1, Idle, 1, 0), 0, "workThreadSize");
    YR::Finalize();
    EXPECT_YR_ERROR(ParallelFor(0, 1, Idle), 0, "IsInitialized()");
    Init(0);
}

// Runs every operation from every root, and compares with what one process computes.
template <typename T>
void CheckOperations(const std::string &group, YR::DataType type, int count) {
    int rank = GetRank(group), size = GetWorldSize(group);
    std::vector<T> all(count * size), got(count), gathered(count * size);
    std::generate(all.begin(), all.end(), [n = 0]() mutable { return n++ % 11 - 4; });
    auto of = [&](int k) { return std::vector<T>(all.begin() + k * count, all.begin() + (k + 1) * count); };
    const auto own = of(rank);
    for (auto op : {YR::SUM, YR::PRODUCT, YR::MIN, YR::MAX}) {
        auto expected = of(0);
        for (int k = count; k < count * size; k++) {
            T &a = expected[k % count], b = all[k];
            a = std::array<T, 4>{a + b, a * b, std::min(a, b), std::max(a, b)}[op];
        }
        got = own;
        AllReduce(got.data(), got.data(), count, type, op, group);
        YR_ASSERT(got == expected);
        got = own;
        Reduce(own.data(), got.data(), count, type, op, op % size, group);
        YR_ASSERT(got == (rank == op % size ? expected : own));
    }
    AllGather(own.data(), gathered.data(), count, type, group);
    YR_ASSERT(gathered == all);
    for (int root = 0; root < size; root++) {
        Broadcast(own.data(), got.data(), count, type, root, group);
        YR_ASSERT(got == of(root));
        std::vector<void *> pieces;
        for (int k = 0; rank == root && k < size; k++) {
            pieces.push_back(all.data() + k * count);
        }
        Scatter(pieces, got.data(), count, type, root, group);
        YR_ASSERT(got == own);
    }
}

struct Rank {
    static Rank *Create() { return new Rank; }

    int Join(std::string group, int size, int rank, int timeout) {
        DestroyCollectiveGroup(group);
        InitCollectiveGroup({size, group, GLOO, timeout}, rank);
        return GetRank(group);
    }

    int Operations(std::string group) {
        for (int count : {0, 1, 20011}) {
            CheckOperations<int>(group, YR::INT, count);
            CheckOperations<double>(group, YR::DOUBLE, count);
        }
        CheckOperations<long>(group, YR::LONG, 3);
        CheckOperations<float>(group, YR::FLOAT, 3);
        return GetRank(group);
    }

    int Sum(std::string group, int count) {
        std::vector<int> ones(count, 1);
        AllReduce(ones.data(), ones.data(), count, YR::INT, YR::SUM, group);
        return ones.back();
    }

    int Tell(std::string group, int value, int to, int tag) {
        Send(&value, 1, YR::INT, to, tag, group);
        return value;
    }

    int Hear(std::string group, int from, int tag) {
        int value = 0;
        Recv(&value, 1, YR::INT, from, tag, group);
        return value;
    }

    YR_STATE();
};
YR_INVOKE(Rank::Create, &Rank::Join, &Rank::Operations, &Rank::Sum, &Rank::Tell, &Rank::Hear);

class Collectives : public Cluster {
protected:
    template <typename Method, typename... Args>
    YR::ObjectRef<int> On(int rank, Method method, Args... args) {
        return Member(rank).Function(method).Invoke(group, args...);
    }

    YR::NamedInstance<Rank> &Member(size_t rank) {
        while (members.size() <= rank) {
            members.push_back(YR::Instance(Rank::Create).Invoke());
        }
        return members[rank];
    }

    void Join(int size, int timeout = DEFAULT_COLLECTIVE_TIMEOUT) {
        std::vector<YR::ObjectRef<int>> joined;
        for (int rank = 0; rank < size; rank++) {
            joined.push_back(On(rank, &Rank::Join, size, rank, timeout));
        }
        YR::Get(joined);
    }

    std::string group = testing::UnitTest::GetInstance()->current_test_info()->name();
    std::vector<YR::NamedInstance<Rank>> members;
};

TEST_F(Collectives, EveryOperationAtEverySize) {
    for (int size = 1; size <= 5; size++) {
        Join(size);
        std::vector<YR::ObjectRef<int>> checked;
        for (int rank = 0; rank < size; rank++) {
            checked.push_back(On(rank, &Rank::Operations));
        }
        EXPECT_EQ(*YR::Get(checked).back(), size - 1);
    }
}

TEST_F(Collectives, TheDriverNamesTheMembers) {
    std::vector<std::string> ids{Member(0).GetInstanceId(), Member(1).GetInstanceId()};
    EXPECT_YR_ERROR(CreateCollectiveGroup({2, "a@b"}, ids, {0, 1}), 1001, "groupName is invalid");
    EXPECT_YR_ERROR(CreateCollectiveGroup({3, group}, ids, {0, 1}), 1001, "unequal actor, rank or world size");
    EXPECT_YR_ERROR(CreateCollectiveGroup({2, group}, ids, {1, 1}), 1001, "each rank");
    CreateCollectiveGroup({2, group}, ids, {1, 0});
    EXPECT_YR_ERROR(CreateCollectiveGroup({2, group}, ids, {1, 0}), 1001, "please destroy it first");
    EXPECT_YR_ERROR(Barrier(group), 1001, "invalid instance id");
    auto first = On(0, &Rank::Operations);
    EXPECT_EQ(*YR::Get(On(1, &Rank::Operations)), 0);
    EXPECT_EQ(*YR::Get(first), 1);
    DestroyCollectiveGroup(group);
    EXPECT_FALSE(YR::KV().Exist({"collective-group-" + group})[0]);
}

TEST_F(Collectives, MessagesAreMatchedByTag) {
    Join(2);
    for (int value : {10, 11, 12}) {
        YR::Get(On(0, &Rank::Tell, value, 1, -(value % 2)));
    }
    const int beyondSocketBuffers = 8 << 20;
    auto other = On(0, &Rank::Sum, beyondSocketBuffers);
    EXPECT_EQ(*YR::Get(On(1, &Rank::Hear, 0, -1)), 11);
    EXPECT_EQ(*YR::Get(On(1, &Rank::Sum, beyondSocketBuffers)), 2);
    EXPECT_EQ(*YR::Get(On(1, &Rank::Hear, 0, 0)), 10);
    EXPECT_EQ(*YR::Get(On(1, &Rank::Hear, 0, 0)), 12);
}

TEST_F(Collectives, NobodyWaitsForARankThatCannotCome) {
    Join(2, 50);
    EXPECT_YR_ERROR(YR::Get(On(0, &Rank::Sum, 1)), 2002, "timeout after 50 ms of waiting for rank 1");
    EXPECT_YR_ERROR(YR::Get(On(0, &Rank::Hear, 1, 0)), 2002, "make it again");

    Join(2);
    auto other = On(1, &Rank::Sum, 2);
    EXPECT_YR_ERROR(YR::Get(On(0, &Rank::Sum, 1)), 2002, "another count");
    EXPECT_YR_ERROR(YR::Get(other), 2002, "rank 0 has ended, failed or left");

    Join(2);
    other = On(0, &Rank::Sum, 1);
    Member(1).Terminate();
    EXPECT_YR_ERROR(YR::Get(other), 2002, "rank 1 has ended, failed or left");
}

TEST_F(Collectives, BadArgumentsLeaveTheGroupWhole) {
    EXPECT_YR_ERROR(InitCollectiveGroup({1, group}, 1), 1001, "invalid rank 1");
    InitCollectiveGroup({1, group}, 0);
    int n = 0;
    EXPECT_YR_ERROR(InitCollectiveGroup({1, group}, 0), 1001, "collective group already existed");
    EXPECT_YR_ERROR(AllGather(&n, &n, 1, YR::INVALID, group), 1001, "invalid dType: 4");
    EXPECT_YR_ERROR(AllGather(&n, &n, -1, YR::INT, group), 1001, "negative");
    EXPECT_YR_ERROR(AllGather(&n, nullptr, 1, YR::INT, group), 1001, "null");
    EXPECT_YR_ERROR(Scatter({}, &n, 1, YR::INT, 0, group), 1001, "a buffer for each rank");
    EXPECT_YR_ERROR(Send(&n, 1, YR::INT, 0, 0, group), 1001, "itself");
    Barrier(group);
    DestroyCollectiveGroup(group);
}

}  // namespace parallel
