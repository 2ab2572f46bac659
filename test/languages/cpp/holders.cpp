// test_holders.py runs this with "write" on one node, and with "read" on another after the first has lost power.
#include <iostream>

#include "datasystem/kv_client.h"
#include "yr/yr.h"

int main(int, char **argv) {
    const std::string large(5000, 'x');
    YR::Init(YR::Config{});
    datasystem::KVClient client;
    if (client.Init().IsError()) return 1;
    if (std::string(argv[1]) == "write") {
        YR::KV().Set("single", large);
        YR::KV().Set("cpp", large, YR::SetParam{YR::WithSecondHolder()});
        std::cout << client.Set("datasystem", large, {datasystem::WithSecondHolder()}).GetMsg();
    } else {
        try {
            YR::KV().Get({"absent", "cpp", "single"}, 0, true);
        } catch (const YR::Exception &e) {
            std::cout << e.Code() << " " << e.what() << "\n";
        }
        std::vector<std::string> values;
        const datasystem::Status status = client.Get({"absent", "cpp", "single"}, values);
        std::cout << static_cast<int>(status.GetCode()) << " " << status.GetMsg() << "\n";
    }
    YR::Finalize();
}
