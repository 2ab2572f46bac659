// Prints the median times of a function call and a method call from C++ to C++, in microseconds.
#include "../../cpp/measure.h"
#include "yr/yr.h"

int One() { return 1; }

struct Thing {
    static Thing *Make() { return new Thing; }
    int One() { return 1; }
    YR_STATE();
};

YR_INVOKE(One, Thing::Make, &Thing::One);

template <typename Call>
void Measure(Call call) {
    for (int warmUp = 0; warmUp < 10'000; warmUp++) YR::Get(call());
    std::printf("%g\n", bench::Median(0.1, [&] { bench::Expect(*YR::Get(call()) == 1); }));
}

int main(int argc, char **argv) {
    YR::Init(YR::Config{}, argc, argv);
    Measure([] { return YR::Function(One).Invoke(); });
    auto thing = YR::Instance(Thing::Make).Invoke();
    Measure([&] { return thing.Function(&Thing::One).Invoke(); });
    YR::Finalize();
}
