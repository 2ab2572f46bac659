#include "yr/api/group.h"

#include "api/cluster.h"
#include "api/config.h"
#include "api/errors.h"
#include "api/text.h"

namespace YR {

void Group::Invoke() {
    const auto runtime = internal::GetRuntime();
    if (options_.timeout < NO_TIMEOUT) {
        throw Exception(YR_INVALID, "invalid timeout of group " + name_ + ": " + std::to_string(options_.timeout) +
                                        ", please set the timeout >= -1.");
    }
    internal::SettingList settings;
    settings.Number("timeout_ms", internal::ToMilliseconds(options_.timeout));
    settings.Add("strategy", options_.strategy);
    settings.Switch("same_lifecycle", options_.sameLifecycle);
    const auto view = settings.View();
    internal::Require(yr_group_start(runtime->session(), name_.c_str(), view.data(), view.size()));
    members_ = runtime->TakeRecorded(name_);
}

void Group::Wait() {
    const auto runtime = internal::GetRuntime();
    const yr_code code =
        yr_group_wait(runtime->session(), name_.c_str(), internal::ToMilliseconds(options_.timeout), nullptr, nullptr);
    const bool noCapacity = code == YR_TIMEOUT || code == internal::kGroupFailed || code == ERR_RESOURCE_NOT_ENOUGH;
    // A timeout of 0 always expires, even if the group already runs when Wait is called.
    const bool late = code == YR_OK ? options_.timeout == 0 : noCapacity && options_.timeout != NO_TIMEOUT;
    if (!late) return internal::Require(code);
    throw Exception(ERR_USER_FUNCTION_EXCEPTION, CORE_,
                    "group create timeout, unready obj ids is [" + internal::Join(members_, ", ") + "] " +
                        (code == YR_OK ? "" : yr_error()));
}

void Group::Terminate() {
    if (internal::ProcessIsEnding()) return;
    const auto runtime = internal::GetRuntime();
    internal::Require(yr_group_end(runtime->session(), name_.c_str()));
    runtime->TakeRecorded(name_);
}

}  // namespace YR
