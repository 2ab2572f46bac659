// A worker's runtime environment: "env_vars", "working_dir", "shared_dir", and for Python "pip", "conda" or "venv".
#pragma once

#include <map>
#include <string>

#include "json.hpp"
#include "yr/api/exception.h"

namespace YR {

/// Fields with JSON values. All errors are 1001; what the fields mean is checked by Invoke.
class RuntimeEnv {
public:
    // Json is a parameter so that only programs which use these two pay for compiling it.
    template <typename T, typename Json = nlohmann::json>
    void Set(const std::string &name, const T &value) {
        try {
            std::string text = Json(value).dump();
            fields_[name] = std::move(text);
        } catch (const std::exception &e) {
            throw Exception::InvalidParamException("Failed to set the field " + name + ": " + e.what());
        }
    }

    template <typename T, typename Json = nlohmann::json>
    T Get(const std::string &name) const {
        const std::string text = GetJsonStr(name);
        try {
            return Json::parse(text).template get<T>();
        } catch (const std::exception &e) {
            throw Exception::InvalidParamException("Failed to get the field " + name + ": " + e.what());
        }
    }

    void SetJsonStr(const std::string &name, const std::string &json);
    std::string GetJsonStr(const std::string &name) const;
    bool Contains(const std::string &name) const { return fields_.count(name) != 0; }
    /// Returns whether there was such a field.
    bool Remove(const std::string &name) { return fields_.erase(name) != 0; }
    bool Empty() const { return fields_.empty(); }

private:
    std::map<std::string, std::string> fields_;
};

}  // namespace YR
