// A worker of the data system that a program runs itself: a child process that ends with it.
// The child is the binary that YR_BINARY names, else `yr` of the PATH.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "datasystem/utils/coordinator_discovery.h"
#include "datasystem/utils/embedded_config.h"

namespace datasystem {

struct DataWorkerOptions {
    std::string configFilePath{};                                   ///< as `dscli generate_config` writes it
    std::shared_ptr<ICoordinatorDiscovery> coordinatorDiscovery{};  ///< instead of the file's coordinator_address
    std::function<Status()> onStart{};                              ///< runs once it serves; an error stops it
    std::function<Status()> onStop{};                               ///< runs when it has ended
};

class DataWorker {
public:
    static DataWorker *GetInstance();

    /// Runs a worker with the flags of datasystem_worker until Stop.
    Status InitAndRun(int argc, char **argv);
    Status InitAndRun(const DataWorkerOptions &options);
    /// Returns once the worker serves.
    Status InitEmbeddedWorker(const EmbeddedConfig &config);
    Status Stop();
    Status StopEmbeddedWorker();
    /// Writes a flat JSON object of strings to the worker's monitor_config_file, which it reads again.
    Status UpdateConfig(const std::string &configJson);

private:
    DataWorker() = default;
};

}  // namespace datasystem
