// Calls from a handler to a function of the same service, in whatever language.
#pragma once

#include <memory>
#include <string>
#include <unordered_map>

#include "Context.h"
#include "FunctionError.h"
#include "ObjectRef.h"

namespace Function {

struct InvokeOptions {
    int cpu = 0;                                                 ///< millicores; 0: as registered
    int memory = 0;                                              ///< MB; 0: as registered
    std::unordered_map<std::string, std::string> aliasParams{};  ///< the input to the rules of an alias
};

class Function {
public:
    /// The function that is running.
    explicit Function(Context &context);
    /// funcName is "name", "name:version" or "name:!alias".
    explicit Function(Context &context, const std::string &funcName);
    /// instanceName is ignored.
    explicit Function(Context &context, const std::string &funcName, const std::string &instanceName);
    Function(const Function &) = delete;
    Function &operator=(const Function &) = delete;
    virtual ~Function() = default;

    /// Returns at once. Throws 4040 for a malformed name or negative resources.
    ObjectRef Invoke(const std::string &payload);
    Function &Options(const InvokeOptions &options);
    const std::string GetObjectRef(ObjectRef &objectRef) { return objectRef.Get(); }
    const std::shared_ptr<Context> GetContext() const { return context_; }

    /// These throw 4040: services have no named instances and no managed state.
    void GetInstance(const std::string &functionName, const std::string &instanceName);
    void GetLocalInstance(const std::string &functionName, const std::string &instanceName);
    ObjectRef Terminate();
    void SaveState();
    std::string GetInstanceId() const;

private:
    std::shared_ptr<Context> context_;
    std::string name_;
    InvokeOptions options_;
};

}  // namespace Function
