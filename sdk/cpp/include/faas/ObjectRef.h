// The result of Function::Invoke, which may still be to come. Copies share it.
#pragma once

#include <future>
#include <string>

namespace Function {

class ObjectRef {
public:
    /// A reference without a call. Function::Invoke returns usable references.
    ObjectRef(std::string &futureId, std::string & /*instanceId*/) : id_(futureId) {}

    /// Waits for the result; before edition 0.5, for up to 300 s.
    /// A result that is a JSON string is returned without its quotes, any other as JSON.
    /// Throws FunctionError with the code of the failure.
    const std::string Get();

    const std::string GetObjectRefId() const { return id_; }
    /// Whether Get has returned.
    bool GetResultFlag() const { return got_; }
    /// The result of Get; empty before Get has returned.
    const std::string GetResult() const { return got_ ? result_.get() : ""; }

private:
    friend class Function;

    std::string id_;
    std::shared_future<std::string> result_;
    bool got_ = false;
};

}  // namespace Function
