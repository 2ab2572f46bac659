// The numbers by which the node knows a session's functions and instances. A program never gives a yr_target back, so
// numbers are taken from the targets that can do without, and a later call gets a new one.
#include <algorithm>
#include <cstring>
#include <set>

#include "core/calls.h"
#include "core/fields.h"

namespace yr::core {
namespace {

constexpr size_t kFewestNumbers = 1024;  // a session with fewer frees none
constexpr size_t kTargetInCall = kHeaderSize + sizeof(Id);

uint32_t TargetIn(Bytes call) { return Reader(call.substr(kTargetInCall)).U32(); }

}  // namespace

// hot: once per call.
void Calls::SetNumber(Blob &call) {
    const uint32_t number = NumberOf(TargetIn(call.bytes()));
    std::memcpy(call.data() + kTargetInCall, &number, sizeof number);
}

uint32_t Calls::NumberOf(yr_target target) {
    if (targets_[target].number == 0) {
        TakeNumber(target);
        WriteTarget(session_.out(), targets_[target]);
    }
    return targets_[target].number;
}

uint32_t Calls::TakeNumber(yr_target target) {
    if (numbered_.size() >= std::max(free_at_, kFewestNumbers)) FreeNumbers();
    numbered_.push_back(target);
    uint32_t number = numbered_.size();
    if (!free_numbers_.empty()) {
        number = free_numbers_.back();
        free_numbers_.pop_back();
    }
    return targets_[target].number = number;
}

// A live instance keeps its number, because its events must go on after a restart of the daemon.
void Calls::FreeNumbers() {
    std::set<uint32_t> called;  // unfinished calls are resent with their numbers
    for (Bytes call : objects_.Unfinished()) called.insert(TargetIn(call));
    for (yr_target index : std::exchange(numbered_, {})) {
        Target &target = targets_[index];
        Instance *instance = target.instance;
        const bool has_ended = instance && instance->state == Instance::kEnded;
        const bool is_alias = instance && Of(instance->real) != Of(instance->id);
        if (called.count(target.number) || (instance && !has_ended && !is_alias)) {
            numbered_.push_back(index);
            continue;
        }
        if (has_ended) instance->refuses = true;
        free_numbers_.push_back(std::exchange(target.number, 0));
    }
    free_at_ = 2 * numbered_.size();
}

void Calls::WriteTarget(Writer &out, const Target &target) {
    ProtoWriter message;
    if (target.function) {
        message.Int(pb::Function::kNumber, target.number);
        out.Begin(kDefine).Append(message.bytes()).Append(*target.function).End();
    } else if (target.instance->create.empty()) {
        message.Int(pb::Bind::kNumber, target.number).Text(pb::Bind::kInstanceId, Of(target.instance->real));
        out.Begin(kBind).Append(message.bytes()).End();
    } else {
        out.Begin(kCreate).Append(target.instance->create).End();
    }
}

}  // namespace yr::core
