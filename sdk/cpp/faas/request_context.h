// The context of a request: its headers, and the environment that workloads/services gives an instance.
#pragma once

#include <chrono>
#include <cstdlib>

#include "faas/Context.h"

namespace Function {

class RequestContext final : public Context {
public:
    explicit RequestContext(std::string headers) : headers_(std::move(headers)) {}

    const std::string GetTraceId() const override { return Header("X-Trace-Id"); }
    const std::string GetRequestID() const override { return GetTraceId(); }
    const std::string GetInvokeId() const override { return Header("X-Request-Id"); }
    const std::string GetInvokeProperty() const override { return headers_; }
    const std::string GetAlias() const override { return Header("X-Function-Alias"); }
    int GetRemainingTimeInMilliSeconds() const override;

    const std::string GetAccessKey() const override { return Header("X-Access-Key"); }
    const std::string GetSecretKey() const override { return Header("X-Secret-Key"); }
    const std::string GetSecurityAccessKey() const override { return Header("X-Security-Access-Key"); }
    const std::string GetSecuritySecretKey() const override { return Header("X-Security-Secret-Key"); }
    const std::string GetToken() const override { return Header("X-Auth-Token"); }

    const std::string GetProjectID() const override { return Variable("RUNTIME_PROJECT_ID"); }
    const std::string GetPackage() const override { return Variable("RUNTIME_PACKAGE"); }
    const std::string GetFunctionName() const override { return Variable("RUNTIME_FUNC_NAME"); }
    const std::string GetVersion() const override { return Variable("RUNTIME_FUNC_VERSION"); }
    const std::string GetUserData(std::string key) const override;
    int GetRunningTimeInSeconds() const override { return std::atoi(Variable("RUNTIME_TIMEOUT").c_str()); }

    const std::string GetInstanceId() const override { return Variable("INSTANCE_ID"); }
    const std::string GetInstanceLabel() const override { return Variable("RUNTIME_INSTANCE_LABEL"); }
    int GetMemorySize() const override { return std::atoi(Variable("RUNTIME_MEMORY").c_str()); }
    int GetCPUNumber() const override { return std::atoi(Variable("RUNTIME_CPU").c_str()); }

    const FunctionLogger &GetLogger() override { return logger_; }
    const std::string GetState() const override { return state_; }
    void SetState(const std::string &state) override { state_ = state; }

    // By its canonical name. The last line with it counts.
    std::string Header(const std::string &name) const;
    static std::string Variable(const char *name);

private:
    std::string headers_, state_;
    std::chrono::steady_clock::time_point begun_ = std::chrono::steady_clock::now();
    FunctionLogger logger_{GetTraceId(), GetInvokeId()};
};

}  // namespace Function
