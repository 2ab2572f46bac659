// An instance says what it needs, and is placed on a node that has it. Start one that has an "ssd":
//
//     yr start --master --edition 0.6 -s 'function_agent.args.custom_resources="{\"ssd\":1}"'
#include <iostream>

#include "counter.h"

YR_INVOKE(Counter::Create, &Counter::Add)

int main(int argc, char **argv) try {
    YR::SetEdition("0.6");
    YR::Init(YR::Config{}, argc, argv);

    YR::InvokeOptions options;
    options.cpu = 1000;     // millicores
    options.memory = 1024;  // MiB
    options.customResources["ssd"] = 1;
    auto counter = YR::Instance(Counter::Create).Options(options).Invoke();

    const int count = *YR::Get(counter.Function(&Counter::Add).Invoke(1));
    std::cout << "on a node with an ssd: " << count << '\n';

    counter.Terminate();  // gives the resources back
    YR::Finalize();
} catch (const YR::Exception &e) {
    std::cerr << e.what() << '\n';
    return 1;
}
