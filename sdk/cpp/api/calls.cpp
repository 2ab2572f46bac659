// Starting and cancelling calls in the cluster.
#include "api/cluster.h"
#include "api/errors.h"
#include "api/values.h"
#include "yr/api/generator.h"
#include "yr/core/items.h"

namespace YR::internal {
namespace {

// Whether a retry can succeed after this failure.
bool MayRetry(int code) {
    switch (code) {
        case ERR_USER_FUNCTION_EXCEPTION:
        case ERR_REQUEST_BETWEEN_RUNTIME_BUS:
        case ERR_INNER_COMMUNICATION:
        case ERR_INSTANCE_NOT_FOUND:
        case ERR_INSTANCE_EXITED:
        case ERR_SHARED_MEMORY_LIMITED:
        case ERR_OPERATE_DISK_FAILED:
        case ERR_INSUFFICIENT_DISK_SPACE:
            return true;
        default:
            return false;
    }
}

int CallRetryChecker(void *checker, yr_code code, const char *text) {
    return MayRetry(code) && reinterpret_cast<decltype(InvokeOptions::retryChecker)>(checker)(Translate(code, text));
}

// hot. With a window, it calls a generator.
yr_id Start(Runtime &runtime, yr_invocation call, const std::string &name, const SharedOptions &options,
            const Arguments &args, std::optional<uint32_t> window = {}) {
    const ArgumentsValue value(args);
    call.arguments = *value.get();
    if (options) {
        call.timeout_ms = ToMilliseconds(options->timeout);
        call.trace = options->traceId.c_str();
        call.direct = options->bypassDatasystem;
        if (options->retryChecker) {
            call.retries = static_cast<uint32_t>(options->retryTimes);
            call.retry = CallRetryChecker;
            call.retry_context = reinterpret_cast<void *>(options->retryChecker);
        }
    }
    yr_id result;
    Require(window ? yr_items_call(runtime.session(), &call, *window, &result)
                   : yr_call(runtime.session(), &call, &result));
    if (runtime.log().Wants(Log::kDebug)) runtime.log().Write(Log::kDebug, "call " + FormatId(result) + " of " + name);
    return result;
}

yr_invocation FunctionCall(Runtime &runtime, const FuncMeta &meta, const SharedOptions &options) {
    yr_invocation call{};
    call.target = runtime.Define(meta, options);
    return call;
}

yr_invocation MemberCall(Runtime &runtime, const std::string &instance, const std::string &method) {
    if (method.empty()) throw Exception(YR_INVALID, FUNCTION_NOT_REGISTERED_ERROR_MSG);
    const yr_id id = runtime.InstanceId(instance);
    yr_invocation call{};
    Require(yr_bind(runtime.session(), &id, &call.target));
    call.method = {method.data(), method.size()};
    return call;
}

}  // namespace

FuncMeta Describe(FunctionLanguage language, const std::string &scope, const std::string &funcName) {
    FuncMeta meta;
    meta.language = language;
    (language == FUNC_LANG_PYTHON ? meta.moduleName : meta.className) = scope;
    meta.funcName = funcName;
    return meta;
}

FuncMeta Describe(const CrossLangClass &cls) {
    FuncMeta meta;
    meta.language = cls.GetLangType();
    meta.moduleName = cls.GetModuleName();
    meta.className = cls.GetClassName();
    meta.funcName = cls.GetFuncName();
    return meta;
}

Ref InvokeFunction(const FuncMeta &meta, const SharedOptions &options, const Arguments &args) {
    auto runtime = GetRuntime();
    const yr_id id = Start(*runtime, FunctionCall(*runtime, meta, options), meta.funcName, options, args);
    return Adopt(std::move(runtime), id);
}

Ref InvokeMember(const std::string &instance, const std::string &method, const SharedOptions &options,
                 const Arguments &args) {
    auto runtime = GetRuntime();
    const yr_id id = Start(*runtime, MemberCall(*runtime, instance, method), method, options, args);
    return Adopt(std::move(runtime), id);
}

struct ItemSource {
    ~ItemSource() { CloseItems(*this); }

    const std::shared_ptr<Runtime> runtime;
    const yr_id id;
};

Source FunctionItems(const FuncMeta &meta, const SharedOptions &options, uint32_t window, const Arguments &args) {
    const auto runtime = GetRuntime();
    const yr_id id = Start(*runtime, FunctionCall(*runtime, meta, options), meta.funcName, options, args, window);
    return Source(new ItemSource{runtime, id});
}

Source MemberItems(const std::string &instance, const std::string &method, const SharedOptions &options,
                   uint32_t window, const Arguments &args) {
    const auto runtime = GetRuntime();
    const yr_id id = Start(*runtime, MemberCall(*runtime, instance, method), method, options, args, window);
    return Source(new ItemSource{runtime, id});
}

std::shared_ptr<void> NextItem(ItemSource &source, int timeoutSec, Decoder decode) {
    yr_id item;
    uint8_t found = 0;
    Require(yr_items_next(source.runtime->session(), &source.id, ToMilliseconds(timeoutSec), &item, &found));
    return found ? GetObject(Adopt(source.runtime, item), NO_TIMEOUT, decode) : nullptr;
}

void CloseItems(ItemSource &source) { yr_items_close(source.runtime->session(), &source.id); }

void CancelCalls(const std::vector<Ref> &refs, bool isForce, bool isRecursive) {
    CheckInitialized();
    if (refs.empty()) throw Exception(YR_INVALID, "Cancel does not accept empty object list");
    for (const Ref &ref : refs) {
        if (IsLocalMode() || (ref && ref->local)) throw Exception(YR_MISUSE, "local mode does not support cancel");
    }
    const auto ids = IdsOf(refs);
    const uint32_t flags = (isForce ? YR_CANCEL_FORCE : 0) | (isRecursive ? YR_CANCEL_RECURSIVE : 0);
    Require(yr_cancel(GetRuntime()->session(), ids.data(), ids.size(), flags));
}

}  // namespace YR::internal
