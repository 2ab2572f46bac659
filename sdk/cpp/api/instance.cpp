#include "api/errors.h"
#include "api/registry.h"
#include "api/state_layouts.h"
#include "api/values.h"
#include "api/worker.h"
#include "yr/core/state.h"

namespace YR::internal {
namespace {

void RunHook(const Hook *hook, void *object, const ClassType &type, uint64_t seconds = 0) {
    if (hook) hook->run(hook->address, CastObject(object, type, *hook->owner), seconds);
}

template <typename F>
void ReportFailure(const char *what, F &&run) {
    try {
        run();
    } catch (const std::exception &e) {
        std::fprintf(stderr, "%s: %s\n", what, e.what());
    } catch (...) {
        std::fprintf(stderr, "%s: unknown exception\n", what);
    }
}

}  // namespace

Exception NotRegistered(const std::string &name) {
    return Exception::UserCodeException(name +
                                        " is not found in FunctionHelper, check if func is decorated by YR_INVOKE");
}

bool HostedInstance::Recover(const ClassType &type) {
    return std::atoi(runtime_.Info("restarts").c_str()) > 0 && Restore(type, DEFAULT_SAVE_LOAD_STATE_TIMEOUT);
}

bool HostedInstance::CheckOthersState(const ClassType &type) {
    const std::string other = runtime_.Info("extension.yr_check_state");
    if (!other.empty()) Read(other, type, DEFAULT_SAVE_LOAD_STATE_TIMEOUT, true);
    return !other.empty();
}

void HostedInstance::Adopt(void *object, const ClassType &type) {
    if (!object) throw Exception::InstanceIdEmptyException("the factory of " + TypeName(type.type) + " returned null");
    Replace({object, &type});
    if (std::atoi(runtime_.Info("recover_retry_times").c_str()) > 0 &&
        FunctionManager::Singleton().GetCheckpointFunction(type.type)) {
        ReportFailure("The new instance was not saved, so a restart runs its factory again",
                      [&] { Save(DEFAULT_SAVE_LOAD_STATE_TIMEOUT); });
    }
}

// hot
HostedInstance::Method HostedInstance::Find(const std::string &name) {
    std::lock_guard lock(mutex_);
    if (auto known = methods_.find(name); known != methods_.end()) return known->second;
    const auto *function =
        object_.type ? FunctionManager::Singleton().GetInstanceFunction(name, *object_.type) : nullptr;
    if (!function) throw NotRegistered(name);
    void *self = CastObject(object_.pointer, *object_.type, *function->owner);
    if (!self)
        throw Exception::UserCodeException("failed to invoke " + name + ": this instance is a " +
                                           TypeName(object_.type->type));
    return methods_[name] = {function, self};
}

void HostedInstance::Save(int timeoutSec) {
    const Object object = Existing("SaveState");
    const auto checkpoint = FunctionManager::Singleton().GetCheckpointFunction(object.type->type);
    if (!checkpoint) {
        throw Exception::UserCodeException(NotRegistered(TypeName(object.type->type) + " checkpoint func").Msg() +
                                           "; to be saved, a class needs a default constructor and a public YR_STATE");
    }
    StateLayouts layouts;
    Output state = checkpoint(object.pointer);
    layouts.AppendTo(state.packed);
    Require(yr_state_save(runtime_.session(), runtime_.Info("instance").c_str(), state.packed.data(),
                          state.packed.size(), ToMilliseconds(timeoutSec)));
    std::lock_guard lock(mutex_);
    savedRefs_.swap(state.nested);
}

void HostedInstance::Load(int timeoutSec) {
    if (!Restore(*Existing("LoadState").type, timeoutSec))
        throw Exception(ERR_INSTANCE_NOT_FOUND, "this instance has saved no state; call YR::SaveState first");
}

bool HostedInstance::Restore(const ClassType &type, int timeoutSec) {
    void *object = Read(runtime_.Info("instance"), type, timeoutSec, false);
    if (!object) return false;
    Replace({object, &type});
    RunHook(FunctionManager::Singleton().GetRecoverCallbackFunction(type), object, type);
    return true;
}

void *HostedInstance::Read(const std::string &instance, const ClassType &type, int timeoutSec, bool strict) {
    yr_view state{};
    Require(yr_state_load(runtime_.session(), instance.c_str(), ToMilliseconds(timeoutSec), &state));
    const std::unique_ptr<yr_view, void (*)(yr_view *)> release(&state, yr_view_release);
    if (!state.data) return nullptr;
    const auto recover = FunctionManager::Singleton().GetRecoverFunction(type.type);
    if (!recover) throw NotRegistered(TypeName(type.type) + " recover func");
    PackedInput input(state.data, state.size);
    try {
        StateLayouts layouts(state.data, state.size, strict);
        return recover(input.Object());
    } catch (const std::exception &cause) {
        input.Mismatch(type.type, cause);
    }
}

void HostedInstance::ShutDown(int graceSec, bool save) {
    const Object object = Current();
    if (!object.pointer) return;
    if (save)
        ReportFailure("Failed to save the instance, which goes on elsewhere", [&] { Save(std::max(1, graceSec)); });
    ReportFailure("Failed to invoke shutdown function", [&] {
        RunHook(FunctionManager::Singleton().GetShutdownFunction(*object.type), object.pointer, *object.type, graceSec);
    });
}

HostedInstance::Object HostedInstance::Current() {
    std::lock_guard lock(mutex_);
    return object_;
}

HostedInstance::Object HostedInstance::Existing(const char *operation) {
    const Object object = Current();
    if (!object.pointer)
        throw Exception(YR_MISUSE, std::string(operation) + " is only supported in member functions of an instance");
    return object;
}

void HostedInstance::Replace(Object object) {
    std::lock_guard lock(mutex_);
    object_ = object;
    methods_.clear();
}

}  // namespace YR::internal
