// The programs of test_protection.py.
#include "suite.h"

TEST(Scenario, RankOfTwo) {
    YR::Init(YR::Config{});
    YR::Collective::InitCollectiveGroup({2, "watched"}, std::stoi(std::getenv("RANK")));
    std::string own;
    while (own.size() < 40'000) own += "gradient";
    std::string all(2 * own.size(), '\0');
    YR::Collective::AllGather(own.data(), all.data(), own.size() / sizeof(int), YR::INT, "watched");
    EXPECT_TRUE(all == own + own);
    YR::Finalize();
}

TEST(Scenario, AsksForProtection) {
    YR::Config config;
    config.enableDsEncrypt = config.enableDsAuth = true;
    YR::Init(config);
    EXPECT_EQ(*YR::Get(YR::Put(7, {YR::WriteMode::WRITE_THROUGH_L2_CACHE})), 7);
    YR::ProducerConf stream;
    stream.encryptStream = true;
    YR::CreateProducer("protected", stream)->Close();
    YR::Finalize();
}
