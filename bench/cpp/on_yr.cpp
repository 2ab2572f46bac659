// The workloads through yr's C++ API. With a last argument "flood" it only makes calls, for 7 s.
#include "measure.h"
#include "yr/yr.h"

using namespace bench;

int One() { return 1; }

struct Thing {
    static Thing *Make() { return new Thing; }
    int One() { return 1; }
    int Last(YR::Buffer bytes) { return static_cast<const char *>(bytes.ImmutableData())[bytes.GetSize() - 1]; }
    YR_STATE();
};

YR_INVOKE(One, Thing::Make, &Thing::One, &Thing::Last);

struct Yr {
    static auto Call() { return YR::Function(One).Invoke(); }
    static auto Create() { return YR::Instance(Thing::Make).Invoke(); }
    static auto Call(YR::NamedInstance<Thing> &thing) { return thing.Function(&Thing::One).Invoke(); }
    static void End(YR::NamedInstance<Thing> &thing) { thing.Terminate(true); }
    static auto Put(const std::string &text) { return YR::Put(text); }
    template <typename Refs>
    static auto Get(const Refs &refs) {
        return YR::Get(refs);
    }
};

static void Buffers() {
    auto reader = Yr::Create();
    for (auto [name, size] : kSizes) {
        std::string text(size, 'x');
        const YR::Buffer bytes(text.data(), size);
        auto both = [&] { Expect(YR::Get(YR::Put(bytes))->GetSize() == text.size()); };
        Report(std::string("put and get a buffer, ") + name, MedianOfSize(size, both), "us");
        auto ref = YR::Put(bytes);
        auto pass = [&] { Expect(*YR::Get(reader.Function(&Thing::Last).Invoke(ref)) == 'x'); };
        Report(std::string("call with a reference to ") + name, Median(0.1, pass), "us");
    }
}

int main(int argc, char **argv) {
    YR::SetEdition("0.6");
    YR::Init(YR::Config{}, argc, argv);
    if (argv[argc - 1] == std::string("flood")) {
        const double began = Now();
        double calls = 0;
        for (; Now() < began + 7; calls += 100'000) {
            std::vector<YR::ObjectRef<int>> refs(100'000);
            std::generate(refs.begin(), refs.end(), [] { return Yr::Call(); });
            YR::Get(refs);
        }
        Report("function calls", calls / (Now() - began), "/s");
        Report("processor time of the driver for each", std::clock() * 1e6 / CLOCKS_PER_SEC / calls, "us");
    } else {
        Report("round trip to the node", Median(0.5, [] { Expect(!YR::KV().Exist({"none"})[0]); }), "us");
        Calls<Yr>(100'000);
        Strings<Yr>();
        Buffers();
    }
    YR::Finalize();
}
