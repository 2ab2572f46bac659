// The tasks of a worker, from their delivery to their result. Methods need the session's lock unless noted.
#pragma once

#include <deque>
#include <list>
#include <optional>

#include <condition_variable>
#include "core/objects.h"
#include "core/results.h"
#include "core/steady.h"
#include "yr/core/worker.h"

namespace yr::core {

// Tasks are reused with their buffers, so that a small task allocates nothing.
struct Task : yr_task {
    std::list<Task>::iterator position;
    uint64_t delivery = 0;
    uint8_t flags = 0;
    std::thread::id thread;  // that has started it
    std::string body;
    TaskFrame frame;             // points into the body
    std::vector<yr_view> views;  // of the frame's values
    std::vector<std::shared_ptr<const void>> mappings;

    Writer encoded;  // inline results; like `results`, it belongs to the thread that ends the task
    std::vector<Value> results;

    uint64_t given = 0, taken = 0;  // items
    std::vector<size_t> ahead;      // sizes of the most recently sent items
};

// The page that tells the node, after the worker's death, which tasks it had started.
class ProgressPage {
public:
    ProgressPage();
    ~ProgressPage();

    int fd() const { return fd_.get(); }
    void Started(uint64_t delivery) { *page_ = delivery; }

private:
    Fd fd_;
    volatile uint64_t *page_;
};

class Worker : public Part {
public:
    explicit Worker(Session &session);

    // Takes the assignment of a WELCOME.
    void Assign(Bytes assignment);
    // Drops the tasks that were not started, which their callers send again, and returns the WorkerState.
    std::string Rejoin();
    int progress_fd() const { return progress_.fd(); }
    size_t concurrency() const { return concurrency_; }

    // Null when the worker is to stop.
    Task *Next(Lock &lock);
    // Without the lock: fills the task's results. Larger values than `inline_max` go to shared memory.
    void Encode(Task &task, const yr_value *values, size_t count, size_t inline_max);
    void Finish(Lock &lock, Task &task, const Value *values, size_t count);
    // Sends the task's one result as an item; false if the caller wants no more.
    bool Give(Lock &lock, Task &task);
    yr_view Keep(Lock &lock, const Task &task, const yr_view &of, const Id *id);

    // The trace context for a call that this thread makes; empty if its task is not traced.
    Bytes Span() const;

    // A thread starts or stops waiting.
    void Waiting(int change);
    void Retire();
    // Without the lock, also from a signal handler.
    void RequestStop() noexcept;
    yr_stop AwaitStop(Lock &lock);

    void Resume(Writer &out) override;
    Time Tick(Time now) override;
    void End() override;
    void Join() override;

private:
    struct Symbol {
        std::string module, name;
    };

    bool Startable() const { return !queued_.empty() && !constructing_; }
    void AwaitTask(Lock &lock);
    void Open(Lock &lock, Task &task);
    uint64_t DropQueued();
    void Yield(uint8_t reason);
    void ReportBlocked();
    void Stop(int64_t grace_ms, Bytes reason, bool save);
    void OnDefine(const Frame &frame);
    void OnTask(const Frame &frame);
    void OnTaken(const Frame &frame);

    Session &session_;
    ProgressPage progress_;
    std::string assignment_;
    size_t concurrency_ = 1;
    int64_t grace_ms_ = 0;
    bool stateless_ = true, constructing_ = false, constructed_ = false, retired_ = false;
    bool traced_ = false;  // some task has had a trace context

    // A restarted daemon numbers functions anew, so tasks carry numbers of our own.
    std::deque<Symbol> symbols_{1};
    std::unordered_map<uint32_t, uint32_t> defined_;  // index of the symbol, by the node's number

    std::list<Task> queued_, running_, spare_;
    uint64_t last_delivery_ = 0;
    size_t yields_ = 0;  // that the node has not answered; until then tasks are dropped
    size_t waiting_ = 0;
    bool blocked_ = false;  // as the node knows it
    Time flush_by_ = kNever;
    RecentResults kept_;

    // One idle thread waits in the session, where it may read. The others wait to replace it.
    bool leader_ = false;
    std::condition_variable followers_;

    std::atomic<bool> stop_requested_{false};
    std::optional<yr_stop> stop_;
    std::string stop_reason_;
    SteadyCondition stopping_;
    std::thread watchdog_;
    bool closed_ = false;
};

}  // namespace yr::core
