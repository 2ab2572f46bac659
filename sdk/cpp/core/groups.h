// Instances that are made together. A group is a resource group with a bundle for each member; the members are created
// when all bundles are reserved. All methods need the session's lock.
#pragma once

#include "core/calls.h"

namespace yr::core {

// See yr_group_start.
struct GroupOptions {
    GroupOptions() = default;
    GroupOptions(const yr_setting *settings, size_t count);

    int64_t timeout_ms = -1, min = 0, max = 0, step = 2;
    std::string strategy;
    bool same_lifecycle = true;
};

class Groups : public Part {
public:
    explicit Groups(Session &session);

    Instance &Add(InstanceSpec spec);
    void Start(const std::string &name, const GroupOptions &options);
    std::vector<Id> Wait(Lock &lock, const std::string &name, Time deadline);
    void Terminate(Lock &lock, const std::string &name);

    void Resume(Writer &out) override;

private:
    struct Group {
        std::vector<InstanceSpec> specs;  // of each member; a range has one
        std::vector<Instance *> members;
        GroupOptions options;
        Time deadline;
        size_t size = 0;             // of the resource group
        std::string reservation;     // the resource group's name, while the node has the group
        std::string create_request;  // the GroupAsk that creates or recreates the group
        uint64_t corr = 0;           // of that request, until its response arrives
        size_t alive = 0;
        std::optional<Error> failure;

        bool CanShrink() const { return options.max && static_cast<int64_t>(size) > options.min; }
    };

    void RequestBundles(Group &group);
    void OnResponse(const Frame &frame);
    void Populate(const std::shared_ptr<Group> &group);
    void Dissolve(Group &group, const Error &why);
    void CancelRequest(Group &group);
    void ReleaseBundles(Group &group);

    Session &session_;
    Calls &calls_;
    std::map<std::string, Group> forming_;
    std::map<std::string, std::shared_ptr<Group>> started_;
};

}  // namespace yr::core
