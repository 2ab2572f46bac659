// Connected clients of a real node with 64 MiB of shared memory.
#pragma once

#include <sys/wait.h>

#include "core/tests/lab.h"
#include "datasystem/datasystem.h"

#define EXPECT_CODE(call, code) EXPECT_EQ(call, Status(code, ""))
#define EXPECT_DONE(call) EXPECT_CODE(call, K_OK)
#define ASSERT_DONE(call) ASSERT_EQ(call, Status::OK())

namespace datasystem {

using namespace yr::core::lab;
using Strings = std::vector<std::string>;

inline ConnectOptions At(const Cluster &cluster = Cluster::Shared(), int32_t requestMs = kTimeoutMs) {
    return {"127.0.0.1", std::stoi(cluster.address.substr(cluster.address.rfind(':') + 1)), kTimeoutMs, requestMs};
}

template <typename Client>
struct Connected : Client {
    explicit Connected(const ConnectOptions &options = At()) : Client(options) { EXPECT_DONE(this->Init()); }
};

template <typename Buffer>
std::string Shown(Buffer &buffer) {
    return {static_cast<const char *>(buffer->ImmutableData()), static_cast<size_t>(buffer->GetSize())};
}

// The value, or the name of the status.
inline std::string ValueOf(KVClient &client, const std::string &key) {
    std::string value;
    Status status = client.Get(key, value);
    return status.IsOk() ? value : Status::StatusCodeName(status.GetCode());
}

// Runs checks in a forked child, which then dies without cleaning up.
inline void InChild(const std::function<void()> &run) {
    std::fflush(stdout);
    pid_t child = fork();
    if (child == 0) {
        run();
        _exit(testing::Test::HasFailure());
    }
    int status;
    waitpid(child, &status, 0);
    EXPECT_EQ(status, 0);
}

}  // namespace datasystem
