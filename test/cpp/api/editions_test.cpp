#include "suite.h"

namespace editions {

class Editions : public Cluster {
protected:
    void SetUp() override { unsetenv("YR_EDITION"); }
};

bool PutsAnEmptyBuffer() { return YR::Get(YR::Put(YR::Buffer()))->GetSize() == 0; }
YR_INVOKE(PutsAnEmptyBuffer);

// How many elements of a new durable stream outlive a consumer that was closed without reading its only element.
size_t KeptAfterClose(const char *persistent = nullptr) {
    static int streams = 0;
    const std::string stream = "editions-" + std::to_string(getpid()) + "-" + std::to_string(++streams);
    YR::SubscriptionConfig subscription;
    subscription.subscriptionName = "billing";
    if (persistent) subscription.extendConfig["persistent"] = persistent;
    YR::ProducerConf durable;
    durable.extendConfig["durable"] = "true";
    const auto producer = YR::CreateProducer(stream, durable);
    const auto consumer = YR::Subscribe(stream, subscription);
    uint8_t byte = 1;
    producer->Send({&byte, 1});
    producer->Flush();
    consumer->Close();
    std::vector<YR::Element> elements;
    YR::Subscribe(stream, subscription)->Receive(1, 0, elements);
    return elements.size();
}

// The error for an object that cannot exist comes at once, and names the timeout.
YR::ObjectRef<int> Nothing() { return YR::ObjectRef<int>(std::string("nothing")); }

TEST_F(Editions, WithoutOneTheOldDefaultsSpeakOnce) {
    YR::Init(YR::Config{});
    for (bool first : {true, false}) {
        testing::internal::CaptureStderr();
        EXPECT_EQ(KeptAfterClose(), 0u);
        EXPECT_YR_ERROR(PutsAnEmptyBuffer(), 1001, "Put val is nullptr");
        const std::string said = testing::internal::GetCapturedStderr();
        for (const char *rule : {"rule persistent-subscriptions", "rule exact-values"}) {
            EXPECT_EQ(said.find(rule) != said.npos, first) << said;
        }
    }
    EXPECT_EQ(KeptAfterClose("true"), 1u);
    EXPECT_YR_ERROR(YR::Get(Nothing()), 4005, "timeout 300000ms");
    EXPECT_THROW(YR::Get(YR::Function(PutsAnEmptyBuffer).Invoke()), YR::Exception);
}

TEST_F(Editions, TheNewDefaultsYieldToOptions) {
    setenv("YR_EDITION", "0.4", 1);
    YR::SetEdition("0.5");
    YR::Init(YR::Config{});
    EXPECT_EQ(KeptAfterClose(), 1u);
    EXPECT_EQ(KeptAfterClose("false"), 0u);
    EXPECT_YR_ERROR(YR::Get(Nothing()), 4005, "timeout -1ms");
    EXPECT_YR_ERROR(YR::Get(Nothing(), 300), 4005, "timeout 300000ms");
    EXPECT_TRUE(PutsAnEmptyBuffer());
    EXPECT_TRUE(*YR::Get(YR::Function(PutsAnEmptyBuffer).Invoke()));
}

TEST_F(Editions, UnknownAndLateOnesAreRefused) {
    EXPECT_YR_ERROR(YR::SetEdition("0.3"), 1001, "name one of 0.4, 0.5");
    setenv("YR_EDITION", "new", 1);
    EXPECT_YR_ERROR(YR::Init(YR::Config{YR::Config::LOCAL_MODE}), 1001, "\"new\" in YR_EDITION");
    setenv("YR_EDITION", "0.5", 1);
    YR::Init(YR::Config{YR::Config::CLUSTER_MODE});
    EXPECT_TRUE(PutsAnEmptyBuffer());
    YR::SetEdition("0.5");
    EXPECT_YR_ERROR(YR::SetEdition("0.4"), 4001, "before Init");
}

}  // namespace editions
