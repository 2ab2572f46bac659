// The C++ program of test_behaviors.py, which lists the commands.
#include <unistd.h>

#include <fstream>
#include <sstream>

#include "yr/yr.h"

const char *Build();  // of a second library

namespace {

YR::InvokeOptions On(const std::string &place) {
    YR::InvokeOptions options;
    options.customResources[place] = 1;
    return options;
}

std::string Where() { return Build() + std::string(" on ") + std::getenv("PLACE"); }
std::string Relay(std::string place) { return *YR::Get(YR::Function(Where).Options(On(place)).Invoke()); }
std::string Repeat(int count) { return std::string(count, 'x'); }
int Length(std::string text) { return text.size(); }

std::string Fail(std::string how) {
    if (how == "exit") _exit(7);
    throw std::runtime_error("out of stock");
}

YR::Generator<int> Squares(int count) {
    return YR::Generator<int>([count](auto &yield) {
        for (int i = 0; i < count && yield(i * i); i++) continue;
    });
}

int Log(std::string path, int number) {
    std::ofstream(path, std::ios::app) << number << '\n';
    return number;
}

struct Counter {
    static Counter *Create() { return new Counter; }
    int Next() { return ++count; }
    std::string Save() {
        YR::SaveState();
        return std::to_string(getpid()) + " " + Where();
    }

    int count = 0;
    YR_STATE(count);
};

YR_INVOKE(Where, Relay, Repeat, Length, Fail, Squares, Log, Counter::Create, &Counter::Next, &Counter::Save);

class Commands {
public:
    void Run(const std::string &verb, const std::string &first, const std::string &second, std::ostream &out) {
        if (verb == "where") {
            out << Relay(first);
        } else if (verb == "relay") {
            out << *YR::Get(YR::Function(Relay).Options(On(first)).Invoke(second));
        } else if (verb == "fail") {
            out << *YR::Get(YR::Function(Fail).Options(On(first)).Invoke(second));
        } else if (verb == "move") {
            auto text = YR::Function(Repeat).Options(On(first)).Invoke(3'000'000);
            out << *YR::Get(YR::Function(Length).Options(On(second)).Invoke(text));
        } else if (verb == "squares") {
            for (int square : YR::Function(Squares).Options(On(first)).Items(std::stoi(second))) out << square << ' ';
        } else if (verb == "create") {
            YR::InvokeOptions options = On(first);
            options.recoverRetryTimes = 2;
            options.customExtensions["lifecycle"] = "detached";
            counter_ = YR::Instance(Counter::Create, second).Options(options).Invoke();
        } else if (verb == "find") {
            counter_ = YR::GetInstance<Counter>(first);
        } else if (verb == "save") {
            out << *YR::Get(counter_.Function(&Counter::Save).Invoke());
        } else if (verb == "next") {
            started_.push_back(counter_.Function(&Counter::Next).Invoke());
        } else if (verb == "log") {
            started_.push_back(YR::Function(Log).Options(On(first)).Invoke(second, static_cast<int>(started_.size())));
        } else if (verb == "collect") {
            for (const auto &call : std::exchange(started_, {})) out << *YR::Get(call) << ' ';
        } else if (verb == "wrap") {
            wrapped_ = YR::Put(std::vector<YR::ObjectRef<std::string>>{YR::Put(first)});
        } else if (verb == "unwrap") {
            out << *YR::Get(YR::Get(wrapped_)->at(0));
        } else if (verb == "set") {
            YR::KV().Set(first, second);
        } else if (verb == "get") {
            out << YR::KV().Get(first);
        }
    }

private:
    YR::NamedInstance<Counter> counter_;
    std::vector<YR::ObjectRef<int>> started_;
    YR::ObjectRef<std::vector<YR::ObjectRef<std::string>>> wrapped_;
};

}  // namespace

int main(int argc, char **argv) try {
    YR::Init(YR::Config{}, argc, argv);
    Commands commands;
    for (std::string line; std::getline(std::cin, line);) {
        std::string verb, first, second;
        std::istringstream(line) >> verb >> first >> second;
        std::ostringstream answer;
        try {
            commands.Run(verb, first, second, answer);
        } catch (const YR::Exception &error) {
            answer << "error " << error.what();
        }
        line = answer.str();
        std::replace(line.begin(), line.end(), '\n', ' ');
        std::cout << "= " + line + "\n" << std::flush;
    }
    YR::Finalize();
} catch (const YR::Exception &error) {
    std::cerr << error.what();
    return 1;
}
