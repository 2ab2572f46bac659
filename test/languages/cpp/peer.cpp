// What the other languages call in C++, and C++ as their caller.
#include <fstream>
#include <thread>

#include "yr/yr.h"

namespace {

using Numbers = std::vector<int>;
using Bytes = std::vector<char>;
using Lists = std::map<std::string, Numbers>;
using Lengths = std::map<std::string, int>;
using Refs = std::vector<YR::ObjectRef<int>>;

struct Point {
    int x = 0;
    std::string name;
    YR_STATE(x, name);
};

struct Counter {
    static Counter *create(int count) { return new Counter{count}; }
    int add(int n) { return count += n; }
    // See test_crash.py.
    std::string hold(std::string directory) {
        std::ofstream(directory + "/started", std::ios::app) << '.';
        while (!std::ifstream(directory + "/go")) {
            std::this_thread::sleep_for(std::chrono::milliseconds(50));
        }
        std::ofstream(directory + "/finished", std::ios::app) << '.';
        return std::string(60000, 'x');
    }

    int count = 0;
    YR_STATE(count);
};

long add(long a, long b) { return a + b; }
double half(double x) { return x / 2; }
std::string greet(std::string name) { return "hello " + name; }
Numbers reverse(Numbers numbers) { return {numbers.rbegin(), numbers.rend()}; }
Bytes flip(Bytes bytes) { return {bytes.rbegin(), bytes.rend()}; }
Point shift(Point point) { return {point.x + 1, point.name}; }
Refs boxed(int n) { return {YR::Put(n)}; }
int fail() { throw std::runtime_error("out of cheese"); }
int bump_python(YR::NamedInstance<YR::PyInstanceClass> counter) {
    return *YR::Get(counter.PyFunction<int>("add").Invoke(1));
}
int bump_java(YR::NamedInstance<YR::JavaInstanceClass> counter) {
    return *YR::Get(counter.JavaFunction<int>("add").Invoke(1));
}

Lengths lengths(Lists lists) {
    Lengths all;
    for (auto &[name, numbers] : lists) {
        all[name] = numbers.size();
    }
    return all;
}

int total(Refs refs) {
    int sum = 0;
    for (auto &ref : refs) {
        sum += *YR::Get(ref);
    }
    return sum;
}

YR::Buffer block(int size) {
    auto bytes = std::make_shared<Bytes>(size, 7);
    return {bytes->data(), bytes->size(), bytes};
}

// See python/peer.py.
std::string where(YR::Buffer buffer) {
    std::ifstream maps("/proc/self/maps");
    unsigned long address = reinterpret_cast<uintptr_t>(buffer.ImmutableData()), start, end, offset, inode;
    for (std::string line; std::getline(maps, line);) {
        std::sscanf(line.c_str(), "%lx-%lx %*s %lx %*s %lu", &start, &end, &offset, &inode);
        if (start <= address && address < end && line.find("memfd:") != std::string::npos) {
            return std::to_string(inode) + "+" + std::to_string(offset + address - start);
        }
    }
    throw std::runtime_error("the bytes are a private copy");
}

template <typename F>
void ExpectError(int code, const std::string &text, F call) {
    try {
        call();
    } catch (const YR::Exception &e) {
        if (e.Code() == code && e.Msg().find(text) != std::string::npos) {
            return;
        }
        throw;
    }
    throw std::runtime_error("no error with " + text);
}

class Caller {
public:
    explicit Caller(const std::string &language)
        : java_(language == "java"), urn_("sn:cn:yrk:default:function:0-peers-" + language + ":$latest") {}

    void Values() {
        YR_ASSERT(Call<long>("add", 1L << 62, -1L) == (1L << 62) - 1);
        YR_ASSERT(Call<double>("half", 3.0) == 1.5);
        YR_ASSERT(Call<std::string>("greet", std::string("größe 😀")) == "hello größe 😀");
        YR_ASSERT(Call<Numbers>("reverse", Numbers{1, 2, 3}) == Numbers({3, 2, 1}));
        YR_ASSERT(Call<Numbers>("reverse", Numbers(100000, 300)) == Numbers(100000, 300));
        YR_ASSERT(Call<Lengths>("lengths", Lists{{"a", {1, 2}}, {"b", {}}}) == Lengths({{"a", 2}, {"b", 0}}));
        YR_ASSERT(Call<Bytes>("flip", Bytes{0, '\xff'}) == Bytes({'\xff', 0}));
        YR_ASSERT(!java_ || Call<Point>("shift", Point{1, "a"}).x == 2);
    }

