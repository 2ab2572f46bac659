// The outcome of a call of the data system.
#pragma once

#include <cstdint>
#include <iostream>
#include <string>

namespace datasystem {

enum StatusCode : uint32_t {
    K_OK = 0,
    K_DUPLICATED = 1,
    K_INVALID = 2,
    K_NOT_FOUND = 3,
    K_KVSTORE_ERROR = 4,
    K_RUNTIME_ERROR = 5,
    K_OUT_OF_MEMORY = 6,
    K_IO_ERROR = 7,
    K_NOT_READY = 8,
    K_NOT_AUTHORIZED = 9,
    K_UNKNOWN_ERROR = 10,
    K_INTERRUPTED = 11,
    K_OUT_OF_RANGE = 12,
    K_NO_SPACE = 13,
    K_NOT_LEADER_MASTER = 14,
    K_RECOVERY_ERROR = 15,
    K_RECOVERY_IN_PROGRESS = 16,
    K_FILE_NAME_TOO_LONG = 17,
    K_FILE_LIMIT_REACHED = 18,
    K_TRY_AGAIN = 19,
    K_DATA_INCONSISTENCY = 20,
    K_SHUTTING_DOWN = 21,
    K_WORKER_ABNORMAL = 22,
    K_CLIENT_WORKER_DISCONNECT = 23,
    K_WORKER_TIMEOUT = 24,
    K_MASTER_TIMEOUT = 25,
    K_NOT_FOUND_IN_L2CACHE = 26,
    K_REPLICA_NOT_READY = 27,
    K_CLIENT_WORKER_VERSION_MISMATCH = 28,
    K_SERVER_FD_CLOSED = 29,
    K_RETRY_IF_LEAVING = 30,
    K_SCALE_DOWN = 31,
    K_SCALING = 32,
    K_CLIENT_DEADLOCK = 33,
    K_LRU_HARD_LIMIT = 34,
    K_LRU_SOFT_LIMIT = 35,
    K_NOT_SUPPORTED = 36,
    K_NO_AVAILABLE_WORKER = 37,
    K_NOT_OWNER = 38,
    K_RPC_CANCELLED = 1000,
    K_RPC_DEADLINE_EXCEEDED = 1001,
    K_RPC_UNAVAILABLE = 1002,
    K_RPC_STREAM_END = 1003,
    K_URMA_ERROR = 1004,
    K_RDMA_ERROR = 1005,
    K_URMA_NEED_CONNECT = 1006,
    K_RDMA_NEED_CONNECT = 1007,
    K_URMA_TRY_AGAIN = 1008,
    K_URMA_CONNECT_FAILED = 1009,
    K_URMA_WAIT_TIMEOUT = 1010,
    K_RPC_PEER_DEAD = 1011,
    K_RPC_NETWORK_BLIP = 1012,
    K_OC_ALREADY_SEALED = 2000,
    K_OC_OBJECT_NOT_IN_USED = 2001,
    K_OC_REMOTE_GET_NOT_ENOUGH = 2002,
    K_WRITE_BACK_QUEUE_FULL = 2003,
    K_OC_KEY_ALREADY_EXIST = 2004,
    K_WORKER_PULL_OBJECT_NOT_FOUND = 2005,
    K_BUFFER_DEPRECATED = 2006,
    K_URMA_WORKER_UNAVAILABLE = 2007,
    K_URMA_DATA_WORKER_UNAVAILABLE = 2008,
    K_URMA_READ_SOURCE_DENIED = 2009,
    K_KEY_LOST = 2900,   ///< a replicated key may be lost with its nodes
    K_LOCK_LOST = 2901,  ///< a lock was lost before its release
    K_SC_STREAM_NOT_FOUND = 3000,
    K_SC_PRODUCER_NOT_FOUND = 3001,
    K_SC_CONSUMER_NOT_FOUND = 3002,
    K_SC_END_OF_PAGE = 3003,
    K_SC_STREAM_IN_RESET_STATE = 3004,
    K_SC_WORKER_WAS_LOST = 3005,
    K_SC_STREAM_IN_USE = 3006,
    K_SC_STREAM_DELETE_IN_PROGRESS = 3007,
    K_SC_STREAM_RESOURCE_ERROR = 3008,
    K_SC_ALREADY_CLOSED = 3009,
    K_SC_STREAM_NOTIFICATION_PENDING = 3010,
    K_ACL_ERROR = 5000,
    K_HCCL_ERROR = 5001,
    K_FUTURE_TIMEOUT = 5002,
    K_CUDA_ERROR = 5003,
    K_NCCL_ERROR = 5004,
};

class Status {
public:
    Status() = default;
    /// An error's text ends with the trace id of this thread, if it has one.
    Status(StatusCode code, std::string msg);
    Status(StatusCode code, int line, const std::string &file, const std::string &extra = "");

    static Status OK() { return {}; }
    /// "Key not found" for K_NOT_FOUND.
    static std::string StatusCodeName(StatusCode code);

    bool IsOk() const { return code_ == K_OK; }
    bool IsError() const { return code_ != K_OK; }
    explicit operator bool() const { return IsOk(); }
    StatusCode GetCode() const { return code_; }
    std::string GetMsg() const { return msg_; }
    void AppendMsg(const std::string &more);
    /// "code: [<name>], msg: [<text>]"
    std::string ToString() const;

    /// Attaches a text for programs, which ToString leaves out.
    Status &WithExtra(std::string extra);
    bool HasExtra() const { return !extra_.empty(); }
    const std::string &GetExtra() const { return extra_; }

    /// Only the codes are compared.
    bool operator==(const Status &other) const { return code_ == other.code_; }
    bool operator!=(const Status &other) const { return code_ != other.code_; }

private:
    StatusCode code_ = K_OK;
    std::string msg_;
    std::string extra_;
};

std::ostream &operator<<(std::ostream &out, const Status &status);

/// K_NOT_FOUND for "K_NOT_FOUND" or "Key not found"; K_UNKNOWN_ERROR for an unknown name.
StatusCode GetStatusCodeByName(const std::string &name);

}  // namespace datasystem
