// Membership of collective groups. collective_group.cpp has the algorithms, collective_mesh.cpp the connections.
#include "yr/collective/collective.h"

#include <algorithm>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <set>

#include "collective_group.h"
#include "collective_mesh.h"
#include "yr/api/check_initialized.h"
#include "yr/api/kv_manager.h"

namespace YR::Collective {
namespace {

std::string RecordKey(const std::string &name) { return "collective-group-" + name; }

std::string Variable(const char *name, const char *otherwise) {
    const char *value = std::getenv(name);
    return value && *value ? value : otherwise;
}

bool IsName(const std::string &name) {
    return !name.empty() &&
           name.find_first_not_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_!#%^*()+=:;-") ==
               std::string::npos;
}

void CheckName(const std::string &name) {
    CheckInitialized();
    Require(IsName(name), "groupName is invalid. It should match the regex: ^[a-zA-Z0-9_!#%^*()+=:;-]+$");
}

void Check(const CollectiveGroupSpec &spec) {
    CheckName(spec.groupName);
    Require(spec.worldSize > 0 && spec.timeout > 0, "worldSize and timeout of a collective group must be above 0");
    Require(spec.backend == GLOO, "invalid backend type: " + std::to_string(spec.backend));
    auto transport = Variable("GLOO_BACKEND_TYPE", "TCP");
    Require(transport == "TCP" || transport == "IBVERBS", "invalid backend type: " + transport);
}

std::shared_ptr<CollectiveGroup> JoinCreated(const std::string &name) {
    std::string text;
    try {
        text = KVManager::Get(RecordKey(name));
    } catch (const Exception &e) {
        if (e.Code() != ERR_GET_OPERATION_FAILED) {
            throw;
        }
    }
    auto record = nlohmann::json::parse(text, nullptr, false);
    Require(record.contains("instances"), "please create group " + name + " first");
    std::vector<std::string> instances = record["instances"];
    auto self = Variable("INSTANCE_ID", "(none)");
    auto found = std::find(instances.begin(), instances.end(), self);
    Require(found != instances.end(), "invalid instance id " + self + ": it is no member of collective group " + name);
    CollectiveGroupSpec spec{record["worldSize"], name, record["backend"], record["timeout"]};
    Check(spec);
    return Join(spec, record["ranks"][found - instances.begin()], record["prefix"]);
}

std::shared_ptr<CollectiveGroup> Find(const std::string &name) {
    return CollectiveGroupMgr::GetInstance().CheckAndCreateGroup(name);
}

}  // namespace

// Has a lock of its own, since joining waits for other processes and must not hold up other groups.
struct CollectiveGroupMgr::Membership {
    std::mutex joining;
    std::shared_ptr<CollectiveGroup> group;
};

CollectiveGroupMgr &CollectiveGroupMgr::GetInstance() {
    static auto &instance = *new CollectiveGroupMgr;  // outlives static destructors that use it
    return instance;
}

std::shared_ptr<CollectiveGroupMgr::Membership> CollectiveGroupMgr::Of(const std::string &groupName) {
    std::lock_guard lock(mutex_);
    auto &membership = memberships_[groupName];
    if (!membership) {
        membership = std::make_shared<Membership>();
    }
    return membership;
}

std::shared_ptr<CollectiveGroup> CollectiveGroupMgr::CheckAndCreateGroup(const std::string &groupName) {
    CheckName(groupName);
    auto membership = Of(groupName);
    std::lock_guard lock(membership->joining);
    if (!membership->group) {
        membership->group = JoinCreated(groupName);
    }
    return membership->group;
}

void CollectiveGroupMgr::InitCollectiveGroup(const CollectiveGroupSpec &groupSpec, int rank,
                                             const std::string &prefix) {
    Check(groupSpec);
    auto membership = Of(groupSpec.groupName);
    std::lock_guard lock(membership->joining);
    Require(!membership->group, "collective group already existed: " + groupSpec.groupName);
    membership->group = Join(groupSpec, rank, prefix);
}

void CollectiveGroupMgr::DestroyCollectiveGroup(const std::string &groupName) {
    std::lock_guard lock(mutex_);
    memberships_.erase(groupName);
}

void InitCollectiveGroup(const CollectiveGroupSpec &groupSpec, int rank, const std::string &prefix) {
    CollectiveGroupMgr::GetInstance().InitCollectiveGroup(groupSpec, rank, prefix);
}

void CreateCollectiveGroup(const CollectiveGroupSpec &groupSpec, const std::vector<std::string> &instanceIDs,
                           const std::vector<int> &ranks) {
    Check(groupSpec);
    size_t size = groupSpec.worldSize;
    Require(instanceIDs.size() == size && ranks.size() == size,
            "failed to create collective group, unequal actor, rank or world size, please check");
    std::set<int> distinct(ranks.begin(), ranks.end());
    Require(distinct.size() == size && *distinct.begin() == 0 && *distinct.rbegin() == groupSpec.worldSize - 1,
            "failed to create collective group: it needs each rank from 0 to worldSize - 1 once");
    nlohmann::json record = {{"instances", instanceIDs},
                             {"worldSize", size},
                             {"ranks", ranks},
                             {"backend", groupSpec.backend},
                             {"timeout", groupSpec.timeout},
                             {"prefix", std::to_string(Random())}};
    try {
        KVManager::Set(RecordKey(groupSpec.groupName), record.dump(), ExistenceOpt::NX);
    } catch (const Exception &e) {
        Require(e.Code() != ERR_KEY_ALREADY_EXIST,
                "collective group " + groupSpec.groupName + " already existed, please destroy it first");
        throw;
    }
}

void DestroyCollectiveGroup(const std::string &groupName) {
    CheckInitialized();
    CollectiveGroupMgr::GetInstance().DestroyCollectiveGroup(groupName);
    if (IsName(groupName)) {
        KVManager::Del(RecordKey(groupName));
    }
}

void AllReduce(const void *sendbuf, void *recvbuf, int count, DataType dtype, const ReduceOp &op,
               const std::string &groupName) {
    Find(groupName)->AllReduce(sendbuf, recvbuf, count, dtype, op);
}

void Reduce(const void *sendbuf, void *recvbuf, int count, DataType dtype, const ReduceOp &op, int dstRank,
            const std::string &groupName) {
    Find(groupName)->Reduce(sendbuf, recvbuf, count, dtype, op, dstRank);
}

void AllGather(const void *sendbuf, void *recvbuf, int count, DataType dtype, const std::string &groupName) {
    Find(groupName)->AllGather(sendbuf, recvbuf, count, dtype);
}

void Barrier(const std::string &groupName) { Find(groupName)->Barrier(); }

void Scatter(const std::vector<void *> sendbuf, void *recvbuf, int count, DataType dtype, int srcRank,
             const std::string &groupName) {
    Find(groupName)->Scatter(sendbuf, recvbuf, count, dtype, srcRank);
}

void Broadcast(const void *sendbuf, void *recvbuf, int count, DataType dtype, int srcRank,
               const std::string &groupName) {
    Find(groupName)->Broadcast(sendbuf, recvbuf, count, dtype, srcRank);
}

void Recv(void *recvbuf, int count, DataType dtype, int srcRank, int tag, const std::string &groupName) {
    Find(groupName)->Recv(recvbuf, count, dtype, srcRank, tag);
}

void Send(const void *sendbuf, int count, DataType dtype, int dstRank, int tag, const std::string &groupName) {
    Find(groupName)->Send(sendbuf, count, dtype, dstRank, tag);
}

int GetWorldSize(const std::string &groupName) { return Find(groupName)->GetWorldSize(); }

int GetRank(const std::string &groupName) { return Find(groupName)->GetRank(); }

}  // namespace YR::Collective
