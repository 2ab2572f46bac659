// A function service that does what its event says.
#include <fstream>

#include "Function.h"
#include "Runtime.h"
#include "json.hpp"

namespace {

std::string greeting;

std::string Serve(const std::string &request, Function::Context &context) {
    auto event = nlohmann::json::parse(request);
    std::string action = event.value("do", "");
    if (event.contains("target")) {
        return Function::Function(context, event["target"]).Invoke(R"({"name": "relay"})").Get();
    } else if (action == "describe") {
        return context.GetPackage() + " " + context.GetFunctionName() + " " + context.GetVersion() + " " +
               std::to_string(context.GetMemorySize()) + " " + context.GetAccessKey();
    } else if (action == "throw") {
        throw std::runtime_error("out of cheese");
    } else if (action == "refuse") {
        throw Function::FunctionError(4242, "not today");
    } else if (action == "flood") {
        return std::string(11 << 20, 'x');
    } else if (action == "exit") {
        std::_Exit(3);
    }
    std::string name = event["name"];
    context.GetLogger().Debug("unseen");
    context.GetLogger().Info("greeting %zu letters", name.size());
    return greeting + " " + name + " in " + context.GetTraceId();
}

}  // namespace

int main(int argc, char **argv) {
    Function::Runtime runtime;
    runtime.RegisterHandler(Serve);
    runtime.RegisterInitializerFunction([](Function::Context &context) {
        greeting = context.GetUserData("GREETING");
        if (greeting.empty()) {
            throw std::runtime_error("no greeting");
        }
    });
    runtime.RegisterPreStopFunction(
        [](Function::Context &context) { std::ofstream(context.GetUserData("STOPPED")).flush(); });
    runtime.Start(argc, argv);
}
