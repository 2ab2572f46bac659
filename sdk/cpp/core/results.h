// A worker's recent results, which are resent if the daemon dies before it has forwarded them.
#pragma once

#include <map>

#include "core/wire.h"

namespace yr::core {

class RecentResults {
public:
    // Keeps a RESULT with these values.
    void Keep(Bytes frame, const Value *values, size_t count);
    // Drops the result at this place, because the memory may be reused.
    void Forget(const Place &place) { placed_.erase(place); }
    void WriteTo(Writer &out) const;

private:
    Writer older_, newer_;  // older_ is dropped when newer_ is full
    size_t count_ = 0;      // frames in newer_
    std::map<Place, std::string> placed_;
};

}  // namespace yr::core
