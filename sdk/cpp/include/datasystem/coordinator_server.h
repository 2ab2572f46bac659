// A coordinator that a program runs itself, as data_worker.h runs a worker.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "datasystem/utils/coordinator_discovery.h"

namespace datasystem {

struct CoordinatorOptions {
    std::string configFilePath{};
    std::shared_ptr<ICoordinatorDiscovery> coordinatorDiscovery{};  ///< names the members, if there are several
    int expectedMemberCount = 1;
    std::function<Status()> onStart{};
    std::function<Status()> onStop{};
};

class CoordinatorServer {
public:
    static CoordinatorServer *GetInstance();

    /// Runs until Stop. Without options the settings are those of ./coordinator_config.json.
    Status InitAndRun();
    Status InitAndRun(const CoordinatorOptions &options);
    Status Stop();

private:
    CoordinatorServer() = default;
};

}  // namespace datasystem
