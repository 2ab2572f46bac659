// A program's own way to find the coordinators of a cluster.
#pragma once

#include <string>
#include <vector>

#include "datasystem/utils/status.h"

namespace datasystem {

class ICoordinatorDiscovery {
public:
    virtual ~ICoordinatorDiscovery() = default;

    /// Gives their addresses as host:port.
    virtual Status GetCoordinators(std::vector<std::string> &addresses) = 0;
};

}  // namespace datasystem
