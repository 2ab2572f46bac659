#include "api/registry.h"

#include <deque>
#include <map>
#include <mutex>
#include <shared_mutex>
#include <typeindex>

#include "api/text.h"
#include "yr/api/yr_invoke.h"

namespace YR {

std::vector<std::string> ParseFuncNames(const std::string &names) {
    std::vector<std::string> each = internal::Split(names, ',');
    for (auto &name : each) name = internal::Trim(name);
    return each;
}

namespace internal {

const int YR_ABI = 0;

thread_local std::string *registrationError = nullptr;

struct FunctionManager::Tables {
    struct Class {
        std::string name;
        CheckpointFunction checkpoint = nullptr;
        RecoverFunction recover = nullptr;
    };

    Class Of(const std::type_info &type) {
        std::shared_lock lock(mutex);
        const auto found = classes.find(type);
        return found == classes.end() ? Class{} : found->second;
    }

    std::shared_mutex mutex;
    std::unordered_map<std::string, RegisteredFunction> functions;
    std::unordered_map<std::string, RegisteredFunction> members;
    // A pointer to a virtual function is only an index, so the class is part of the key.
    std::map<std::tuple<uintptr_t, uintptr_t, std::type_index>, std::string> names;
    std::map<std::type_index, Class> classes;
    std::deque<Hook> recoverHooks;
    std::deque<Hook> shutdownHooks;
    const std::string noName;
};

namespace {

bool Derives(const ClassType &derived, const ClassType &base) {
    try {
        base.receive(derived, nullptr);
        return true;
    } catch (...) {
        return false;
    }
}

// "&a::Counter::Add" gives "a::Counter".
std::string ClassPart(const std::string &member) {
    const std::string name = member.substr(member.rfind('&') + 1);
    return Trim(name.substr(0, name.rfind("::")));
}

const Hook *HookOf(const std::deque<Hook> &hooks, const ClassType &type) {
    const Hook *inherited = nullptr;
    for (const Hook &hook : hooks) {
        if (hook.owner->type == type.type) return &hook;
        if (!inherited && Derives(type, *hook.owner)) inherited = &hook;
    }
    return inherited;
}

}  // namespace

void *CastObject(void *object, const ClassType &from, const ClassType &to) {
    if (from.type == to.type) return object;
    if (Derives(from, to)) return to.receive(from, object);
    return Derives(to, from) ? object : nullptr;  // a factory may return its object as the first base
}

FunctionManager::FunctionManager() : tables_(new Tables) {}

FunctionManager &FunctionManager::Singleton() {
    static FunctionManager registry;
    return registry;
}

void FunctionManager::Add(RegisteredFunction function) {
    std::unique_lock lock(tables_->mutex);
    const std::string name = function.name;
    const std::type_index owner = function.owner ? function.owner->type : typeid(void);
    auto &table = function.owner ? tables_->members : tables_->functions;
    if (table.count(name) != 0 ||
        !tables_->names.try_emplace({function.address.words[0], function.address.words[1], owner}, name).second) {
        if (!registrationError) throw Exception::RegisterFunctionException(name);
        *registrationError = Exception::RegisterFunctionException(name).Msg();
        return;
    }
    if (function.owner) tables_->classes.try_emplace(owner, Tables::Class{ClassPart(name)});
    table.emplace(name, std::move(function));
}

void FunctionManager::AddState(const std::type_info &type, CheckpointFunction checkpoint, RecoverFunction recover) {
    std::unique_lock lock(tables_->mutex);
    tables_->classes[type].checkpoint = checkpoint;
    tables_->classes[type].recover = recover;
}

bool FunctionManager::AddRecover(Hook hook) {
    std::unique_lock lock(tables_->mutex);
    tables_->recoverHooks.push_back(hook);
    return true;
}

bool FunctionManager::AddShutdown(Hook hook) {
    std::unique_lock lock(tables_->mutex);
    tables_->shutdownHooks.push_back(hook);
    return true;
}

// hot
const std::string &FunctionManager::NameOf(const std::type_info &owner, Address address) const {
    std::shared_lock lock(tables_->mutex);
    const auto found = tables_->names.find({address.words[0], address.words[1], owner});
    return found == tables_->names.end() ? tables_->noName : found->second;
}

std::string FunctionManager::GetClassName(const std::type_info &type) const { return tables_->Of(type).name; }

const RegisteredFunction *FunctionManager::GetNormalFunction(const std::string &name) const {
    std::shared_lock lock(tables_->mutex);
    auto found = tables_->functions.find(name);
    if (found == tables_->functions.end()) found = tables_->functions.find("&" + name);
    return found == tables_->functions.end() ? nullptr : &found->second;
}

const RegisteredFunction *FunctionManager::GetInstanceFunction(const std::string &name) const {
    std::shared_lock lock(tables_->mutex);
    const auto found = tables_->members.find(name);
    return found == tables_->members.end() ? nullptr : &found->second;
}

const RegisteredFunction *FunctionManager::GetInstanceFunction(const std::string &name, const ClassType &type) const {
    if (const auto *exact = GetInstanceFunction(name)) return exact;
    std::shared_lock lock(tables_->mutex);
    const RegisteredFunction *nearest = nullptr;
    for (const auto &[key, member] : tables_->members) {
        if (EndsWith(key, "::" + name) && Derives(type, *member.owner) &&
            (!nearest || Derives(*member.owner, *nearest->owner)))
            nearest = &member;
    }
    return nearest;
}

CheckpointFunction FunctionManager::GetCheckpointFunction(const std::type_info &type) const {
    return tables_->Of(type).checkpoint;
}

RecoverFunction FunctionManager::GetRecoverFunction(const std::type_info &type) const {
    return tables_->Of(type).recover;
}

const Hook *FunctionManager::GetRecoverCallbackFunction(const ClassType &type) const {
    std::shared_lock lock(tables_->mutex);
    return HookOf(tables_->recoverHooks, type);
}

const Hook *FunctionManager::GetShutdownFunction(const ClassType &type) const {
    std::shared_lock lock(tables_->mutex);
    return HookOf(tables_->shutdownHooks, type);
}

}  // namespace internal
}  // namespace YR
