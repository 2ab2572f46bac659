// The options of calls and instances. These are aggregates: the order of their fields is part of the interface.
#pragma once

#include <list>
#include <string>
#include <unordered_map>
#include <vector>

#include "yr/api/affinity.h"
#include "yr/api/constant.h"
#include "yr/api/exception.h"
#include "yr/api/runtime_env.h"

namespace YR {

/// Accepted, and without effect: workers are not bound to NUMA nodes.
struct BindOptions {
    std::string resource = "NONE";
    std::string strategy = "NONE";
};

struct GroupOptions {
    int timeout = NO_TIMEOUT;       // seconds until all members must run
    bool sameLifecycle = true;      // all end when one does
    std::string strategy = "None";  // or PACK, SPREAD, STRICT_PACK, STRICT_SPREAD
    BindOptions bind{};
};

struct RangeOptions {
    int timeout = NO_TIMEOUT;  // seconds to wait for capacity
};

/// Asks for `max` instances, or `step` fewer each time until they fit, but at least `min`.
struct InstanceRange {
    int min = DEFAULT_INSTANCE_RANGE_NUM;
    int max = DEFAULT_INSTANCE_RANGE_NUM;  // up to 256
    int step = DEFAULT_INSTANCE_RANGE_STEP;
    bool sameLifecycle = true;
    RangeOptions rangeOpts{};
};

struct DebugConfig {
    bool enable = false;  // a Python worker begins its calls in the debugger
};

struct InvokeOptions {
    int cpu = 500;        // millicores
    int memory = 500;     // MiB
    int cpuLimit = 0;     // the most that the worker gets: 0, or at least cpu
    int memoryLimit = 0;  // likewise
    std::unordered_map<std::string, float> customResources{};
    bool bypassDatasystem = false;                                    // limits arguments and result to 100 MiB each
    std::unordered_map<std::string, std::string> customExtensions{};  // "Concurrency", "lifecycle" and others
    std::unordered_map<std::string, std::string> podLabels{};         // only checked
    std::vector<std::string> labels{};                                // "key" or "key:value", for others' affinities
    std::unordered_map<std::string, std::string> affinity{};          // older form: label of instances -> type
    std::list<Affinity> scheduleAffinities{};
    bool requiredPriority = false;          // the first required rule that a node meets counts
    bool preferredPriority = true;          // the first preferred rule that a node meets counts
    bool preferredAntiOtherLabels = false;  // fail if no node meets a preferred rule
    size_t retryTimes = 0;                  // further attempts of a stateless call, up to 10
    int maxRetryTime = -1;                  // no effect: a call that never began is always placed again
    bool (*retryChecker)(const Exception &e) noexcept = nullptr;  // decides on each of those attempts
    size_t priority = 0;                                          // of a stateless call; higher is scheduled first
    bool alwaysLocalMode = false;                                 // run on a thread of this process
    std::string groupName{};                                      // the instance is made by Group::Invoke
    bool needOrder = false;                                       // implied by a concurrency of 1, an error with more
    InstanceRange instanceRange{};
    int recoverRetryTimes = 0;  // restarts of an instance whose process dies
    std::unordered_map<std::string, std::string> envVars{};
    DebugConfig debug{};
    std::string traceId{};
    int timeout = NO_TIMEOUT;  // seconds that a call or a constructor may take
    bool preemptedAllowed = false;
    int instancePriority = 0;
    int64_t scheduleTimeoutMs = 30000;  // to wait for capacity; -1: no limit
    RuntimeEnv runtimeEnv{};

    /// Throws 1001 for fields that contradict each other. Options() calls it.
    void CheckOptionsValid();

    InvokeOptions &AddAffinity(std::list<Affinity> affinities);
    InvokeOptions &AddAffinity(Affinity rule);
};

}  // namespace YR
