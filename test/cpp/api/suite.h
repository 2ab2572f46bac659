// What the tests of namespace YR share. All files here are compiled as one, so their names must not collide.
//
// test_api.py runs each test in a process of its own, but for those of Scenario, which other Python tests take part in.
#pragma once

#include <gtest/gtest.h>

#include "yr/yr.h"

/// Seconds for what should take none.
constexpr int kPatience = 90;

/// A job on the node that the tests share. $YRFUNCID names the function that has this library.
class Cluster : public testing::Test {
protected:
    void SetUp() override { YR::Init(YR::Config{}); }
    void TearDown() override {
        if (YR::IsInitialized()) YR::Finalize();
    }

    static YR::ClientInfo Restart(const YR::Config &config = {}) {
        YR::Finalize();
        return YR::Init(config);
    }
};

class Local : public Cluster {
protected:
    void SetUp() override { YR::Init(YR::Config{YR::Config::LOCAL_MODE}); }
};

inline testing::AssertionResult IsError(const YR::Exception &e, int code, std::initializer_list<std::string> parts) {
    if (e.Code() != code) return testing::AssertionFailure() << "wanted code " << code << ", got " << e.what();
    for (const std::string &part : parts) {
        if (!std::strstr(e.what(), part.c_str()))
            return testing::AssertionFailure() << "no \"" << part << "\" in " << e.what();
    }
    return testing::AssertionSuccess();
}

/// The statement throws a YR::Exception with this code, whose what() has each of the texts.
#define EXPECT_YR_ERROR(statement, code, ...)              \
    try {                                                  \
        statement;                                         \
        ADD_FAILURE() << #statement " did not throw";      \
    } catch (const YR::Exception &thrown) {                \
        EXPECT_TRUE(IsError(thrown, code, {__VA_ARGS__})); \
    }

/// Whether the condition comes true within kPatience.
template <typename F>
bool Eventually(F condition) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(kPatience);
    while (!condition()) {
        if (std::chrono::steady_clock::now() > deadline) return false;
        usleep(2000);
    }
    return true;
}
