// A function service: a program whose main registers a handler and calls Start. Link it with functionsdk.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "Context.h"
#include "FunctionError.h"
#include "RuntimeHandler.h"

namespace Function {

class Runtime {
public:
    Runtime() = default;
    virtual ~Runtime() = default;

    /// The handler gets the body of a request, and its result is sent as a JSON string. Up to concurrentNum threads
    /// call it at once.
    void RegisterHandler(std::function<std::string(const std::string &request, Context &context)> handler) {
        handler_ = std::move(handler);
    }

    /// Runs before the first request of an instance.
    void RegisterInitializerFunction(std::function<void(Context &context)> initializer) {
        initializer_ = std::move(initializer);
    }

    /// Runs after the last request of an instance.
    void RegisterPreStopFunction(std::function<void(Context &context)> preStop) { preStop_ = std::move(preStop); }

    /// Accepted and never called: services have no managed state.
    void InitState(std::function<void(const std::string &request, Context &context)>) {}

    /// Serves until the instance ends. Only a node can start the program; see `yr deploy`.
    void Start(int argc, char *argv[]);

private:
    friend class ServiceHost;

    std::function<std::string(const std::string &, Context &)> handler_;
    std::function<void(Context &)> initializer_, preStop_;
};

}  // namespace Function
