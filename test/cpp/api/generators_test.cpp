#include "forms.h"
#include "functions.h"

namespace calls {

/// Marks the file before each item, and the file + ".end" at its end.
YR::Generator<int> CountUp(int count, std::string path) {
    return YR::Generator<int>([=](auto &yield) {
        for (int i = 0; i < count && Mark(path) && yield(i);) ++i;
        Mark(path + ".end");
    });
}

YR::Generator<std::string> Pages(int count, int size) {
    return YR::Generator<std::string>([=](auto &yield) {
        for (int i = 0; i < count; ++i) yield(std::string(size, 'a' + i % 26));
        Refuse();
    });
}

struct Tickets {
    static Tickets *New() { return new Tickets; }
    int One() { return next++; }
    int Meet(std::string path) { return calls::Meet(path, 2); }
    YR::Generator<int> Take(int count) {
        return YR::Generator<int>([this, count](auto &yield) {
            for (int i = 0; i < count && yield(One());) ++i;
        });
    }

    int next = 0;
};

YR_INVOKE(CountUp, Pages, Tickets::New, &Tickets::One, &Tickets::Meet, &Tickets::Take)

std::vector<int> Rest(const YR::Items<int> &items) { return {items.begin(), items.end()}; }

std::vector<int> Between(int first, int end) {
    std::vector<int> numbers(end - first);
    std::iota(numbers.begin(), numbers.end(), first);
    return numbers;
}

TEST_F(Cluster, GeneratorsGiveAllItemsInOrder) {
    for (int count : {0, 1, 500}) EXPECT_EQ(Rest(YR::Function(CountUp).Items(count, Here("made"))), Between(0, count));
    EXPECT_EQ(forms::SumOfItems(), 7);
    EXPECT_EQ(Rest(YR::Function(Plus).Items(1, 2)), std::vector{3});
    EXPECT_YR_ERROR(YR::Wait(YR::Function(Pages).Invoke(1, 1)), 2002, "call it with Items");
}

TEST_F(Local, GeneratorsAreRefused) { EXPECT_YR_ERROR(forms::SumOfItems(), 4006, "local mode"); }

TEST_F(Cluster, TheErrorOfAGeneratorFollowsItsItems) {
    const auto pages = YR::Function(Pages).Items(20, 1 << 20);  // more than the window's bytes
    for (int i = 0; i < 20; ++i) ASSERT_TRUE(*pages.Next(kPatience) == std::string(1 << 20, 'a' + i));
    EXPECT_YR_ERROR(pages.Next(), 2002, "not today");
    EXPECT_EQ(pages.Next(), nullptr);

    const auto squares = YR::PyFunction<int>("arithmetic", "squares").SetUrn(Urn("py")).Items(100, true);
    for (int i = 0; i < 100; ++i) ASSERT_EQ(*squares.Next(kPatience), i * i);
    EXPECT_YR_ERROR(squares.Next(), 2002, "no more squares");
    EXPECT_YR_ERROR(YR::CppFunction<int>("Absent").Items().Next(), 2002, "Absent");
}

TEST_F(Cluster, AGeneratorKeepsToItsWindowAndStopsWhenClosed) {
    const auto items = YR::Function(CountUp).ItemsAhead(3, INT_MAX, Here("made"));
    EXPECT_EQ(*items.Next(), 0);
    EXPECT_EQ(*items.Next(), 1);
    ASSERT_TRUE(Marked("made", 5));
    items.Close();
    ASSERT_TRUE(Marked("made.end"));
    EXPECT_EQ(fs::file_size("made"), 5u);
    EXPECT_EQ(items.Next(), nullptr);

    YR::Function(CountUp).Items(INT_MAX, Here("dropped"));
    EXPECT_TRUE(Marked("dropped.end"));
}

TEST_F(Cluster, AGeneratorOfATerminatedInstanceFails) {
    const auto tickets = YR::Instance(Tickets::New).Invoke();
    const auto items = tickets.Function(&Tickets::Take).ItemsAhead(1, 1000);
    EXPECT_EQ(*items.Next(), 0);
    EXPECT_YR_ERROR(tickets.Function(&Tickets::Take).Items(1).Next(0), 4005, "no item");
    tickets.Terminate(true);
    EXPECT_YR_ERROR(Rest(items), 1007, "");
}

TEST(Scenario, GeneratorsOutliveTheDaemon) {
    YR::Init(YR::Config{});
    const auto running = YR::Function(CountUp).Items(1000, Here("running"));
    const auto closed = YR::Function(CountUp).Items(INT_MAX, Here("closed"));
    ASSERT_EQ(*running.Next() + *closed.Next(), 0);
    const auto tickets = YR::Instance(Tickets::New).Invoke();
    const auto gate = tickets.Function(&Tickets::Meet).Invoke(Here("gate"));
    const auto earlier = tickets.Function(&Tickets::Take).Items(3);
    const auto later = tickets.Function(&Tickets::One).Invoke();
    ASSERT_TRUE(Marked("gate"));
    Mark("loaded");
    ASSERT_TRUE(Marked("killed"));
    closed.Close();
    EXPECT_EQ(Rest(running), Between(1, 1000));
    EXPECT_EQ(fs::file_size("running"), 1000u);
    EXPECT_TRUE(Marked("closed.end"));
    Mark("gate");
    EXPECT_EQ(Rest(earlier), Between(0, 3));
    EXPECT_EQ(*YR::Get(later), 3);
}

}  // namespace calls
