// A vector of 80 MiB, beside memcpy. Each figure is a line: name, tab, value, tab, unit.
#include <fstream>

#include "measure.h"
#include "yr/yr.h"

using namespace bench;

constexpr size_t kBytes = 80 << 20;

double StatusBytes(const std::string &field) {
    std::ifstream status("/proc/self/status");
    for (std::string word; status >> word && word != field;) continue;
    return 1024 * *std::istream_iterator<double>(status);
}

template <typename N>
struct Receiver {
    static Receiver *Make() { return new Receiver; }
    N Last(const std::vector<N> &numbers) { return numbers.back(); }
    double Peak() { return StatusBytes("VmHWM:"); }
    double Private(const std::vector<N> &) { return StatusBytes("RssAnon:"); }
};

YR_INVOKE(Receiver<double>::Make, &Receiver<double>::Last, &Receiver<double>::Peak, &Receiver<double>::Private)
YR_INVOKE(Receiver<float>::Make, &Receiver<float>::Last, &Receiver<float>::Peak, &Receiver<float>::Private)

template <typename N>
void Measure(const std::string &name) {
    using R = Receiver<N>;
    const std::vector<N> numbers(kBytes / sizeof(N), 7);
    std::vector<N> used(numbers.size());
    void *(*volatile copy)(void *, const void *, size_t) = std::memcpy;
    const double toUsed = Median(0.5, [&] { copy(used.data(), numbers.data(), kBytes); });
    const double toNew = Median(0.5, [&] { std::free(copy(std::malloc(kBytes), numbers.data(), kBytes)); });

    auto receiver = YR::Instance(R::Make).Invoke();
    const double idle = *YR::Get(receiver.Function(&R::Peak).Invoke());
    const double own = *YR::Get(receiver.Function(&R::Private).Invoke(numbers));
    const double peak = *YR::Get(receiver.Function(&R::Peak).Invoke()) - idle;
    const double call = Median(2, [&] { Expect(*YR::Get(receiver.Function(&R::Last).Invoke(numbers)) == 7); });
    receiver.Terminate(true);

    Report("call with 80 MiB of " + name, call / 1000, "ms");
    Report("  in memcpys to new memory", call / toNew, "x");
    Report("  in memcpys to used memory", call / toUsed, "x");
    Report("  receiver's own memory", own / kBytes, "x its size");
    Report("  receiver's peak with shared memory", peak / kBytes, "x its size");
}

int main(int argc, char **argv) {
    YR::SetEdition("0.6");
    YR::Init(YR::Config{}, argc, argv);
    Measure<double>("double");
    Measure<float>("float");
    YR::Finalize();
}
