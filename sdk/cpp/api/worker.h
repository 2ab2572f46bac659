// The parts of a worker process; worker.cpp puts them together.
#pragma once

#include <mutex>

#include "api/cluster.h"
#include "yr/api/function_manager.h"

namespace YR::internal {

/// The option that tells the worker of a named instance its "<namespace>-<name>".
constexpr char kNamedIdOption[] = "extension.yr_named_id";

/// Loads users' libraries. Throws 2001 if there are none, or one cannot be loaded.
void LoadLibraries(Runtime &runtime);

/// From now on a fatal signal writes a stack trace to standard error before it ends the process.
void TraceCrashes();

/// The object of this worker, and its saved state. Safe for concurrent use.
/// No object is ever deleted: calls may still run on one that LoadState has replaced.
class HostedInstance {
public:
    struct Method {
        const RegisteredFunction *function;
        void *self;
    };

    explicit HostedInstance(Runtime &runtime) : runtime_(runtime) {}

    /// Restores the object that an earlier process of the instance has saved; false if there is none.
    bool Recover(const ClassType &type);
    /// Reads the state of the instance that is to get this build; false if the worker was not started for that.
    bool CheckOthersState(const ClassType &type);
    /// Takes ownership of the factory's object, and saves it if the instance is to be recovered.
    void Adopt(void *object, const ClassType &type);
    /// Throws 2002 if the object has no such member.
    Method Find(const std::string &name);

    void Save(int timeoutSec);
    void Load(int timeoutSec);
    /// Runs YR_SHUTDOWN; with `save` the instance goes on elsewhere. Failures go to standard error.
    void ShutDown(int graceSec, bool save);

private:
    struct Object {
        void *pointer = nullptr;
        const ClassType *type = nullptr;
    };

    Object Current();
    /// Throws 4006 if there is no object.
    Object Existing(const char *operation);
    void Replace(Object object);
    bool Restore(const ClassType &type, int timeoutSec);
    /// Returns a new object with an instance's saved state, or null if there is none.
    void *Read(const std::string &instance, const ClassType &type, int timeoutSec, bool strict);

    Runtime &runtime_;

    std::mutex mutex_;
    Object object_;
    std::unordered_map<std::string, Method> methods_;  // of object_, as callers have named them
    std::vector<Ref> savedRefs_;                       // kept alive for LoadState
};

/// The error for a call of an unknown name.
Exception NotRegistered(const std::string &name);

}  // namespace YR::internal
