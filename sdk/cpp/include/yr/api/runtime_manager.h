// The state that Init has set up, for the other parts of the library. Safe for concurrent use.
#pragma once

#include <memory>

#include "yr/api/check_initialized.h"
#include "yr/api/config.h"

struct yr_session;

namespace YR {

class Runtime;

namespace internal {

class LocalModeRuntime;

/// False before Init.
bool IsLocalMode();

/// The connection to the cluster. Throws 4001 before Init, 4006 in local mode.
std::shared_ptr<Runtime> GetRuntime();

/// The session of GetRuntime(), for the C interface. Finalize closes it; it is freed with its last owner.
std::shared_ptr<yr_session> GetSession();

/// The runtime for calls in this process, in either mode. Throws 4001 before Init.
std::shared_ptr<LocalModeRuntime> GetLocalModeRuntime();

/// Config::threadPoolSize of the job's driver.
int ThreadPoolSize();

/// The same as an object.
class RuntimeManager {
public:
    static RuntimeManager &GetInstance();
    static void Cleanup() { GetInstance().Stop(); }

    /// Init with default settings.
    void Initialize(Config::Mode mode);
    /// Finalize, if there is anything to end.
    void Stop();

    bool IsLocalMode() const { return internal::IsLocalMode(); }
    std::shared_ptr<Runtime> GetRuntime() const { return internal::GetRuntime(); }
    std::shared_ptr<LocalModeRuntime> GetLocalModeRuntime() const { return internal::GetLocalModeRuntime(); }
};

}  // namespace internal
}  // namespace YR
