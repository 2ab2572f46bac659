// A handle is a value: functions in other processes that are given it call the same instance.
#include <iostream>

#include "counter.h"

void AddMany(YR::NamedInstance<Counter> counter, int times) {
    YR::ObjectRef<int> last;
    for (int i = 0; i < times; ++i) last = counter.Function(&Counter::Add).Invoke(1);
    YR::Wait(last);  // the calls of one caller run in order
}

YR_INVOKE(Counter::Create, &Counter::Add, &Counter::Get, AddMany)

int main(int argc, char **argv) {
    YR::SetEdition("0.6");
    YR::Init(YR::Config{}, argc, argv);

    auto counter = YR::Instance(Counter::Create).Invoke();
    std::vector<YR::ObjectRef<void>> calls;
    for (int i = 0; i < 4; ++i) calls.push_back(YR::Function(AddMany).Invoke(counter, 100));
    YR::Wait(calls, calls.size());

    std::cout << "after 4 functions have each added 100: " << *YR::Get(counter.Function(&Counter::Get).Invoke())
              << '\n';

    counter.Terminate();
    YR::Finalize();
}
