// Instances that are made together or not at all.
//
//     YR::Group team(name, YR::GroupOptions{});
//     options.groupName = name;
//     auto member = YR::Instance(Solver::Create).Options(options).Invoke();  // only recorded
//     team.Invoke();
#pragma once

#include <string>
#include <vector>

#include "yr/api/invoke_options.h"

namespace YR {

class Group {
public:
    Group() = default;
    Group(const std::string &name, const GroupOptions &opts) : name_(name), options_(opts) {}

    /// Begins to make the recorded instances. Throws 1001 if there are none, or a group of this name runs.
    void Invoke();
    /// Waits until all of them run. Throws 2002 after GroupOptions::timeout, or the error of a failed member.
    void Wait();
    /// Ends them and frees the name.
    void Terminate();

    std::string GetGroupName() const { return name_; }

private:
    std::string name_;
    GroupOptions options_;
    std::vector<std::string> members_;
};

}  // namespace YR
