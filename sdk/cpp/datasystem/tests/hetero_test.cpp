// HeteroClient on the host's memory. test/devices has the other drivers, several nodes and faults.
#include "datasystem/tests/clients.h"

namespace datasystem {
namespace {

class Hetero : public testing::Test {
protected:
    static void SetUpTestSuite() { setenv("YR_DEVICE", "host", 1); }

    // One key's blobs: the first byte, and the rest.
    static DeviceBlobList Halves(std::string &memory) {
        return {{{memory.data(), 1}, {memory.data() + 1, memory.size() - 1}}};
    }

    Connected<HeteroClient> sender, receiver;
    std::string from = Pattern(3 << 20), to = std::string(from.size(), ' '), other = "other";
    std::vector<DeviceBlobList> into{Halves(to)};
    Strings failed;
};

TEST_F(Hetero, CopiesThroughTheNodesMemory) {
    Strings written;
    auto got = receiver.AsyncMGetH2D({"stored"}, into, kTimeoutMs);
    EXPECT_DONE(sender.AsyncMSetD2H({"stored"}, {Halves(from)}).get().status);
    EXPECT_DONE(got.get().status);
    EXPECT_TRUE(to == from);
    EXPECT_DONE(sender.MSetD2H({"stored", "stored-too"}, {Halves(other), Halves(other)}, {}, &written));
    EXPECT_EQ(written, Strings{"stored-too"});
    EXPECT_CODE(receiver.MGetH2D({"stored-too"}, into, failed, 0), K_INVALID);
    EXPECT_EQ(failed, Strings{"stored-too"});
    EXPECT_CODE(sender.MSetD2H({"through"}, into, {WriteMode::WRITE_THROUGH_L2_CACHE}), K_INVALID);

    std::vector<MetaInfo> infos;
    EXPECT_DONE(receiver.GetMetaInfo({"absent", "stored-too"}, false, infos, failed));
    EXPECT_EQ(failed, Strings{"absent"});
    EXPECT_EQ(infos.at(1).blobSizeList, (std::vector<uint64_t>{1, 4}));

    Connected<KVClient> keys;
    const uint64_t header[8] = {2, 64, 65, 69};
    EXPECT_EQ(ValueOf(keys, "stored-too"), std::string(reinterpret_cast<const char *>(header), 64) + "other");
    EXPECT_DONE(keys.Set("plain", "bytes"));
    EXPECT_DONE(keys.MGetH2D({"plain"}, {{other.data(), other.size()}}, failed));
    EXPECT_EQ(other, "bytes");
    EXPECT_DONE(sender.Delete({"stored", "stored-too", "plain"}, failed));
}

TEST_F(Hetero, OffersEndWithTheirClient) {
    std::vector<MetaInfo> infos;
    EXPECT_DONE(sender.DevMSet({"offered"}, {Halves(from)}, failed));
    EXPECT_DONE(receiver.DevMSet({"offered"}, into, failed));
    EXPECT_EQ(failed, Strings{"offered"});
    EXPECT_DONE(receiver.DevMGet({"offered"}, into, failed));
    EXPECT_TRUE(to == from && failed.empty());
    EXPECT_DONE(receiver.DevLocalDelete({"offered"}, failed));
    EXPECT_DONE(receiver.GetMetaInfo({"offered"}, true, infos, failed));
    EXPECT_DONE(sender.ShutDown());
    EXPECT_TRUE(
        Eventually([&] { return receiver.GetMetaInfo({"offered"}, true, infos, failed).GetCode() == K_NOT_FOUND; }));
    EXPECT_CODE(sender.AsyncDevDelete({"offered"}).get().status, K_NOT_READY);
    EXPECT_CODE(receiver.DevMSet({"one", "two"}, into, failed), K_INVALID);
    EXPECT_CODE(receiver.DevDelete(Strings(10'001, "key"), failed), K_INVALID);
}

TEST_F(Hetero, FuturesEndWithTheTransferOrTheClient) {
    std::vector<Future> sent, received, waiting;
    ASSERT_DONE(sender.DevPublish({"sent", "unwanted"}, {Halves(from), Halves(other)}, sent));
    EXPECT_CODE(sent[0].Get(1), K_FUTURE_TIMEOUT);
    ASSERT_DONE(receiver.DevSubscribe({"sent"}, into, received));
    EXPECT_DONE(received[0].Get());
    EXPECT_DONE(sent[0].Get());
    EXPECT_TRUE(to == from);
    ASSERT_DONE(sender.DevSubscribe({"never"}, into, waiting));
    EXPECT_DONE(sender.ShutDown());
    EXPECT_CODE(sent[1].Get(0), K_NOT_READY);
    EXPECT_CODE(waiting[0].Get(0), K_NOT_READY);
}

TEST_F(Hetero, ThreadsShareClients) {
    InThreads(4, [&](int thread) {
        const Strings key{"thread-" + std::to_string(thread)};
        for (int round = 0; round < 50; round++) {
            std::string mine = Pattern(5000, thread * 100 + round), copy(mine.size(), ' ');
            std::vector<DeviceBlobList> lists{Halves(copy)};
            Strings none;
            EXPECT_DONE(sender.DevMSet(key, {Halves(mine)}, none));
            EXPECT_DONE(receiver.DevMGet(key, lists, none));
            EXPECT_DONE(receiver.DevDelete(key, none));
            EXPECT_TRUE(copy == mine);
        }
    });
}

}  // namespace
}  // namespace datasystem
