// From InvokeOptions to the options of the C interface. All of these throw 1001 for an invalid option.
#pragma once

#include "api/config.h"
#include "yr/api/runtime.h"

namespace YR::internal {

const InvokeOptions &OrDefault(const SharedOptions &options);
bool IsRange(const InvokeOptions &options);
bool IsOrdered(const InvokeOptions &options);

const char *LanguageName(FunctionLanguage language);
const std::string &UrnOf(const Config &config, const FuncMeta &meta);

SettingList FunctionSettings(const Config &config, const FuncMeta &meta, const InvokeOptions &options);
SettingList InstanceSettings(const Config &config, const FuncMeta &meta, const InvokeOptions &options);
SettingList RangeSettings(const InvokeOptions &options);

/// The JSON that the node reads.
std::string RuntimeEnvJson(const RuntimeEnv &env, FunctionLanguage language);

}  // namespace YR::internal
