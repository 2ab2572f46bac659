#include "api/task.h"

#include <cxxabi.h>

#include <algorithm>
#include <future>

#include "api/errors.h"
#include "core/steady.h"

namespace YR::internal {
namespace {

constexpr int kMaxCauses = 10;

std::string ThrownType() {
    const std::type_info *type = abi::__cxa_current_exception_type();
    const std::string name = type ? TypeName(*type) : "unknown";
    constexpr std::string_view wrapper = "std::_Nested_exception<";  // of std::throw_with_nested
    return name.rfind(wrapper, 0) == 0 ? name.substr(wrapper.size(), name.size() - wrapper.size() - 1) : name;
}

std::exception_ptr ThrownCause() try { throw; } catch (const std::nested_exception &e) {
    return e.nested_ptr();
} catch (...) {
    return nullptr;
}

// Lines with the type of the exception that is being handled, and with its nested causes.
std::string TypeAndCauses() {
    std::string text = "\nexception type: " + ThrownType();
    std::exception_ptr cause = ThrownCause();
    for (int depth = 0; cause && depth < kMaxCauses; ++depth) {
        try {
            std::rethrow_exception(cause);
        } catch (const std::exception &e) {
            text += "\ncaused by " + ThrownType() + ": " + e.what();
            cause = ThrownCause();
        } catch (...) {
            text += "\ncaused by " + ThrownType();
            cause = ThrownCause();
        }
    }
    return text;
}

constexpr std::string_view kSaveMethod = "__yr_save__";  // the node calls it before an upgrade

}  // namespace

Task::Task(Runtime &runtime, const yr_task &task)
    : runtime_(runtime),
      task_(task),
      id_(task.id),
      constructs_(task.what == YR_TASK_CONSTRUCT),
      packed_(task.arguments.data, task.arguments.size) {}

// hot
void Task::Run(HostedInstance &instance) {
    if (task_.what == YR_TASK_METHOD) {
        const std::string name(static_cast<const char *>(task_.method.data), task_.method.size);
        if (name == kSaveMethod) {
            instance.Save(DEFAULT_SAVE_LOAD_STATE_TIMEOUT);
            return Succeed(Output(true));
        }
        const auto method = instance.Find(name);
        return Invoke(*method.function, method.self);
    }
    const RegisteredFunction *function = FunctionManager::Singleton().GetNormalFunction(task_.symbol);
    if (!function) throw NotRegistered(task_.symbol);
    constructs_ ? Construct(*function, instance) : Invoke(*function, nullptr);
}

void Task::Construct(const RegisteredFunction &factory, HostedInstance &instance) {
    if (!factory.product) throw Exception::UserCodeException(factory.name + " is no factory: it returns no pointer");
    std::future<void> watchdog;
    std::promise<void> running;  // its destruction wakes the watchdog, which is then joined
    if (const int limit = std::atoi(runtime_.Info("extension.init_call_timeout").c_str()); limit > 0) {
        watchdog = std::async(std::launch::async, [&, limit, done = running.get_future()] {
            if (!yr::core::ReadyWithin(done, std::chrono::seconds(limit))) {
                Fail(YR_USER_ERROR,
                     "timeout: " + factory.name + " did not return within " + std::to_string(limit) + " s");
            }
        });
    }
    if (!instance.CheckOthersState(*factory.product) && !instance.Recover(*factory.product)) {
        Invoke(factory, nullptr);
        instance.Adopt(made_, *factory.product);
    }
    if (!ended_.exchange(true)) yr_task_return(runtime_.session(), &task_, nullptr, 0);
}

void Task::Invoke(const RegisteredFunction &function, void *self) try {
    if (task_.arguments.size != 0) {
        if (task_.arguments.kind != YR_KIND_MSGPACK || packed_.Object().type != msgpack::type::ARRAY) {
            throw Exception::DeserializeException("the arguments are no MessagePack array");
        }
        arguments_ = packed_.Object().via.array;
    }
    if (arguments_.size != function.parameters) {
        throw Exception(YR_INVALID, function.name + " takes " + std::to_string(function.parameters) +
                                        " arguments, and was given " + std::to_string(arguments_.size));
    }
    function.run(function.address, self, *this);
} catch (const std::exception &e) {
    throw UserFailure(function, e.what());
} catch (...) {
    throw UserFailure(function, nullptr);
}

Exception Task::UserFailure(const RegisteredFunction &function, const char *what) const {
    if (!function.owner) {
        const std::string text =
            what ? kUserFunctionFailed + std::string(what) : "unknown exception happens when executing user function";
        return Exception::UserCodeException(text + TypeAndCauses());
    }
    const std::string cause = what ? ", exception: " + std::string(what) : " with unknown exception,";
    return Exception::UserCodeException("failed to invoke " + function.name + cause +
                                        " return obj id is: " + FormatId(id_) + TypeAndCauses());
}

Input &Task::Argument(size_t index, bool reference) {
    index_ = index;
    if (!IsReference(Object())) return *this;
    const size_t position = std::count_if(arguments_.ptr, arguments_.ptr + index, IsReference);
    if (position >= task_.nvalues) return *this;
    const yr_view &value = task_.values[position];
    Dependency &dependency = dependencies_.emplace_front(*this, value);
    // A parameter that is an ObjectRef gets the reference itself, unless its value is another reference.
    if (reference &&
        !(value.kind == YR_KIND_MSGPACK && value.size < 2 * YR_ID_SIZE && IsReference(dependency.Object())))
        return *this;
    return dependency;
}

std::shared_ptr<const yr_view> Task::Dependency::Keep() {
    const auto &reference = task_.Object().via.ext;
    const yr_id id = ParseId({reference.data(), reference.size}).value();
    yr_view kept{};
    Require(yr_task_keep(task_.runtime_.session(), &task_.task_, &value_, &id, &kept));
    return Own(kept);
}

size_t Task::Size() const { return Serialize(arguments_.ptr[index_]).size(); }

void RunGenerator(Call &call, const std::function<void(const GiveItem &)> &body) {
    static_cast<Task &>(call).Generate(body);
}

void Task::Generate(const std::function<void(const GiveItem &)> &body) {
    if (!task_.items) throw Exception(YR_MISUSE, "the function is a generator; call it with Items instead of Invoke");
    uint64_t count = 0;
    yr_code code = YR_OK;
    std::string error;
    body([&](const Output &item) {
        // This ends a body that would otherwise run forever.
        if (code != YR_OK) throw Exception(code, "the generator went on after yield had returned false. " + error);
        code = yr_task_give(runtime_.session(), &task_, OutputValue(item).get());
        if (code != YR_OK) error = yr_error();
        ++count;
        return code == YR_OK;
    });
    code == YR_OK || code == YR_CLOSED ? Succeed(Output(count)) : Fail(code, error);
}

// For a caller that wants items, an ordinary result is the only item.
void Task::Return(const Output &value) {
    task_.items ? Generate([&](const GiveItem &give) { give(value); }) : Succeed(value);
}

void Task::Succeed(const Output &value) {
    const OutputValue result(value);
    if (!ended_.exchange(true)) yr_task_return(runtime_.session(), &task_, result.get(), 1);
}

void Task::ReturnObject(const void *object) {
    made_ = const_cast<void *>(object);
    if (!constructs_) Return(Output(reinterpret_cast<uintptr_t>(object)));
}

void Task::Fail(int code, const std::string &text) {
    if (!ended_.exchange(true))
        yr_task_fail(runtime_.session(), &task_, code, (constructs_ ? kCreationFailed + text : text).c_str());
}

}  // namespace YR::internal
