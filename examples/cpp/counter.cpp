// Instances keep their state between calls. Calls of one run in order; different ones work side by side.
#include "counter.h"

#include <iostream>

int Total(int a, int b, int c) { return a + b + c; }

YR_INVOKE(Counter::Create, &Counter::Add, &Counter::Get, Total)

int main(int argc, char **argv) {
    YR::SetEdition("0.6");
    YR::Init(YR::Config{}, argc, argv);

    std::vector<YR::ObjectRef<int>> counts;
    for (int calls = 1; calls <= 3; ++calls) {
        auto counter = YR::Instance(Counter::Create).Invoke();
        for (int i = 0; i < calls; ++i) counter.Function(&Counter::Add).Invoke(1);
        counts.push_back(counter.Function(&Counter::Get).Invoke());
    }
    auto total = YR::Function(Total).Invoke(counts[0], counts[1], counts[2]);  // nothing has waited so far

    std::cout << "counters:";
    for (const auto &count : YR::Get(counts)) std::cout << ' ' << *count;
    std::cout << "\ntotal: " << *YR::Get(total) << '\n';

    YR::Finalize();  // ends the instances too
}
