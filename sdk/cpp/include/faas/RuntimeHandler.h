// The callbacks of Runtime as an interface, for programs that keep theirs in one class.
#pragma once

#include <string>

#include "Context.h"

namespace Function {

class RuntimeHandler {
public:
    virtual ~RuntimeHandler() = default;

    virtual std::string HandleRequest(const std::string &request, Context &context) = 0;
    virtual void InitState(const std::string &request, Context &context) = 0;
    virtual void PreStop(Context &context) = 0;
    virtual void Initializer(Context &context) = 0;
};

}  // namespace Function
