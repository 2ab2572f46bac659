// A worker's last results, to be said again to a daemon that died before it had passed them on.
#pragma once

#include <map>

#include "core/wire.h"

namespace yr::core {

class KeptResults {
public:
    // Keeps a RESULT with these values.
    void Keep(Bytes frame, const Value *values, size_t count);
    // Something else may lie at this place from now on.
    void Forget(const Place &place) { placed_.erase(place); }
    void WriteTo(Writer &out) const;

private:
    Writer older_, newer_;  // when the newer are enough, the older go
    size_t count_ = 0;      // of the newer
    std::map<Place, std::string> placed_;
};

}  // namespace yr::core
