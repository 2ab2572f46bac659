#include "core/results.h"

#include <algorithm>

namespace yr::core {

void RecentResults::Forget(const Place &place) {
    placed_.erase(place);
    const auto entry = siblings_.extract(place);
    if (!entry) return;
    placed_.erase(entry.mapped()[0]);
    for (const Place &sibling : entry.mapped()) siblings_.erase(sibling);
}

void RecentResults::Keep(Bytes frame, const Value *values, size_t count) {
    constexpr size_t kEnough = 4096, kEnoughBytes = 1 << 20;
    std::vector<Place> places;
    for (size_t i = 0; i < count; i++) {
        if (values[i].kind == Value::kPlace) places.push_back(values[i].place);
    }
    if (!places.empty()) {
        placed_[places[0]] = frame;
        if (places.size() == 1) return;
        for (const Place &place : places) siblings_[place] = places;
        return;
    }
    newer_.Append(frame);
    if ((++count_ < kEnough && newer_.size() < kEnoughBytes) || resuming_) return;
    std::swap(older_, newer_);
    newer_.Clear();
    count_ = 0;
}

void RecentResults::AddFinished(const Id &call) {
    constexpr size_t kMaxAhead = 1024;  // unanswered tasks that the daemon lets a worker have
    if (finished_.size() == kMaxAhead) finished_.pop_front();
    finished_.push_back(call);
}

void RecentResults::WriteTo(Writer &out) {
    resuming_ = false;
    std::multimap<uint64_t, Frame> frames;  // the items of a call in their order, and before its end
    auto add = [&](Bytes bytes) {
        for (Frame frame; NextFrame(bytes, frame);) {
            frames.emplace(frame.flags & kFlagItem ? Reader(frame.body.substr(sizeof(Id) + 4)).U64() : UINT64_MAX,
                           frame);
        }
    };
    add(older_.bytes());
    add(newer_.bytes());
    for (const auto &placed : placed_) add(placed.second);
    for (const auto &[index, frame] : frames) out.Begin(kResult, frame.flags, frame.corr).Append(frame.body).End();
}

}  // namespace yr::core
