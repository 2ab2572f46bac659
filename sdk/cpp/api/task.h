// One task of a worker: its arguments, the function that runs it, and its result.
#pragma once

#include <atomic>
#include <forward_list>

#include "api/values.h"
#include "api/worker.h"
#include "yr/core/worker.h"

namespace YR::internal {

/// As an Input, a Task represents the argument that was last requested.
class Task final : private Call, private Input {
public:
    Task(Runtime &runtime, const yr_task &task);

    /// Ends the task with its result, or throws the task's error.
    void Run(HostedInstance &instance);
    /// Does nothing if the task has ended. Any thread may call it.
    void Fail(int code, const std::string &text);

private:
    friend void RunGenerator(Call &call, const std::function<void(const GiveItem &)> &body);

    /// The value of an argument that is a reference.
    class Dependency final : public ViewInput {
    public:
        Dependency(Task &task, const yr_view &view) : ViewInput(view), task_(task), value_(view) {}
        std::string Where() const override { return task_.Where(); }

    private:
        std::shared_ptr<const yr_view> Keep() override;

        Task &task_;
        const yr_view &value_;
    };

    void Construct(const RegisteredFunction &factory, HostedInstance &instance);
    void Invoke(const RegisteredFunction &function, void *self);
    void Generate(const std::function<void(const GiveItem &)> &body);
    void Succeed(const Output &value);
    /// For the exception that is being handled.
    Exception UserFailure(const RegisteredFunction &function, const char *what) const;

    Input &Argument(size_t index, bool reference) override;
    void Return(const Output &value) override;
    void ReturnObject(const void *object) override;

    const msgpack::object &Object() override { return arguments_.ptr[index_]; }
    size_t Size() const override;
    std::string Where() const override { return "argument " + std::to_string(index_ + 1) + ": "; }

    Runtime &runtime_;
    const yr_task &task_;  // valid until it has ended
    const yr_id id_;
    const bool constructs_;
    std::atomic<bool> ended_{false};
    PackedInput packed_;
    msgpack::object_array arguments_{};
    size_t index_ = 0;
    std::forward_list<Dependency> dependencies_;  // std::string_view parameters point into these
    void *made_ = nullptr;
};

}  // namespace YR::internal
