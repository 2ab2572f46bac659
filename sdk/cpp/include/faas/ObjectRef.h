// The result of Function::Invoke, which may still be to come. Copies share it.
#pragma once

#include <future>
#include <string>

namespace Function {

class ObjectRef {
public:
    /// Stands for no call; those that do come from Function::Invoke.
    ObjectRef(std::string &futureId, std::string & /*instanceId*/) : id_(futureId) {}

    /// Waits up to 300 s. A result that is a JSON string is returned without its quotes, any other as JSON.
    /// Throws FunctionError with the code of the failure.
    const std::string Get();

    const std::string GetObjectRefId() const { return id_; }
    /// Whether Get has returned.
    bool GetResultFlag() const { return got_; }
    /// What it has returned; empty before.
    const std::string GetResult() const { return got_ ? result_.get() : ""; }

private:
    friend class Function;

    std::string id_;
    std::shared_future<std::string> result_;
    bool got_ = false;
};

}  // namespace Function
