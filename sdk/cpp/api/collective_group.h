// The collective operations, as messages between ranks.
#pragma once

#include "yr/collective/collective.h"

namespace YR::Collective {

// Returns when every rank is connected to every other.
std::shared_ptr<CollectiveGroup> Join(const CollectiveGroupSpec &spec, int rank, const std::string &prefix);

}  // namespace YR::Collective
