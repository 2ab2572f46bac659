// Fixtures for the core's tests: real nodes ($YR_BIN, or build/yr), and short wrappers of the C interface.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <thread>

#include "core/wire.h"
#include "yr/core/calls.h"
#include "yr/core/objects.h"
#include "yr/core/session.h"

#define EXPECT_OK(call) EXPECT_EQ(call, YR_OK) << yr_error()
#define EXPECT_HAS(text, part) EXPECT_PRED_FORMAT2(testing::IsSubstring, part, text)

namespace yr::core::lab {

using Settings = std::vector<yr_setting>;

constexpr int64_t kTimeoutMs = 120'000;

std::string Command();
std::string ReadFile(const std::string &path);
// Bytes that differ with the seed, and from place to place.
std::string Pattern(size_t size, size_t seed = 0);
bool Eventually(const std::function<bool()> &holds);
void InThreads(int count, const std::function<void(int)> &run);

// A cluster of one node on loopback, with 4 cores and 64 MiB of shared memory.
class Cluster {
public:
    explicit Cluster(bool tls = false, const std::string &flags = "");
    ~Cluster();
    // One cluster for all tests that inject no faults.
    static Cluster &Shared();

    // Signals the daemon. Its parent starts another if it dies.
    void Signal(int number);
    void Stop();

    static constexpr char kToken[] = "0123456789abcdef0123456789abcdef";
    std::string directory, address;

private:
    std::string keeper_;
};

// A session. Unexpected failures throw.
class Driver {
public:
    explicit Driver(Settings more = {}, const Cluster &cluster = Cluster::Shared());
    Driver(const Driver &) = delete;
    ~Driver() { yr_free(session_); }
    operator yr_session *() const { return session_; }

    struct Made {
        Id id;
        yr_target target;
    };
    // Functions and methods are those of worker.c.
    yr_target Define(const char *symbol, Settings more = {});
    Made Create(Settings more = {});
    Id Call(yr_target target, Bytes method, Bytes input = {}, std::vector<Id> by_value = {}, yr_invocation call = {});
    Id Put(Bytes bytes);
    // The value, or "code: text". Take also releases it.
    std::string Get(const Id &id, int64_t timeout_ms = kTimeoutMs);
    std::string Take(const Id &id);
    std::string Http(const char *path);

private:
    yr_session *session_ = nullptr;
};

}  // namespace yr::core::lab
