#include <csignal>

#include "clients.h"

namespace datasystem {
namespace {

// A stream of 64 KiB, whose producer and consumer belong to two clients.
class Stream : public testing::Test {
protected:
    void SetUp() override {
        ASSERT_DONE(sender.CreateProducer(name, producer, conf));
        ASSERT_DONE(receiver.Subscribe(name, {"first", STREAM}, consumer));
    }

    Status Send(std::string text, int64_t timeoutMs = 0) {
        return producer->Send({reinterpret_cast<uint8_t *>(text.data()), text.size()}, timeoutMs);
    }

    // The ids and bytes of `got`.
    std::string Got() const {
        std::string all;
        for (const Element &e : got) all += std::to_string(e.id) + std::string(e.ptr, e.ptr + e.size);
        return all;
    }

    const std::string name = yr::core::Hex(yr::core::RandomBytes(4));
    const ProducerConf conf{.pageSize = 4096, .maxStreamSize = 64 << 10};
    Connected<StreamClient> sender, receiver;
    std::shared_ptr<Producer> producer;
    std::shared_ptr<Consumer> consumer;
    std::vector<Element> got;
};

TEST_F(Stream, TheEditionDecidesWhetherADurableSubscriptionPersists) {
    EXPECT_CODE(SetEdition("0.3"), K_INVALID);
    for (const std::string edition : {"0.4", "0.5"}) {
        const std::string stream = name + edition.back();
        ASSERT_DONE(SetEdition(edition));
        Connected<StreamClient> client;
        ASSERT_DONE(SetEdition(""));
        ASSERT_DONE(client.CreateProducer(stream, producer, conf, StreamStorage::DURABLE));
        ASSERT_DONE(client.Subscribe(stream, {"billing", STREAM}, consumer));
        EXPECT_DONE(Send("a"));
        EXPECT_DONE(consumer->Receive(1, kTimeoutMs, got));
        EXPECT_DONE(consumer->Close());
        ASSERT_DONE(client.Subscribe(stream, {"billing", STREAM}, consumer));
        EXPECT_DONE(consumer->Receive(1, 0, got));
        EXPECT_EQ(Got(), edition == "0.5" ? "1a" : "");
    }
}

TEST_F(Stream, ALateSubscriberBeginsBehindWhatIsAcknowledged) {
    for (const char *text : {"a", "b", "c", "d"}) EXPECT_DONE(Send(text));
    EXPECT_DONE(consumer->Receive(3, 0, got));
    EXPECT_EQ(Got(), "1a2b3c");
    EXPECT_CODE(consumer->Ack(4), K_INVALID);
    for (uint64_t id : {1, 2, 1}) EXPECT_DONE(consumer->Ack(id));
    EXPECT_DONE(Send("e"));
    uint64_t total, waiting;
    consumer->GetStatisticsMessage(total, waiting);
    EXPECT_EQ(total, 5u);
    EXPECT_EQ(waiting, 3u);
    std::shared_ptr<Consumer> late;
    ASSERT_DONE(sender.Subscribe(name, {"late", STREAM}, late));
    EXPECT_DONE(late->Receive(kTimeoutMs, got));
    EXPECT_EQ(Got(), "3c4d5e");
    EXPECT_DONE(consumer->Receive(9, 10, got));
    EXPECT_EQ(Got(), "4d5e");
}

TEST_F(Stream, AFullOneHoldsItsProducerBack) {
    uint32_t sent = 0;
    while (sent < 1000 && Send(Pattern(1000)).IsOk()) sent++;
    EXPECT_LE(sent, 66u);
    EXPECT_CODE(Send(Pattern(1000), 20), K_OUT_OF_MEMORY);
    std::thread waiting([&] { EXPECT_DONE(Send(Pattern(1000), kTimeoutMs)); });
    EXPECT_DONE(consumer->Receive(sent, kTimeoutMs, got));
    EXPECT_DONE(consumer->Ack(sent));
    waiting.join();
}

TEST_F(Stream, BadInputIsRefused) {
    EXPECT_CODE(Send(""), K_INVALID);
    EXPECT_CODE(Send("a", -1), K_INVALID);
    EXPECT_CODE(Send(Pattern(64 << 10)), K_INVALID);
    EXPECT_CODE(consumer->Receive(0, 0, got), K_INVALID);
    for (const ProducerConf &bad : {ProducerConf{.pageSize = 1000},
                                    {.pageSize = -1},
                                    {.maxStreamSize = 1ull << 40},
                                    {.retainForNumConsumers = 1ull << 32},
                                    {.reserveSize = 5}}) {
        EXPECT_CODE(sender.CreateProducer("bad", producer, bad), K_INVALID);
    }
    for (const std::string &bad : Strings{"a b", "\xff", std::string(70'000, 's')})
        EXPECT_CODE(sender.CreateProducer(bad, producer, conf), K_INVALID);
    EXPECT_CODE(sender.CreateProducer(name, producer, {.maxStreamSize = 4 << 20}), K_INVALID);
    EXPECT_CODE(sender.Subscribe(name, {"other", ROUND_ROBIN}, consumer), K_INVALID);
    EXPECT_CODE(sender.Subscribe(name, {"first", STREAM}, consumer), K_RUNTIME_ERROR);
    InChild([&] { EXPECT_CODE(Send("a"), K_SC_ALREADY_CLOSED); });
    EXPECT_DONE(Send("a"));
}

TEST_F(Stream, CloseEndsAWaitOfAnotherThread) {
    std::thread waiting([&] {
        Status status;
        while ((status = consumer->Receive(kTimeoutMs, got)).GetCode() == K_SC_STREAM_IN_USE) continue;
        EXPECT_CODE(status, K_SC_ALREADY_CLOSED);
    });
    EXPECT_TRUE(Eventually([&] { return consumer->Ack(0).GetCode() == K_SC_STREAM_IN_USE; }));
    EXPECT_DONE(consumer->Close());
    waiting.join();
    EXPECT_DONE(consumer->Close());
}

TEST_F(Stream, IsDeletedOnlyWhenNobodyHasItOpen) {
    uint64_t producers, consumers;
    EXPECT_CODE(receiver.DeleteStream(name), K_RUNTIME_ERROR);
    EXPECT_DONE(sender.ShutDown());
    EXPECT_CODE(Send("a"), K_SC_ALREADY_CLOSED);
    EXPECT_DONE(receiver.QueryGlobalProducersNum(name, producers));
    EXPECT_DONE(receiver.QueryGlobalConsumersNum(name, consumers));
    EXPECT_EQ(producers, 0u);
    EXPECT_EQ(consumers, 1u);
    consumer.reset();
    EXPECT_DONE(receiver.DeleteStream(name));
    EXPECT_CODE(receiver.DeleteStream(name), K_NOT_FOUND);
}

TEST_F(Stream, TheLossOfTheDaemonIsReportedAsAsked) {
    Cluster cluster;
    StreamClient quiet(At(cluster)), reporting(At(cluster));
    ASSERT_DONE(quiet.Init());
    ASSERT_DONE(reporting.Init(true));
    ASSERT_DONE(quiet.CreateProducer(name, producer, conf));
    ASSERT_DONE(reporting.Subscribe(name, {"first", STREAM}, consumer));
    cluster.Signal(SIGKILL);
    EXPECT_CODE(consumer->Receive(kTimeoutMs, got), K_SC_WORKER_WAS_LOST);
    EXPECT_CODE(reporting.DeleteStream(name), K_SC_WORKER_WAS_LOST);
    EXPECT_TRUE(Eventually([&] { return Send("a").GetCode() == K_SC_ALREADY_CLOSED; }));
    EXPECT_DONE(quiet.CreateProducer(name, producer, conf));
    EXPECT_DONE(Send("a"));
    producer.reset();
    consumer.reset();
}

}  // namespace
}  // namespace datasystem
