// Merges the environment and the command line into a Config, and converts it to session settings.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "yr/api/config.h"
#include "yr/core/types.h"

namespace YR::internal {

/// Set in all workers of a C++ driver's job. It has Config::loadPaths, as a list like $PATH.
constexpr char kLoadPathsVariable[] = "YR_CPP_LOAD_PATHS";

/// A list of yr_setting that owns its texts.
class SettingList {
public:
    void Add(std::string name, std::string value) { pairs_.emplace_back(std::move(name), std::move(value)); }
    /// Leaves out an empty value, so that the default applies.
    void Text(const char *name, const std::string &value);
    void Number(const char *name, int64_t value);
    void Switch(const char *name, bool value);
    void Each(const char *prefix, const std::unordered_map<std::string, std::string> &values);

    /// Valid until the next change.
    std::vector<yr_setting> View() const;

private:
    std::vector<std::pair<std::string, std::string>> pairs_;
};

/// Throws 1001 or 4001 for an invalid value, and warns on standard error about each corrected value.
Config Resolve(Config config, int argc, char **argv);

SettingList SessionSettings(const Config &config);

/// Throws 1001 unless it is empty or has the shape of a URN.
void CheckUrn(const std::string &urn);

}  // namespace YR::internal
