// A handler's call of another function is an HTTP request to its own node, made in a thread of its own.
#include "faas/Function.h"

#include <algorithm>
#include <atomic>
#include <cctype>
#include <thread>

#include "api/edition.h"
#include "core/steady.h"
#include "json_text.h"
#include "request_context.h"
#include "yr/api/runtime_manager.h"
#include "yr/core/session.h"

namespace Function {
namespace {

constexpr std::chrono::seconds kGetTimeout{300};
constexpr size_t kLongestName = 128, kLongestVersion = 32, kLongestAlias = 63;

void CheckPart(const std::string &what, const std::string &text, size_t longest, int (*begins)(int)) {
    auto inner = [](unsigned char c) { return c < 128 && (std::isalnum(c) || c == '.' || c == '_' || c == '-'); };
    if (text.empty() || text.size() > longest || !std::all_of(text.begin(), text.end(), inner) ||
        !begins(text.front()) || !std::isalnum(text.back())) {
        throw FunctionError(INVALID_PARAMETER, "invalid " + what + " \"" + text + "\": up to " +
                                                   std::to_string(longest) +
                                                   " letters and digits are possible, with ._- between them");
    }
}

std::string PathOf(const Context &context, const std::string &target) {
    size_t colon = target.find(':');
    std::string name = target.substr(0, colon),
                version = colon == std::string::npos ? "latest" : target.substr(colon + 1);
    CheckPart("funcName", name, kLongestName, isalpha);
    if (version[0] == '!') {
        CheckPart("alias", version.substr(1), kLongestAlias, isalpha);
    } else {
        CheckPart("version", version, kLongestVersion, isalnum);
    }
    return "/serverless/v1/functions/sn:cn:yrk:" + context.GetProjectID() + ":function:0@" + context.GetPackage() +
           "@" + name + ":" + version + "/invocations";
}

std::string HeadersOf(const Context &context, const InvokeOptions &options) {
    if (options.cpu < 0 || options.memory < 0) {
        throw FunctionError(INVALID_PARAMETER, "cpu and memory must not be negative");
    }
    std::string lines;
    auto add = [&](const std::string &name, const std::string &value) {
        if (!value.empty()) {
            lines += name + ": " + value + "\r\n";
        }
    };
    add("X-Trace-Id", context.GetTraceId());
    add("Traceparent", RequestContext(context.GetInvokeProperty()).Header("Traceparent"));
    add("X-Instance-Cpu", options.cpu ? std::to_string(options.cpu) : "");
    add("X-Instance-Memory", options.memory ? std::to_string(options.memory) : "");
    add("X-Invoke-Alias", options.aliasParams.empty() ? "" : DumpLeniently(options.aliasParams));
    return lines;
}

std::string Post(yr_session *session, const std::string &path, const std::string &headers, const std::string &body) {
    yr_view response{};
    if (yr_code code = yr_http(session, "POST", path.c_str(), headers.c_str(), body.c_str(), YR_FOREVER, &response)) {
        throw FunctionError(code, yr_error());
    }
    std::unique_ptr<yr_view, void (*)(yr_view *)> release(&response, yr_view_release);
    return Unquoted(std::string(static_cast<const char *>(response.data), response.size));
}

std::string BodyOf(const std::string &payload) {
    try {
        return nlohmann::json(payload).dump();  // hosts of every language take the text out of a JSON string
    } catch (const nlohmann::json::exception &e) {
        throw FunctionError(INVALID_PARAMETER, std::string("the payload is no UTF-8: ") + e.what());
    }
}

// A copy, so that a Function may outlive its request. A context of the user's own class can only be borrowed.
std::shared_ptr<Context> Kept(Context &context) {
    if (auto *request = dynamic_cast<RequestContext *>(&context)) {
        return std::make_shared<RequestContext>(*request);
    }
    return {std::shared_ptr<void>(), &context};
}

[[noreturn]] void Unsupported() { throw FunctionError(INVALID_PARAMETER, "not support this function"); }

}  // namespace

Function::Function(Context &context) : Function(context, context.GetFunctionName() + ":" + context.GetVersion()) {}

Function::Function(Context &context, const std::string &funcName) : context_(Kept(context)), name_(funcName) {}

Function::Function(Context &context, const std::string &funcName, const std::string &) : Function(context, funcName) {}

Function &Function::Options(const InvokeOptions &options) {
    options_ = options;
    return *this;
}

ObjectRef Function::Invoke(const std::string &payload) {
    static std::atomic<uint64_t> calls{0};
    auto path = PathOf(*context_, name_), headers = HeadersOf(*context_, options_);
    std::packaged_task<std::string()> call([=, body = BodyOf(payload), session = YR::internal::GetSession()] {
        return Post(session.get(), path, headers, body);
    });
    std::string instance = context_->GetInstanceId(), id = instance + "-" + std::to_string(++calls);
    ObjectRef ref(id, instance);
    ref.result_ = call.get_future();
    std::thread(std::move(call)).detach();  // ends with the called function's timeout at the latest
    return ref;
}

void Function::GetInstance(const std::string &, const std::string &) { Unsupported(); }
void Function::GetLocalInstance(const std::string &, const std::string &) { Unsupported(); }
ObjectRef Function::Terminate() { Unsupported(); }
void Function::SaveState() { Unsupported(); }
std::string Function::GetInstanceId() const { Unsupported(); }

const std::string ObjectRef::Get() {
    if (!result_.valid()) {
        throw FunctionError(INVALID_PARAMETER, "the reference " + id_ + " does not come from Function::Invoke");
    }
    const auto &rule = yr::core::edition::kGetWithoutTimeout;
    if (!YR::internal::EditionHas(rule) && !yr::core::ReadyWithin(result_, kGetTimeout)) {
        YR::internal::NoticeOldRule(rule);
        throw FunctionError(FUNCTION_EXCEPTION, "the called function has not answered within 300 s");
    }
    const std::string &result = result_.get();
    got_ = true;
    return result;
}

const std::string FunctionError::GetJsonString() const {
    return DumpLeniently({{"code", code_}, {"message", message_}});
}

}  // namespace Function
