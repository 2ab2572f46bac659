#include "clients.h"

namespace datasystem {
namespace {

TEST(KV, BadInputIsRefusedAndTheClientGoesOn) {
    KVClient client(At());
    EXPECT_CODE(client.Set("k", "v"), K_NOT_READY);
    ASSERT_DONE(client.Init());
    for (const std::string &key : Strings{"", "a b", "a/b", "a$b", {"a\0b", 3}, std::string(1025, 'k')}) {
        EXPECT_CODE(client.Set(key, "v"), K_INVALID);
    }
    EXPECT_DONE(client.Set(std::string(1024, 'k'), "v"));
    EXPECT_HAS(client.Set("k", "").ToString(), "code: [Invalid parameter], msg: [The dataSize value should be");
    EXPECT_CODE(client.Set("k", StringView(nullptr, 3)), K_INVALID);
    EXPECT_CODE(client.Set("k", "v", {WriteMode(9)}), K_INVALID);
    Strings values;
    std::vector<bool> exists;
    EXPECT_CODE(client.Get(Strings(), values), K_INVALID);
    EXPECT_CODE(client.Get(Strings{"k"}, values, -1), K_INVALID);
    EXPECT_CODE(client.Get(Strings(10'001, "k"), values), K_INVALID);
    EXPECT_DONE(client.Exist(Strings(100'000, "k"), exists));
    EXPECT_HAS(client.Exist(Strings(100'001, "k"), exists).GetMsg(), "The objectKeys size exceed 100000.");
    EXPECT_HAS(client.MSetTx({"k"}, {"v"}).GetMsg(), "deprecated API");
    EXPECT_CODE(client.UpdateConfig("{\"v\": 1}"), K_INVALID);
    EXPECT_DONE(client.HealthCheck());
    EXPECT_DONE(client.ShutDown());
    EXPECT_CODE(client.HealthCheck(), K_NOT_READY);
    EXPECT_CODE(KVClient({"127.0.0.1", -1}).Init(), K_INVALID);
}

TEST(KV, ABatchSucceedsIfOneKeyDoes) {
    Connected<KVClient> client;
    Strings failed, values;
    EXPECT_DONE(client.MSet({"b1", "b 2", "b3", "b1"}, {"one", "two", "three", "again"}, failed));
    EXPECT_EQ(failed, (Strings{"b 2", "b1"}));
    EXPECT_DONE(client.MSet(Strings{"b1", "b4"}, {"new", "four"}, failed, MSetParam{.existence = ExistenceOpt::NX}));
    EXPECT_EQ(failed, Strings());
    EXPECT_DONE(client.Set("b3", "new", SetParam{.existence = ExistenceOpt::NX}));
    EXPECT_CODE(client.Set("b3", "new", {WriteMode::NONE_L2_CACHE_EVICT}), K_INVALID);
    EXPECT_DONE(client.Get({"b1", "b2", "b3", "b4", "b1"}, values));
    EXPECT_EQ(values, (Strings{"one", "", "three", "four", "one"}));
    std::vector<uint64_t> sizes;
    EXPECT_DONE(client.QuerySize({"b1", "b2", "b3"}, sizes));
    EXPECT_EQ(sizes, (std::vector<uint64_t>{3, 0, 5}));
    EXPECT_CODE(client.QuerySize({"b2"}, sizes), K_NOT_FOUND);
    EXPECT_CODE(client.Expire({"b2"}, 1, failed), K_NOT_FOUND);
    EXPECT_DONE(client.Expire({"b1", "b2", "b3"}, 1, failed));
    EXPECT_EQ(failed, Strings{"b2"});
    EXPECT_DONE(client.Set("b4", "brief", SetParam{.ttlSecond = 1}));
    EXPECT_TRUE(Eventually([&] { return client.Get({"b1", "b3", "b4"}, values).IsError(); }));
    EXPECT_HAS(client.Get(Strings{"b1"}, values, 20).ToString(),
               "[Key not found], msg: [Cannot get objects from worker");
    EXPECT_EQ(ValueOf(client, client.Set("under a new key")), "under a new key");
}

TEST(KV, BatchesMayBeLargerThanAFrame) {
    Connected<KVClient> client;
    Strings keys, values, got, failed;
    for (int i = 0; i < 12'000; i++) {
        keys.push_back("many" + std::to_string(i));
        values.push_back(Pattern(i % 1000 ? 8 : 4096 + i, i));
    }
    EXPECT_DONE(client.MSet(keys, {values.begin(), values.end()}, failed));
    EXPECT_DONE(client.Get(Strings(keys.begin() + 2000, keys.end()), got));
    EXPECT_TRUE(got == Strings(values.begin() + 2000, values.end()));
    EXPECT_DONE(client.Get(Strings(5000, keys[0]), got));
    EXPECT_TRUE(got == Strings(5000, values[0]));
}

TEST(KV, ReadGivesParts) {
    Connected<KVClient> client;
    EXPECT_DONE(client.Set("p1", "abcdef"));
    EXPECT_DONE(client.Set("p2", Pattern(90'000)));
    EXPECT_DONE(client.Set("p3", "abc"));
    std::vector<Optional<ReadOnlyBuffer>> parts;
    ASSERT_DONE(client.Read({{"p1", 4, 100}, {"p2", 70'001, 0}, {"p3", 3, 1}}, parts));
    EXPECT_EQ(Shown(parts[0]), "ef");
    EXPECT_EQ(Shown(parts[1]), Pattern(90'000).substr(70'001));
    EXPECT_FALSE(parts[2]);
    EXPECT_CODE(client.Read({{"p1", 0, 1}, {"p1", 1, 1}}, parts), K_INVALID);
}

TEST(KV, ABufferOutlivesItsKeyAndItsClient) {
    Connected<KVClient> writer;
    Optional<ReadOnlyBuffer> buffer;
    EXPECT_DONE(writer.Set("held", Pattern(4 << 20)));
    ASSERT_DONE(Connected<KVClient>().Get("held", buffer));
    for (int i = 1; i < 30; i++) {  // more than the node has: memory comes back
        EXPECT_DONE(writer.Set("held", Pattern(4 << 20, i)));
        EXPECT_TRUE(ValueOf(writer, "held") == Pattern(4 << 20, i));
    }
    EXPECT_DONE(writer.Del("held"));
    EXPECT_TRUE(Shown(buffer) == Pattern(4 << 20));
}

TEST(KV, CreatedBuffersAreSetTogether) {
    Connected<KVClient> client;
    EXPECT_DONE(client.Set("c1", "old"));
    std::vector<std::shared_ptr<Buffer>> buffers;
    ASSERT_DONE(client.MCreate({"c1", "c2", "c3"}, {3, 3, 1 << 20}, SetParam{.existence = ExistenceOpt::NX}, buffers));
    EXPECT_EQ(buffers[0]->GetSize(), 0);
    EXPECT_CODE(buffers[1]->MemoryCopy("four", 4), K_INVALID);
    EXPECT_DONE(buffers[1]->MemoryCopy("two", 3));
    EXPECT_DONE(buffers[2]->MemoryCopy(Pattern(1 << 20).data(), 1 << 20));
    EXPECT_EQ(ValueOf(client, "c2"), "Key not found");
    EXPECT_DONE(client.MSet(buffers));
    EXPECT_DONE(buffers[2]->MemoryCopy("later", 5));
    EXPECT_TRUE(ValueOf(client, "c1") + ValueOf(client, "c2") + ValueOf(client, "c3") == "oldtwo" + Pattern(1 << 20));
    for (uint64_t size : {uint64_t{65} << 20, UINT64_MAX})
        EXPECT_CODE(client.Create("c4", size, {}, buffers[0]), K_OUT_OF_MEMORY);
}

TEST(KV, AThreadHasItsOwnTenantAndTraceId) {
    Connected<KVClient> client;
    EXPECT_DONE(client.Set("whose", "default"));
    InThreads(1, [&](int) {
        Context::SetTenantId("acme");
        EXPECT_DONE(client.Set("whose", "acme's"));
        EXPECT_CODE(Context::SetTraceId("a|b"), K_INVALID);
        EXPECT_DONE(Context::SetTraceId("t-1"));
        EXPECT_HAS(client.Del("").ToString(), ", traceId: t-1]");
    });
    ConnectOptions options = At();
    options.SetAkSkAuth("ak", "sk", "acme");
    options.serverPublicKey = "curve";
    testing::internal::CaptureStderr();
    Connected<DsClient> acme(options);
    const std::string warnings = testing::internal::GetCapturedStderr();
    EXPECT_HAS(warnings, "accessKey has no effect: the node checks none");
    EXPECT_HAS(warnings, "serverPublicKey has no effect: only TLS");
    EXPECT_EQ(ValueOf(*acme.KV(), "whose"), "acme's");
    EXPECT_EQ(ValueOf(client, "whose"), "default");
    EXPECT_CODE(acme.Hetero()->MSetD2H({"whose"}, {}), K_INVALID);
}

TEST(KV, AccessKeysAdmitAClientAlsoAfterARestart) {
    Cluster guarded(false, R"(-s 'ds_worker.args.tenant_access_key="ak"' -s 'ds_worker.args.tenant_secret_key="sk"')");
    KVClient client(At(guarded));
    EXPECT_CODE(client.Init(), K_NOT_AUTHORIZED);
    EXPECT_DONE(client.UpdateAkSk("ak", "wrong"));
    EXPECT_CODE(client.Init(), K_NOT_AUTHORIZED);
    EXPECT_DONE(client.UpdateAkSk("ak", "sk"));
    ASSERT_DONE(client.Init());
    guarded.Signal(SIGKILL);
    EXPECT_DONE(client.Set("guarded", "yes"));
    InChild([&] {
        setenv("DATASYSTEM_ACCESS_KEY", "ak", 1);
        setenv("DATASYSTEM_SECRET_KEY", "sk", 1);
        EXPECT_DONE(KVClient(At(guarded)).Init());
    });
    EXPECT_DONE(client.UpdateAkSk("ak", "wrong"));
    guarded.Signal(SIGKILL);
    EXPECT_TRUE(Eventually([&] { return client.Set("guarded", "no").GetCode() == K_NOT_AUTHORIZED; }));
}

TEST(KV, AForkedChildConnectsAnew) {
    Connected<KVClient> client;
    InChild([&] { EXPECT_DONE(client.Set("forked", Pattern(9000))); });
    EXPECT_EQ(ValueOf(client, "forked"), Pattern(9000));
}

}  // namespace
}  // namespace datasystem
