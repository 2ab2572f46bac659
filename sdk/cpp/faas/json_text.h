// Handlers take and return text. Requests and responses are JSON.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

namespace Function {

// Returns the contents of a JSON string, or any other body unchanged.
inline std::string Unquoted(std::string body) {
    size_t first = body.find_first_not_of(" \t\r\n");
    if (first == std::string::npos || body[first] != '"') {
        return body;
    }
    auto parsed = nlohmann::json::parse(body, nullptr, false);
    return parsed.is_string() ? parsed.get<std::string>() : body;
}

// For messages and logs, which must get through even if they are no UTF-8.
inline std::string DumpLeniently(const nlohmann::json &value) {
    return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace Function