    void References() {
        auto five = YR::Put(5L);
        YR_ASSERT(Call<long>("add", Start<long>("add", five, five), five) == 15);
        YR_ASSERT(Call<int>("total", Refs{YR::Put(1), YR::Put(2)}) == 3);
        YR_ASSERT(total(Call<Refs>("boxed", 4)) == 4);
    }

    void Instances() {
        if (java_) {
            auto theirs = YR::Instance(YR::JavaInstanceClass("peers.Counter")).SetUrn(urn_).Invoke(YR::Put(1));
            YR_ASSERT(bump_java(theirs) == 2 && bump_java(theirs) == 3);
            theirs.Terminate();
        } else {
            auto theirs = YR::Instance(YR::PyInstanceClass("peer", "Counter")).SetUrn(urn_).Invoke(YR::Put(1));
            YR_ASSERT(bump_python(theirs) == 2 && bump_python(theirs) == 3);
            theirs.Terminate();
        }
        auto ours = YR::Instance(Counter::create).Invoke(10);
        YR_ASSERT(Call<int>("bump_cpp", ours) == 11);
        ours.Terminate();
    }

    void Arrays() {
        const int size = 8 << 20;
        auto theirs = Start<YR::Buffer>("block", size);
        YR::Buffer view = *YR::Get(theirs);
        YR_ASSERT(view.GetSize() == size && std::memcmp(view.ImmutableData(), block(size).ImmutableData(), size) == 0);
        YR_ASSERT(Call<std::string>("where", theirs) == where(view));
        YR_ASSERT(Call<std::string>("where", block(size)) != where(view));

        auto ours = YR::CreateBuffer(size);
        auto written = where({ours->MutableData(), size});
        YR_ASSERT(Call<std::string>("where", ours->Publish()) == written);
    }

    void Errors() {
        std::string word = "two";
        ExpectError(2002, "out of cheese", [&] { Call<int>("fail"); });
        ExpectError(java_ ? 3003 : 2001, "missing", [&] { Call<int>("missing"); });
        ExpectError(java_ ? 3003 : 2002, java_ ? "expected double, got str" : "'str' and 'int'",
                    [&] { Call<int>("half", word); });
        ExpectError(4003, "expected int, got str", [&] { Call<int>("greet", word); });
    }

private:
    template <typename R, typename... Args>
    YR::ObjectRef<R> Start(const char *name, Args... args) {
        return java_ ? YR::JavaFunction<R>("peers.Peer", name).SetUrn(urn_).Invoke(args...)
                     : YR::PyFunction<R>("peer", name).SetUrn(urn_).Invoke(args...);
    }

    template <typename R, typename... Args>
    R Call(const char *name, Args... args) {
        return *YR::Get(Start<R>(name, args...));
    }

    bool java_;
    std::string urn_;
};

void check(std::string language, std::string topic) {
    const std::map<std::string, void (Caller::*)()> topics = {{"values", &Caller::Values},
                                                              {"references", &Caller::References},
                                                              {"instances", &Caller::Instances},
                                                              {"arrays", &Caller::Arrays},
                                                              {"errors", &Caller::Errors}};
    (Caller(language).*topics.at(topic))();
}

int count_in_go(std::string urn, Point point) {
    auto x = YR::GoFunction<int>("abscissa").SetUrn(urn).Invoke(point);
    auto counter = YR::Instance(YR::GoInstanceClass("newCounter")).SetUrn(urn).Invoke(x);
    return *YR::Get(counter.GoFunction<int>("Add").Invoke(1));
}

YR_INVOKE(add, half, greet, reverse, lengths, flip, shift, total, boxed, fail, block, where, bump_python, bump_java,
          check, count_in_go, Counter::create, &Counter::add, &Counter::hold);

}  // namespace

int main(int argc, char **argv) {
    YR::Init(argc, argv);
    check("python", "instances");
    check("java", "instances");
    YR::Finalize();
}
