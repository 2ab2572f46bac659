// The C++ program of test_upgrades.py, which describes its commands.
#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <sstream>

#include "yr/yr.h"

bool InMode(const std::string &mode) { return getenv("MODE") && mode == getenv("MODE"); }

#ifdef BUILD_first
struct Payment {
    std::string from, to;
    YR_STATE(from, to)
};

struct State {
    int cents = 0;
    std::vector<Payment> payments;
    YR_STATE(cents, payments)

    int Next() {
        payments = {{"ada", "bob"}};
        return ++cents;
    }
    std::string Text() const { return "first " + std::to_string(cents); }
};
#else
struct Payment {
    std::string to, from;
    YR_STATE(to, from)
};

struct State {
    std::string currency = "EUR";
    std::vector<Payment> payments;
    int64_t amount = 0;
    YR_STATE(currency, payments, amount)

    bool YrConvert(const std::string &member, const msgpack::object &value) {
        if (member != "cents" || InMode("strict")) return false;
        amount = value.as<int>();
        return true;
    }
    int64_t Next() { return ++amount; }
    std::string Text() const {
        return "second " + std::to_string(amount) + " " + currency + ", " + payments[0].from + " pays " +
               payments[0].to;
    }
};
#endif

struct Book : State {
    YR_STATE(MSGPACK_BASE(State))

    static Book *Create() { return new Book; }
    std::string Add() { return std::to_string(Next()); }
    std::string Show() { return Text(); }
    std::string Pid() { return std::to_string(getpid()); }
    void Connect() {
        if (InMode("fail")) throw std::runtime_error("no database");
    }
};
YR_INVOKE(Book::Create, &Book::Add, &Book::Show, &Book::Pid)
YR_RECOVER(&Book::Connect)

std::string Run(YR::NamedInstance<Book> &book, const std::string &line) {
    std::string command, name, mode;
    std::istringstream(line) >> command >> name >> mode;
    if (command == "open") {
        YR::InvokeOptions options;
        options.recoverRetryTimes = 1;
        options.customExtensions = {{"lifecycle", "detached"}, {"upgrade", mode == "plain" ? "false" : "true"}};
        options.envVars = {{"MODE", mode}};
        book = YR::Instance(Book::Create, name).Options(options).Invoke();
        YR::Get(book.Function(&Book::Pid).Invoke());
    } else if (command == "find") {
        book = YR::GetInstance<Book>(name);
    } else if (command == "end") {
        book.Terminate();
    } else {
        return *YR::Get(book.Function(command == "Add"   ? &Book::Add
                                      : command == "Pid" ? &Book::Pid
                                                         : &Book::Show)
                            .Invoke());
    }
    return "ok";
}

int main(int argc, char **argv) {
    YR::Init(YR::Config{}, argc, argv);
    YR::NamedInstance<Book> book;
    for (std::string line, answer; std::getline(std::cin, line); std::cout << "= " << answer << std::endl) {
        try {
            answer = Run(book, line);
        } catch (const YR::Exception &e) {
            answer = e.what();
            std::replace(answer.begin(), answer.end(), '\n', ' ');
        }
    }
    YR::Finalize();
}
