// Squares numbers in workers, and adds them up in an instance.
#include <filesystem>
#include <iostream>

#include "yr/yr.h"

int Square(int x) { return x * x; }

class Sum {
public:
    static Sum *Create() { return new Sum; }
    int Add(int x) { return total_ += x; }

    YR_STATE(total_);

private:
    int total_ = 0;
};

YR_INVOKE(Square, Sum::Create, &Sum::Add);

int main(int argc, char **argv) {
    YR::Config config;
    // Workers load this library, which is uploaded for other nodes.
    config.loadPaths = {std::filesystem::canonical("/proc/self/exe").replace_filename("libfunctions.so")};
    YR::SetEdition("0.6");
    YR::Init(config, argc, argv);

    auto sum = YR::Instance(Sum::Create).Invoke();
    YR::ObjectRef<int> total;
    for (int x = 1; x <= 4; x++) {
        total = sum.Function(&Sum::Add).Invoke(YR::Function(Square).Invoke(x));
    }
    std::cout << "1 + 4 + 9 + 16 = " << *YR::Get(total) << std::endl;

    YR::Finalize();
}
