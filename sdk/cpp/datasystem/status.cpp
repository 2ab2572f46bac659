// Statuses, their names, and the trace id that marks them.
#include "datasystem/utils/status.h"

#include <algorithm>

#include "datasystem/context/context.h"

namespace datasystem {
namespace {

constexpr const char *kUnnamed = "UNKNOWN_TYPE";
constexpr size_t kMaxTraceId = 255;

constexpr struct {
    StatusCode code;
    const char *symbol;
    const char *name;
} kCodes[] = {
    {K_OK, "K_OK", "OK"},
    {K_DUPLICATED, "K_DUPLICATED", "Key duplicated"},
    {K_INVALID, "K_INVALID", "Invalid parameter"},
    {K_NOT_FOUND, "K_NOT_FOUND", "Key not found"},
    {K_KVSTORE_ERROR, "K_KVSTORE_ERROR", "KV store error"},
    {K_RUNTIME_ERROR, "K_RUNTIME_ERROR", "Runtime error"},
    {K_OUT_OF_MEMORY, "K_OUT_OF_MEMORY", "Out of memory"},
    {K_IO_ERROR, "K_IO_ERROR", "IO error"},
    {K_NOT_READY, "K_NOT_READY", "Not ready"},
    {K_NOT_AUTHORIZED, "K_NOT_AUTHORIZED", "Not authorized"},
    {K_UNKNOWN_ERROR, "K_UNKNOWN_ERROR", "Unknown error"},
    {K_INTERRUPTED, "K_INTERRUPTED", "Interrupt detected"},
    {K_OUT_OF_RANGE, "K_OUT_OF_RANGE", "Out of range"},
    {K_NO_SPACE, "K_NO_SPACE", "No space available"},
    {K_NOT_LEADER_MASTER, "K_NOT_LEADER_MASTER", "Not leader master"},
    {K_RECOVERY_ERROR, "K_RECOVERY_ERROR", "Recovery error"},
    {K_RECOVERY_IN_PROGRESS, "K_RECOVERY_IN_PROGRESS", "Recovery in progress"},
    {K_FILE_NAME_TOO_LONG, "K_FILE_NAME_TOO_LONG", "File name is too long"},
    {K_FILE_LIMIT_REACHED, "K_FILE_LIMIT_REACHED", "open file limit"},
    {K_TRY_AGAIN, "K_TRY_AGAIN", "Try again"},
    {K_DATA_INCONSISTENCY, "K_DATA_INCONSISTENCY", "master/worker inconsistent"},
    {K_SHUTTING_DOWN, "K_SHUTTING_DOWN", "Shutting down"},
    {K_WORKER_ABNORMAL, "K_WORKER_ABNORMAL", "The worker status is abnormal"},
    {K_CLIENT_WORKER_DISCONNECT, "K_CLIENT_WORKER_DISCONNECT", "Client and Worker disconnect"},
    {K_WORKER_TIMEOUT, "K_WORKER_TIMEOUT", "The worker timeout"},
    {K_MASTER_TIMEOUT, "K_MASTER_TIMEOUT", "The master may timeout/dead"},
    {K_NOT_FOUND_IN_L2CACHE, "K_NOT_FOUND_IN_L2CACHE", "Key not found in l2 cache"},
    {K_REPLICA_NOT_READY, "K_REPLICA_NOT_READY", "The replica not ready"},
    {K_CLIENT_WORKER_VERSION_MISMATCH, "K_CLIENT_WORKER_VERSION_MISMATCH", "Client and worker version mismatch"},
    {K_SERVER_FD_CLOSED, "K_SERVER_FD_CLOSED", "The server fd has been closed"},
    {K_RETRY_IF_LEAVING, "K_RETRY_IF_LEAVING", "Try again when worker is leaving"},
    {K_SCALE_DOWN, "K_SCALE_DOWN", "The worker is exiting"},
    {K_SCALING, "K_SCALING", "The cluster is scaling"},
    {K_CLIENT_DEADLOCK, "K_CLIENT_DEADLOCK", "The client timeout"},
    {K_LRU_HARD_LIMIT, "K_LRU_HARD_LIMIT", "Lru hard limit"},
    {K_LRU_SOFT_LIMIT, "K_LRU_SOFT_LIMIT", "Lru soft limit"},
    {K_NOT_SUPPORTED, "K_NOT_SUPPORTED", kUnnamed},
    {K_NO_AVAILABLE_WORKER, "K_NO_AVAILABLE_WORKER", "No available worker for routing"},
    {K_NOT_OWNER, "K_NOT_OWNER", "Request routed to non-owner worker"},
    {K_RPC_CANCELLED, "K_RPC_CANCELLED", "RPC cancelled"},
    {K_RPC_DEADLINE_EXCEEDED, "K_RPC_DEADLINE_EXCEEDED", "RPC deadline exceeded"},
    {K_RPC_UNAVAILABLE, "K_RPC_UNAVAILABLE", "RPC unavailable"},
    {K_RPC_STREAM_END, "K_RPC_STREAM_END", "RPC stream finished"},
    {K_URMA_ERROR, "K_URMA_ERROR", kUnnamed},
    {K_RDMA_ERROR, "K_RDMA_ERROR", kUnnamed},
    {K_URMA_NEED_CONNECT, "K_URMA_NEED_CONNECT", kUnnamed},
    {K_RDMA_NEED_CONNECT, "K_RDMA_NEED_CONNECT", kUnnamed},
    {K_URMA_TRY_AGAIN, "K_URMA_TRY_AGAIN", kUnnamed},
    {K_URMA_CONNECT_FAILED, "K_URMA_CONNECT_FAILED", kUnnamed},
    {K_URMA_WAIT_TIMEOUT, "K_URMA_WAIT_TIMEOUT", kUnnamed},
    {K_RPC_PEER_DEAD, "K_RPC_PEER_DEAD", "RPC peer dead"},
    {K_RPC_NETWORK_BLIP, "K_RPC_NETWORK_BLIP", "RPC network blip"},
    {K_OC_ALREADY_SEALED, "K_OC_ALREADY_SEALED", "Object already sealed error"},
    {K_OC_OBJECT_NOT_IN_USED, "K_OC_OBJECT_NOT_IN_USED", kUnnamed},
    {K_OC_REMOTE_GET_NOT_ENOUGH, "K_OC_REMOTE_GET_NOT_ENOUGH", "Size on the remote node has changed"},
    {K_WRITE_BACK_QUEUE_FULL, "K_WRITE_BACK_QUEUE_FULL", "The write back queue is full"},
    {K_OC_KEY_ALREADY_EXIST, "K_OC_KEY_ALREADY_EXIST", "Object already exist error"},
    {K_WORKER_PULL_OBJECT_NOT_FOUND, "K_WORKER_PULL_OBJECT_NOT_FOUND", "Worker pull object not found error"},
    {K_BUFFER_DEPRECATED, "K_BUFFER_DEPRECATED", "Buffer deprecated"},
    {K_URMA_WORKER_UNAVAILABLE, "K_URMA_WORKER_UNAVAILABLE", kUnnamed},
    {K_URMA_DATA_WORKER_UNAVAILABLE, "K_URMA_DATA_WORKER_UNAVAILABLE", kUnnamed},
    {K_URMA_READ_SOURCE_DENIED, "K_URMA_READ_SOURCE_DENIED", kUnnamed},
    {K_KEY_LOST, "K_KEY_LOST", "Key lost"},
    {K_LOCK_LOST, "K_LOCK_LOST", "Lock lost"},
    {K_SC_STREAM_NOT_FOUND, "K_SC_STREAM_NOT_FOUND", "Stream name not found"},
    {K_SC_PRODUCER_NOT_FOUND, "K_SC_PRODUCER_NOT_FOUND", "Producer not found"},
    {K_SC_CONSUMER_NOT_FOUND, "K_SC_CONSUMER_NOT_FOUND", "Consumer not found"},
    {K_SC_END_OF_PAGE, "K_SC_END_OF_PAGE", "End of page reached"},
    {K_SC_STREAM_IN_RESET_STATE, "K_SC_STREAM_IN_RESET_STATE", "Stream is currently in reset state"},
    {K_SC_WORKER_WAS_LOST, "K_SC_WORKER_WAS_LOST", "Worker crashed or restarted"},
    {K_SC_STREAM_IN_USE, "K_SC_STREAM_IN_USE", "Stream is still in use"},
    {K_SC_STREAM_DELETE_IN_PROGRESS, "K_SC_STREAM_DELETE_IN_PROGRESS", "Stream is getting deleted"},
    {K_SC_STREAM_RESOURCE_ERROR, "K_SC_STREAM_RESOURCE_ERROR", "Stream resource error"},
    {K_SC_ALREADY_CLOSED, "K_SC_ALREADY_CLOSED", "Producer or consumer already closed"},
    {K_SC_STREAM_NOTIFICATION_PENDING, "K_SC_STREAM_NOTIFICATION_PENDING", "Notifications are pending"},
    {K_ACL_ERROR, "K_ACL_ERROR", "Acl api error"},
    {K_HCCL_ERROR, "K_HCCL_ERROR", "Hccl api error"},
    {K_FUTURE_TIMEOUT, "K_FUTURE_TIMEOUT", "The future is timeout"},
    {K_CUDA_ERROR, "K_CUDA_ERROR", kUnnamed},
    {K_NCCL_ERROR, "K_NCCL_ERROR", kUnnamed},
};

// An array, so that static destructors can still make a Status.
thread_local char threadTraceId[kMaxTraceId + 1];

}  // namespace

Status::Status(StatusCode code, std::string msg) : code_(code), msg_(std::move(msg)) {
    if (code != K_OK && threadTraceId[0] && msg_.find(", traceId: ") == std::string::npos) {
        msg_.append(", traceId: ").append(threadTraceId);
    }
}

Status::Status(StatusCode code, int line, const std::string &file, const std::string &extra)
    : Status(code, (extra.empty() ? StatusCodeName(code) : extra) + " (" + file + ":" + std::to_string(line) + ")") {}

std::string Status::StatusCodeName(StatusCode code) {
    for (const auto &known : kCodes) {
        if (known.code == code) return known.name;
    }
    return kUnnamed;
}

void Status::AppendMsg(const std::string &more) { msg_ += (msg_.empty() ? "" : " ") + more; }

std::string Status::ToString() const { return "code: [" + StatusCodeName(code_) + "], msg: [" + msg_ + "]"; }

Status &Status::WithExtra(std::string extra) {
    extra_ = std::move(extra);
    return *this;
}

std::ostream &operator<<(std::ostream &out, const Status &status) { return out << status.ToString(); }

StatusCode GetStatusCodeByName(const std::string &name) {
    for (const auto &known : kCodes) {
        if (name == known.symbol || (name == known.name && name != kUnnamed)) return known.code;
    }
    return K_UNKNOWN_ERROR;
}

Status Context::SetTraceId(const std::string &traceId) {
    auto allowed = [](char c) { return c > ' ' && c <= '~' && c != '|'; };
    if (traceId.size() > kMaxTraceId || !std::all_of(traceId.begin(), traceId.end(), allowed)) {
        return {K_INVALID, "a trace id has at most 255 letters, digits and punctuation marks other than '|'"};
    }
    threadTraceId[traceId.copy(threadTraceId, kMaxTraceId)] = 0;
    return Status::OK();
}

}  // namespace datasystem
