// Is compiled against released headers. It uses the types that cross into the libraries, with their last fields.
#include <iostream>

#include "datasystem/datasystem.h"
#include "yr/yr.h"

struct Account {
    static Account *Open() { return new Account; }
    int Add(int amount) { return balance += amount; }

    int balance = 0;
    YR_STATE(balance)
};

std::string Variable(std::string name) {
    if (const char *value = std::getenv(name.c_str())) return value;
    throw std::runtime_error("unset");
}

int Sum(int rank) {
    int value = rank + 1;
    YR::Collective::InitCollectiveGroup({3, "released"}, rank);
    YR::Collective::AllReduce(&value, &value, 1, YR::INT, YR::SUM, "released");
    YR::Collective::DestroyCollectiveGroup("released");
    return value;
}

YR_INVOKE(Account::Open, &Account::Add, Variable, Sum)

int main(int argc, char **argv) {
    YR::Config config;
    config.tenantId = "acme";
    YR::Init(config, argc, argv);
    auto account = YR::Instance(Account::Open).Invoke();
    account.Function(&Account::Add).Invoke(YR::Put(40));
    std::cout << *YR::Get(account.Function(&Account::Add).Invoke(2));

    YR::InvokeOptions today;  // the other workers are of the driver's SDK
    today.envVars = {{"YR_CPP_SDK", Variable("TODAYS_SDK")}, {"WORD", "option"}};
    std::cout << ' ' << *YR::Get(YR::Function(Variable).Options(today).Invoke(std::string("WORD")));
    try {
        YR::Get(YR::Function(Variable).Options(today).Invoke(std::string("NOTHING")));
    } catch (const YR::Exception &e) {
        std::cout << ' ' << e.Code();
    }

    auto first = YR::Function(Sum).Options(today).Invoke(0);
    today.envVars["WORD"] = "another worker";
    auto last = YR::Function(Sum).Options(today).Invoke(2);
    const int sum = Sum(1);
    std::cout << ' ' << sum << *YR::Get(first) << *YR::Get(last);

    YR::KV().Set("released", "key");
    datasystem::ConnectOptions options;
    options.tenantId = "acme";
    datasystem::KVClient client(options);
    std::string value;
    if (client.Init().IsError() || client.Get("released", value).IsError()) return 1;
    std::cout << ' ' << value;
    YR::Finalize();
}
