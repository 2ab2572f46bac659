// A session with the cluster, and the state that the C++ API adds to it.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>

#include "api/log.h"
#include "yr/api/runtime.h"
#include "yr/core/calls.h"
#include "yr/core/devices.h"

namespace YR {

/// Finalize closes the runtime. The last reference or call that uses it frees it. Safe for concurrent use.
class Runtime {
public:
    explicit Runtime(const Config &resolved);

    yr_session *session() const { return session_.get(); }
    const Config &config() const { return config_; }
    internal::Log &log() { return log_; }
    /// As yr_info; empty if there is no such fact.
    std::string Info(const char *name) const;

    /// Closes the session, and ends the device objects that this process holds.
    void Close();
    std::shared_ptr<yr_devices> Devices();

    yr_target Define(const internal::FuncMeta &meta, const internal::SharedOptions &options);

    /// Resolves an instance's ID or its "<namespace>-<name>" to the node's ID. Throws 1003.
    yr_id InstanceId(const std::string &text);

    // Instances that wait for their Group::Invoke.
    void Record(const std::string &group, const std::string &instance);
    bool IsRecorded(const std::string &instance);
    std::vector<std::string> TakeRecorded(const std::string &group);

private:
    const std::unique_ptr<yr_session, void (*)(yr_session *)> session_;
    Config config_;
    internal::Log log_;

    std::mutex mutex_;
    // By function name: the options of the last call and their target. A reused FunctionHandler hits this cache.
    std::unordered_map<std::string, std::pair<internal::SharedOptions, yr_target>> functions_;
    std::map<std::string, std::string> recorded_;  // instance -> group
    std::shared_ptr<yr_devices> devices_;
};

namespace internal {

/// A reference that a session counts.
struct ClusterReference : Reference {
    ClusterReference(std::shared_ptr<Runtime> counter, std::string text);
    ~ClusterReference();

    const std::shared_ptr<Runtime> runtime;  // null if the text is no id
};

/// Takes over a reference that the C interface has handed out.
Ref Adopt(std::shared_ptr<Runtime> runtime, const yr_id &id);

std::optional<yr_id> ParseId(const std::string &text);
inline std::string FormatId(const yr_id &id) { return {id.text, YR_ID_SIZE}; }

/// Both throw 1001 for a reference that is empty or local.
yr_id IdOf(const Ref &ref);
std::vector<yr_id> IdsOf(const std::vector<Ref> &refs);

inline int64_t ToMilliseconds(int seconds) { return seconds < 0 ? YR_FOREVER : int64_t{seconds} * S_TO_MS; }

/// Whether process exit has finalized the library. Static destructors then have nothing to clean up.
bool ProcessIsEnding();

}  // namespace internal
}  // namespace YR
