// YR::KV and streams.
#include "suite.h"

namespace keys_and_streams {

using Strings = std::vector<std::string>;

// What holds in a cluster and in local mode alike.
void CheckKeys() {
    auto &kv = YR::KV();
    kv.Set("kv/a", "one");
    kv.Set("kv/b", "t\0o", 3, YR::SetParam{YR::WriteMode::NONE_L2_CACHE_EVICT});
    EXPECT_EQ(kv.Get(Strings{"kv/a", "kv/none", "kv/b"}, 0, true), (Strings{"one", "", {"t\0o", 3}}));
    EXPECT_STREQ(static_cast<const char *>(kv.ReadRaw("kv/a")), "one");
    EXPECT_YR_ERROR(kv.Set("kv/a", "new", YR::ExistenceOpt::NX), 4206, "key already exist");
    EXPECT_YR_ERROR(kv.Get("kv/none", 1), 4005, "ModuleCode: 30",
                    "Get timeout 1000ms from datasystem, all failed: (1)");
    EXPECT_YR_ERROR(kv.Get(Strings{"kv/a", "kv/none"}, 0), 4005, "partial failed", "kv/none");
    EXPECT_YR_ERROR(kv.Read<int>(Strings()), 1001, "KVRead does not accept empty key list");
    EXPECT_YR_ERROR(kv.Set("kv/a", static_cast<char *>(nullptr)), 1001, "KV Set value is nullptr");
    EXPECT_YR_ERROR(kv.Set("", "v"), 1001, "key");
    EXPECT_YR_ERROR(kv.Del("kv/a", {"1234$5678"}), 1001, "traceId");

    auto parts = kv.GetWithParam(Strings{"kv/a", "kv/none"}, {{{1, 0}, {0, 0}}}, 0);
    EXPECT_EQ(std::string(static_cast<const char *>(parts[0]->ImmutableData()), parts[0]->GetSize()), "ne");
    EXPECT_EQ(parts[1], nullptr);
    EXPECT_STREQ(static_cast<const char *>(kv.GetWithParam({"kv/a"}, {{{0, 2}}})[0]->ImmutableData()), "on");

    std::vector<double> numbers(100'000, 0.5);
    kv.Write("kv/numbers", numbers);
    EXPECT_EQ(*kv.Read<std::vector<double>>("kv/numbers"), numbers);
    EXPECT_YR_ERROR(kv.Read<int>("kv/numbers"), 4003, "");

    Strings pair{"kv/c", "kv/a"};
    EXPECT_YR_ERROR(kv.MSetTx(pair, pair, YR::ExistenceOpt::NONE), 1001, "ExistenceOpt should be NX.");
    EXPECT_YR_ERROR(kv.MSetTx(Strings(9, "k"), Strings(9, "v"), YR::ExistenceOpt::NX), 1001, "8 keys");
    EXPECT_YR_ERROR(kv.MSetTx(pair, pair, YR::ExistenceOpt::NX), 4206, "kv/a");
    EXPECT_EQ(kv.Exist(pair), (std::vector<bool>{false, true}));
    EXPECT_EQ(kv.Del(pair), Strings());
    kv.MWriteTx(pair, std::vector<int>{3, 1}, YR::MSetParam());
    EXPECT_EQ(*kv.Read<int>(pair)[1], 1);

    char sent[] = "bytes", received[] = "-----";
    std::thread reader([&] { YR::ReadBytes(received, 3, 1, 2, 3, 4); });
    YR::WriteBytes(sent, 5, 1, 2, 3, 4);
    reader.join();
    EXPECT_STREQ(received, "byt--");
}

TEST_F(Cluster, KeysOutliveTheirDriver) {
    CheckKeys();
    EXPECT_YR_ERROR(YR::KV().Set("a b", "v"), 1001, "set KV error");
    EXPECT_YR_ERROR(YR::KV().Get("a b"), 1001, "");
    Restart();
    EXPECT_EQ(*YR::KV().Read<int>("kv/c"), 3);
    YR::KV().Del("kv/c");
    YR::Finalize();
    EXPECT_YR_ERROR(YR::KV(), 4001, "");
}

TEST_F(Local, KeysEndWithFinalize) {
    CheckKeys();
    YR::KV().WriteRaw("raw", "text");
    EXPECT_EQ(*YR::KV().Read<std::string>("raw"), "text");
    EXPECT_YR_ERROR(YR::CreateProducer("s"), 4006, "local mode does not support CreateProducer");
    Restart(YR::Config{YR::Config::LOCAL_MODE});
    EXPECT_YR_ERROR(YR::KV().Get("raw", 0), 4005, "");
}

std::string MeetAtKeys(const std::string &mine, const std::string &other) {
    YR::KV().Set(mine, mine);
    return YR::KV().Get(other, kPatience);
}

int SendNumbersTo(const std::string &stream, int count) {
    auto producer = YR::CreateProducer(stream);
    for (int i = 0; i < count; i++) producer->Send({reinterpret_cast<uint8_t *>(&i), sizeof i});
    producer->Close();
    return count;
}

YR_INVOKE(MeetAtKeys, SendNumbersTo)

TEST_F(Cluster, AWorkerThatWaitsForAKeyGivesWay) {
    YR::InvokeOptions most;
    most.cpu = 10'000;
    auto first = YR::Function(MeetAtKeys).Options(most).Invoke(std::string("meet1"), std::string("meet2"));
    auto second = YR::Function(MeetAtKeys).Options(most).Invoke(std::string("meet2"), std::string("meet1"));
    EXPECT_EQ(*YR::Get(first) + *YR::Get(second), "meet2meet1");
}

TEST_F(Cluster, APersistentSubscriptionOfAReplicatedStreamOutlivesClose) {
    YR::ProducerConf conf;
    conf.extendConfig["replicated"] = "true";
    YR::SubscriptionConfig billing("billing", YR::STREAM);
    billing.extendConfig["persistent"] = "true";
    auto producer = YR::CreateProducer("orders", conf);
    EXPECT_YR_ERROR(YR::CreateProducer("orders"), 1001, "replicated true");
    YR::Subscribe("orders", billing)->Close();
    uint8_t order = 7;
    producer->Send({&order, 1});
    producer->Close();
    auto consumer = YR::Subscribe("orders", billing);
    std::vector<YR::Element> elements;
    consumer->Receive(kPatience * 1000, elements);
    ASSERT_EQ(elements.size(), 1u);
    EXPECT_EQ(*elements[0].ptr, order);
    consumer->Close();

    testing::internal::CaptureStderr();
    YR::Subscribe("orders", {"audit", YR::STREAM})->Close();
    EXPECT_NE(testing::internal::GetCapturedStderr().find("discarded 1 unacknowledged"), std::string::npos);
    YR::DeleteSubscription("orders", "billing");
    EXPECT_YR_ERROR(YR::DeleteSubscription("orders", "billing"), 4299, "no such subscription");
}

TEST_F(Cluster, AStreamComesFromAWorkerInOrder) {
    auto consumer = YR::Subscribe("numbers", {"driver", YR::STREAM});
    auto sent = YR::Function(SendNumbersTo).Invoke(std::string("numbers"), 50'000);
    std::vector<YR::Element> elements;
    for (int half = 0; half < 2; half++) consumer->Receive(25'000, kPatience * 1000, elements);
    ASSERT_EQ(elements.size(), size_t(*YR::Get(sent)));
    for (int i = 0; i < 50'000; i++) ASSERT_EQ(std::memcmp(elements[i].ptr, &i, sizeof i), 0) << i;
    EXPECT_YR_ERROR(YR::DeleteStream("numbers"), 4299, "numbers");
    consumer->Close();
    EXPECT_YR_ERROR(consumer->Ack(1), 4298, "closed");
    YR::DeleteStream("numbers");

    YR::ProducerConf single;
    single.extendConfig["STREAM_MODE"] = "SPSC";
    auto producer = YR::CreateProducer("single", single);
    EXPECT_YR_ERROR(YR::CreateProducer("single", single), 1001, "");
    YR::Finalize();
    EXPECT_YR_ERROR(producer->Flush(), 9000, "");
}

// test_cpp_data.py is at the other end.
TEST(Scenario, EchoesPythonsData) {
    YR::Init(YR::Config{});
    YR::KV().Set("from-cpp", YR::KV().Get("from-python"));
    auto consumer = YR::Subscribe("to-cpp", {"echo", YR::STREAM});
    auto producer = YR::CreateProducer("to-python");
    std::vector<YR::Element> elements;
    consumer->Receive(*YR::KV().Read<int>("how-many"), kPatience * 1000, elements);
    for (const YR::Element &element : elements) producer->Send(element);
    std::exit(0);  // nothing is closed, and nothing may be lost
}

}  // namespace keys_and_streams
