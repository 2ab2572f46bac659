// The parts of a call, and the interface between the templates and the library.
#pragma once

#include <memory>
#include <string>

#include "yr/api/cross_lang.h"
#include "yr/api/future.h"
#include "yr/api/invoke_arg.h"
#include "yr/api/invoke_options.h"
#include "yr/api/object_store.h"
#include "yr/api/runtime_manager.h"

namespace YR {
namespace internal {

/// Names a function, a member function or a factory.
struct FuncMeta {
    std::string appName;
    std::string moduleName;  // in Python
    std::string funcName;    // empty: it is not registered
    std::string funcUrn;     // empty: the job's for this language
    std::string className;
    FunctionLanguage language = FUNC_LANG_CPP;
    std::string name;  // of a named instance
    std::string ns;
    bool isAsync = false;
    bool isGenerator = false;
};

/// `scope` is a module of Python or a class of Java.
FuncMeta Describe(FunctionLanguage language, const std::string &scope, const std::string &funcName);
FuncMeta Describe(const CrossLangClass &cls);

/// Null stands for the defaults, which most calls have.
using SharedOptions = std::shared_ptr<const InvokeOptions>;

/// Throws 1001 for invalid options.
SharedOptions CheckOptions(InvokeOptions options, bool stateful);

inline bool RunsLocally(const SharedOptions &options) { return (options && options->alwaysLocalMode) || IsLocalMode(); }

Ref InvokeFunction(const FuncMeta &meta, const SharedOptions &options, const Arguments &args);
Ref InvokeMember(const std::string &instance, const std::string &method, const SharedOptions &options,
                 const Arguments &args);

}  // namespace internal
}  // namespace YR
