// Collective operations among instances, as in MPI. Every rank of a group calls the same ones in the same order.
//
// Errors: 1001 for a bad argument and when ranks disagree, 3002 when a rank has gone, 4005 after the group's timeout.
// An operation that fails midway breaks the group for all ranks; destroy it and make it again.
#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>
#include <vector>

#include "yr/collective/reduce_op.h"

namespace YR {
namespace Collective {

/// GLOO stands for TCP connections between all ranks.
enum Backend : uint8_t { GLOO = 0, INVALID };

const int DEFAULT_COLLECTIVE_TIMEOUT = 60 * 1000;
const std::string DEFAULT_GROUP_NAME = "default";

struct CollectiveGroupSpec {
    int worldSize;
    std::string groupName = "default";  ///< letters, digits and _!#%^*()+=:;-
    Backend backend = Backend::GLOO;
    int timeout = DEFAULT_COLLECTIVE_TIMEOUT;  ///< milliseconds for one operation; joining has at least 30 s
};

/// Makes this process a member, and returns when all ranks are. `prefix` keeps groups with one name apart.
void InitCollectiveGroup(const CollectiveGroupSpec &groupSpec, int rank, const std::string &prefix = "");

/// Names the members from outside. Each joins with its first operation.
void CreateCollectiveGroup(const CollectiveGroupSpec &groupSpec, const std::vector<std::string> &instanceIDs,
                           const std::vector<int> &ranks);

/// Frees the name, and ends the membership of this process. An unknown name is ignored.
void DestroyCollectiveGroup(const std::string &groupName);

/// Combines the elements of all ranks; each gets the same result. The two buffers may be the same.
void AllReduce(const void *sendbuf, void *recvbuf, int count, DataType dtype, const ReduceOp &op,
               const std::string &groupName = DEFAULT_GROUP_NAME);

/// The same for dstRank alone; recvbuf of the others is not used.
void Reduce(const void *sendbuf, void *recvbuf, int count, DataType dtype, const ReduceOp &op, int dstRank,
            const std::string &groupName = DEFAULT_GROUP_NAME);

/// Each rank gets count * worldSize elements, in the order of ranks.
void AllGather(const void *sendbuf, void *recvbuf, int count, DataType dtype,
               const std::string &groupName = DEFAULT_GROUP_NAME);

/// Returns when every rank has called it.
void Barrier(const std::string &groupName = DEFAULT_GROUP_NAME);

/// Rank k gets sendbuf[k] of srcRank; sendbuf of the others is not used.
void Scatter(const std::vector<void *> sendbuf, void *recvbuf, int count, DataType dtype, int srcRank,
             const std::string &groupName = DEFAULT_GROUP_NAME);

/// Each rank gets sendbuf of srcRank. The two buffers may be the same.
void Broadcast(const void *sendbuf, void *recvbuf, int count, DataType dtype, int srcRank,
               const std::string &groupName = DEFAULT_GROUP_NAME);

/// Takes the oldest message with this tag from srcRank, which must have this size.
void Recv(void *recvbuf, int count, DataType dtype, int srcRank, int tag = 0,
          const std::string &groupName = DEFAULT_GROUP_NAME);

/// Returns when sendbuf may be used again; for a large message that is when dstRank receives.
void Send(const void *sendbuf, int count, DataType dtype, int dstRank, int tag = 0,
          const std::string &groupName = DEFAULT_GROUP_NAME);

int GetWorldSize(const std::string &groupName = DEFAULT_GROUP_NAME);
int GetRank(const std::string &groupName = DEFAULT_GROUP_NAME);

/// One membership. Its operations run one at a time.
class CollectiveGroup {
public:
    CollectiveGroup(const CollectiveGroupSpec &groupSpec, int rank, std::string storePrefix)
        : groupName_(groupSpec.groupName),
          rank_(rank),
          backend_(groupSpec.backend),
          worldSize_(groupSpec.worldSize),
          timeout_(groupSpec.timeout),
          storePrefix_(std::move(storePrefix)) {}
    virtual ~CollectiveGroup() = default;

    virtual void AllReduce(const void *sendbuf, void *recvbuf, int count, DataType dtype, const ReduceOp &op) = 0;
    virtual void Reduce(const void *sendbuf, void *recvbuf, int count, DataType dtype, const ReduceOp &op,
                        int dstRank) = 0;
    virtual void AllGather(const void *sendbuf, void *recvbuf, int count, DataType dtype) = 0;
    virtual void Barrier() = 0;
    virtual void Scatter(const std::vector<void *> sendbuf, void *recvbuf, int count, DataType dtype, int srcRank) = 0;
    virtual void Broadcast(const void *sendbuf, void *recvbuf, int count, DataType dtype, int srcRank) = 0;
    virtual void Recv(void *recvbuf, int count, DataType dtype, int srcRank, int tag) = 0;
    virtual void Send(const void *sendbuf, int count, DataType dtype, int dstRank, int tag) = 0;

    int GetRank() const { return rank_; }
    std::string GetGroupName() { return groupName_; }
    Backend GetBackend() { return backend_; }
    int GetWorldSize() const { return worldSize_; }

protected:
    std::string groupName_;
    int rank_;
    Backend backend_;
    int worldSize_;
    int timeout_;
    std::string storePrefix_;
};

/// The memberships of this process.
class CollectiveGroupMgr {
public:
    static CollectiveGroupMgr &GetInstance();

    /// Joins the group if need be, waiting up to 300 s for CreateCollectiveGroup.
    std::shared_ptr<CollectiveGroup> CheckAndCreateGroup(const std::string &groupName);
    void InitCollectiveGroup(const CollectiveGroupSpec &groupSpec, int rank, const std::string &prefix = "");
    void DestroyCollectiveGroup(const std::string &groupName);

private:
    struct Membership;
    std::shared_ptr<Membership> Of(const std::string &groupName);

    std::mutex mutex_;
    std::unordered_map<std::string, std::shared_ptr<Membership>> memberships_;
};

}  // namespace Collective
}  // namespace YR
