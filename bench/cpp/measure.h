// The workloads, written once for yr and its peer. Each figure is a line: name, tab, value, tab, unit.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <stdexcept>
#include <string>
#include <vector>

namespace bench {

constexpr std::pair<const char *, size_t> kSizes[] = {
    {"64 B", 64}, {"64 KiB", 64 << 10}, {"1 MiB", 1 << 20}, {"64 MiB", 64 << 20}, {"1 GiB", 1 << 30}};

inline double Now() {
    return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

inline void Expect(bool right) {
    if (!right) throw std::runtime_error("a result is wrong");
}

inline void Report(const std::string &name, double value, const char *unit) {
    std::printf("%s\t%g\t%s\n", name.c_str(), value, unit);
    std::fflush(stdout);
}

// The median time of `run` in microseconds, after once to warm up. `after` is not timed.
template <typename Run, typename After = void (*)()>
double Median(
    double seconds, Run run, After after = [] {}) {
    run();
    after();
    std::vector<double> times;
    for (const double end = Now() + seconds; times.size() < 3 || Now() < end; after()) {
        const double began = Now();
        run();
        times.push_back(Now() - began);
    }
    std::sort(times.begin(), times.end());
    return times[times.size() / 2] * 1e6;
}

// The same for an operation on so many bytes: small ones are timed in runs, so that the clock does not count and what
// is sent in batches does.
template <typename Run>
double MedianOfSize(size_t size, Run run) {
    const size_t repeats = size >= 64 << 20 ? 1 : std::clamp(20e3 / Median(0, run), 1.0, 2000.0);
    return Median(0.2,
                  [&] {
                      for (size_t i = 0; i < repeats; i++) run();
                  }) /
           repeats;
}

// Calls a second, with `batch` of them sent before their results are read.
template <typename System, typename Call>
double Rate(int batch, Call call) {
    return batch * 1e6 / Median(1, [&] {
               std::vector<decltype(call(0))> refs;
               refs.reserve(batch);
               for (int i = 0; i < batch; i++) refs.push_back(call(i));
               for (const auto &value : System::Get(refs)) Expect(*value == 1);
           });
}

template <typename System>
void Calls(int batch) {
    Report("function call", Median(0.5, [] { Expect(*System::Get(System::Call()) == 1); }), "us");
    Report("function calls", Rate<System>(batch, [](int) { return System::Call(); }), "/s");

    std::vector instances{System::Create(), System::Create()};
    for (auto &instance : instances) System::Get(System::Call(instance));
    Report("method call", Median(0.5, [&] { Expect(*System::Get(System::Call(instances[0])) == 1); }), "us");
    Report("method calls", Rate<System>(batch, [&](int i) { return System::Call(instances[i % 2]); }), "/s");
    for (auto &instance : instances) System::End(instance);

    auto create = [&] { Expect(*System::Get(System::Call(instances[0] = System::Create())) == 1); };
    Report("new instance, first result", Median(0.5, create, [&] { System::End(instances[0]); }), "us");
}

// Values go through MessagePack and come back as a copy.
template <typename System>
void Strings() {
    for (auto [name, size] : kSizes) {
        if (size > 64 << 20) continue;
        const std::string text(size, 'x');
        auto both = [&] { Expect(System::Get(System::Put(text))->size() == text.size()); };
        Report(std::string("put and get a string, ") + name, MedianOfSize(size, both), "us");
    }
}

}  // namespace bench
