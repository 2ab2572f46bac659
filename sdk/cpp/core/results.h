// A worker's recent results, which are resent if the daemon dies before it has forwarded them.
#pragma once

#include <deque>
#include <map>

#include "core/wire.h"

namespace yr::core {

class RecentResults {
public:
    // Keeps a RESULT with these values.
    void Keep(Bytes frame, const Value *values, size_t count);
    // Drops the result that has a value at this place, because the memory may be reused.
    void Forget(const Place &place);
    // Nothing is dropped until WriteTo, because the daemon awaits the results of the tasks that run now.
    void BeginResume() { resuming_ = true; }
    void WriteTo(Writer &out);
    // Remembers a call for longer than its result, so that a restarted daemon does not run it again.
    void AddFinished(const Id &call);
    const std::deque<Id> &finished() const { return finished_; }

private:
    std::deque<Id> finished_;
    bool resuming_ = false;
    Writer older_, newer_;                          // older_ is dropped when newer_ is full
    size_t count_ = 0;                              // frames in newer_
    std::map<Place, std::string> placed_;           // by the first place
    std::map<Place, std::vector<Place>> siblings_;  // all places of a result with several, by each of them
};

}  // namespace yr::core
