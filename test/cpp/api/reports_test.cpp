// What a program learns about its workers: their exceptions, sanitizers' reports and output.
#include "functions.h"

namespace calls {

struct NoMesh : std::runtime_error {
    using runtime_error::runtime_error;
};

int RefuseWithCause() try { return Refuse(); } catch (...) {
    std::throw_with_nested(NoMesh("cannot solve"));
}

int Say(std::string word) {
    std::printf("out %s\n", word.c_str());
    return std::fprintf(stderr, "err %s\n", word.c_str());
}

YR_INVOKE(RefuseWithCause, Say)

TEST_F(Cluster, AnExceptionKeepsItsTypeAndCause) {
    EXPECT_YR_ERROR(Remote(RefuseWithCause), 2002,
                    "cannot solve\nexception type: calls::NoMesh\ncaused by std::runtime_error: not today");
    EXPECT_YR_ERROR(Ask(NewTally(0), &Tally::Throw, 0), 2002, "exception type: int");
}

TEST_F(Cluster, AddressSanitizerIsExplainedAndItsReportIsQuoted) {
#ifdef ASAN_LIBRARY  // unless the whole suite has a sanitizer
    Restart({.loadPaths = {Built("libsanitized.so")}});
    auto read = YR::CppFunction<int>("ReadElement");
    EXPECT_YR_ERROR(YR::Get(read.Invoke(0)), 1007, "set LD_PRELOAD in Config::customEnvs");
    read.Options({.envVars = {{"LD_PRELOAD", ASAN_LIBRARY}}});
    EXPECT_EQ(*YR::Get(read.Invoke(2)), 7);
    EXPECT_YR_ERROR(YR::Get(read.Invoke(3)), 1007, "heap-buffer-overflow", "in ReadElement", "allocated by", "SUMMARY");
#endif
}

TEST(Scenario, WorkersPrint) {
    YR::Init(YR::Config{});
    YR::LogToDriver();
    auto far = YR::Function(Say).Options({.customResources = {{"far", 1}}});
    YR::Get(far.Invoke("before"));
    Mark("loaded");
    ASSERT_TRUE(Marked("killed"));
    YR::Get(far.Invoke("after"));
}

TEST(Scenario, NothingHappens) { YR::Init(YR::Config{}); }

TEST(Scenario, StreamHome) {
    YR::Init(YR::Config{});
    const auto producer = YR::CreateProducer("events");
    Mark("home");
    ASSERT_TRUE(Marked("killed"));
}

TEST(Scenario, StreamHomeIsRestarted) {
    YR::Init(YR::Config{});
    const auto consumer = YR::Subscribe("events", YR::SubscriptionConfig(EnvOf("CODE"), YR::SubscriptionType::STREAM));
    Mark(EnvOf("CODE"));
    std::vector<YR::Element> elements;
    EXPECT_YR_ERROR(consumer->Receive(kPatience * 1000, elements), std::stoi(EnvOf("CODE")), "was restarted");
}

}  // namespace calls
