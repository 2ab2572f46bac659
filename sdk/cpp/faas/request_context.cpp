#include "request_context.h"

#include <algorithm>
#include <climits>
#include <nlohmann/json.hpp>

namespace Function {

std::string RequestContext::Header(const std::string &name) const {
    size_t line = headers_.rfind('\n' + name + ':') + 1;  // npos becomes the first line
    if (headers_.compare(line, name.size() + 1, name + ':') != 0) {
        return "";
    }
    size_t value = line + name.size() + 1;
    return headers_.substr(value, headers_.find('\n', value) - value);
}

std::string RequestContext::Variable(const char *name) {
    const char *value = std::getenv(name);
    return value ? value : "";
}

int RequestContext::GetRemainingTimeInMilliSeconds() const {
    auto left = begun_ + std::chrono::seconds(GetRunningTimeInSeconds()) - std::chrono::steady_clock::now();
    return std::clamp<int64_t>(left / std::chrono::milliseconds(1), 0, INT_MAX);
}

const std::string RequestContext::GetUserData(std::string key) const {
    static const auto data = nlohmann::json::parse(Variable("RUNTIME_USERDATA"), nullptr, false);
    return data.is_object() ? data.value(key, "") : "";
}

}  // namespace Function
