// The class that the daemon makes an instance of. workloads/services/DESIGN.md specifies its methods.
#include <sys/stat.h>

#include <fstream>
#include <iostream>
#include <optional>

#include "faas/Runtime.h"
#include "json_text.h"
#include "request_context.h"
#include "yr/api/yr_core.h"
#include "yr/api/yr_invoke.h"

namespace Function {
namespace {

constexpr size_t kMaxResult = 6 << 20, kMaxMessage = 8 << 10;
constexpr off_t kTail = 2048;  // bytes of standard output, and of standard error

const Runtime *served = nullptr;

// Its kinds are those of workloads/services/errors.go.
struct Failure {
    std::string kind, message;
    int code = 0;
    MSGPACK_DEFINE_MAP(kind, message, code);
};

struct Loaded {
    std::string interface = "event", node = RequestContext::Variable("NODE_ID");
    std::optional<Failure> failure;
    MSGPACK_DEFINE_MAP(interface, node, failure);
};

struct RequestFlags {
    bool tail = false;
    MSGPACK_DEFINE_MAP(tail);
};

// Captures the output of the process from now on.
class Tail {
public:
    std::string Read() const { return Since(1, out_) + Since(2, err_); }

private:
    static off_t Size(int fd) {
        std::cout.flush();
        std::fflush(stdout);
        struct stat file;
        return fstat(fd, &file) == 0 ? file.st_size : 0;
    }

    static std::string Since(int fd, off_t before) {
        off_t end = Size(fd);
        std::string text(std::clamp<off_t>(end - before, 0, kTail), 0);
        if (!text.empty()) {
            std::ifstream file("/proc/self/fd/" + std::to_string(fd));
            text.resize(file.seekg(end - text.size()).read(text.data(), text.size()).gcount());
        }
        return text;
    }

    off_t out_ = Size(1), err_ = Size(2);
};

std::string CurrentWhat() {
    try {
        throw;
    } catch (const std::exception &e) {
        return e.what();
    } catch (...) {
        return "unknown exception";
    }
}

std::string ResponseOf(std::string result) {
    if (result.size() > kMaxResult) {
        throw Failure{"size", "the result has " + std::to_string(result.size()) + " bytes, at most " +
                                  std::to_string(kMaxResult) + " are possible"};
    }
    try {
        return nlohmann::json(std::move(result)).dump();
    } catch (const nlohmann::json::exception &e) {
        throw Failure{"result", std::string("the handler returned what cannot be written as JSON: ") + e.what()};
    }
}

void RunHook(const std::function<void(Context &)> &hook, const std::string &invokeId) {
    if (hook) {
        RequestContext context("X-Request-Id:" + invokeId);
        hook(context);
    }
}

}  // namespace

class ServiceHost {
public:
    static ServiceHost *Create() { return new ServiceHost; }

    Loaded inspect() { return {}; }

    Loaded start() {
        Loaded loaded;
        try {
            RunHook(served->initializer_, "initializer");
            started_ = true;
        } catch (const FunctionError &e) {
            loaded.failure = {"initializer", e.GetJsonString()};
        } catch (...) {
            loaded.failure = {"initializer", "failed to call initializer function with exception: " + CurrentWhat()};
        }
        return loaded;
    }

    // hot: once per request.
    YR::Buffer handle(std::string /*trace*/, std::string headers, std::string event,
                      std::optional<RequestFlags> flags) {
        auto tail = flags && flags->tail ? std::make_optional<Tail>() : std::nullopt;
        auto response = std::make_shared<std::string>();
        nlohmann::json report;
        try {
            *response = ResponseOf(Run(Unquoted(std::move(event)), RequestContext(std::move(headers))));
        } catch (const Failure &failure) {
            report["failure"] = {
                {"kind", failure.kind}, {"message", failure.message.substr(0, kMaxMessage)}, {"code", failure.code}};
        }
        if (tail) {
            report["log"] = tail->Read();
        }
        if (!report.is_null()) {
            response->insert(0, '\0' + DumpLeniently(report) + '\n');
        }
        return {response->data(), response->size(), response};
    }

    void Shutdown(uint64_t /*graceSeconds*/) {
        if (started_) {
            RunHook(served->preStop_, "preStop");
        }
    }

    YR_STATE(started_);

private:
    static std::string Run(const std::string &request, RequestContext context) {
        if (!served->handler_) {
            throw Failure{"exception", "undefined HandleRequest(): call RegisterHandler before Start"};
        }
        try {
            return served->handler_(request, context);
        } catch (const FunctionError &e) {
            throw Failure{"exception", e.GetMessage(), e.GetErrorCode()};
        } catch (...) {
            throw Failure{"exception", "failed to call function with exception: " + CurrentWhat()};
        }
    }

    bool started_ = false;
};

void Runtime::Start(int argc, char *argv[]) {
    YR_INVOKE(ServiceHost::Create, &ServiceHost::inspect, &ServiceHost::start, &ServiceHost::handle);
    YR_SHUTDOWN(&ServiceHost::Shutdown);
    served = this;
    YR::Run(argc, argv);
}

}  // namespace Function
