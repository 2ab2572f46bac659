// Information about a handler's request and function. Unknown values are empty.
#pragma once

#include <string>

#include "FunctionLogger.h"

namespace Function {

class Context {
public:
    virtual ~Context() = default;

    // The request.
    virtual const std::string GetTraceId() const = 0;         ///< the header X-Trace-Id, or one made for it
    virtual const std::string GetRequestID() const = 0;       ///< the same
    virtual const std::string GetInvokeId() const = 0;        ///< X-Request-Id; "initializer" and "preStop" in those
    virtual const std::string GetInvokeProperty() const = 0;  ///< all headers, as lines "Name:value"
    virtual const std::string GetAlias() const = 0;           ///< under which the function was called
    virtual int GetRemainingTimeInMilliSeconds() const = 0;

    // The caller's headers X-Access-Key, X-Secret-Key, X-Security-Access-Key, X-Security-Secret-Key, X-Auth-Token.
    virtual const std::string GetAccessKey() const = 0;
    virtual const std::string GetSecretKey() const = 0;
    virtual const std::string GetSecurityAccessKey() const = 0;
    virtual const std::string GetSecuritySecretKey() const = 0;
    virtual const std::string GetToken() const = 0;

    // The function.
    virtual const std::string GetProjectID() const = 0;  ///< its tenant
    virtual const std::string GetPackage() const = 0;    ///< its service
    virtual const std::string GetFunctionName() const = 0;
    virtual const std::string GetVersion() const = 0;
    virtual const std::string GetUserData(std::string key) const = 0;  ///< a variable of its environment
    virtual int GetRunningTimeInSeconds() const = 0;                   ///< its timeout

    // The instance.
    virtual const std::string GetInstanceId() const = 0;
    virtual const std::string GetInstanceLabel() const = 0;  ///< of its reserved pool
    virtual int GetMemorySize() const = 0;                   ///< MB
    virtual int GetCPUNumber() const = 0;                    ///< millicores

    virtual const FunctionLogger &GetLogger() = 0;

    // Kept as long as this context.
    virtual const std::string GetState() const = 0;
    virtual void SetState(const std::string &state) = 0;
};

}  // namespace Function
