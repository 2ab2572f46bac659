// Strings and the environment.
#pragma once

#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

namespace YR::internal {

inline bool Contains(std::string_view text, std::string_view part) { return text.find(part) != text.npos; }
inline bool StartsWith(std::string_view text, std::string_view part) { return text.substr(0, part.size()) == part; }
inline bool EndsWith(std::string_view text, std::string_view part) {
    return text.size() >= part.size() && text.substr(text.size() - part.size()) == part;
}

/// An empty text has no parts.
inline std::vector<std::string> Split(const std::string &text, char separator) {
    std::vector<std::string> parts;
    for (size_t begin = 0, end = 0; !text.empty() && end != text.npos; begin = end + 1) {
        end = text.find(separator, begin);
        parts.push_back(text.substr(begin, end - begin));
    }
    return parts;
}

inline std::string Join(const std::vector<std::string> &parts, const char *separator) {
    std::string text;
    for (size_t i = 0; i < parts.size(); ++i) text.append(i == 0 ? "" : separator).append(parts[i]);
    return text;
}

inline std::string Trim(const std::string &text) {
    const size_t begin = text.find_first_not_of(" \t\r");
    return begin == text.npos ? "" : text.substr(begin, text.find_last_not_of(" \t\r") + 1 - begin);
}

/// Empty if it is not set.
inline std::string Variable(const char *name) {
    const char *value = std::getenv(name);
    return value ? value : "";
}

}  // namespace YR::internal
