// The functions of yr/core/worker.h that concern tasks.
#include "core/worker.h"

using namespace yr::core;

namespace {

constexpr size_t kMaxInlineItem = 4 << 10;  // unconsumed items must fit into the retained results
constexpr size_t kMaxErrorText = 1 << 20;

Worker &WorkerOf(yr_session *handle) {
    Session &session = From(handle);
    if (session.forked()) session.Enter();
    if (!session.worker()) throw Error(YR_MISUSE, "the session was not opened with the role \"worker\"");
    return *session.worker();
}

Task &TaskOf(const yr_task *task) { return static_cast<Task &>(const_cast<yr_task &>(Required(task, "task"))); }

}  // namespace

yr_code yr_task_next(yr_session *session, const yr_task **task) {
    return Guard([&]() -> yr_code {
        Worker &worker = WorkerOf(session);
        Required(task, "task");
        Lock lock = From(session).EnterAnyway();
        const Task *next = worker.Next(lock);
        if (!next) return Fail(YR_CLOSED, "the worker is to stop");
        *task = next;
        return YR_OK;
    });
}

yr_code yr_task_return(yr_session *session, const yr_task *handle, const yr_value *values, size_t count) {
    const yr_code code = Guard([&] {
        Worker &worker = WorkerOf(session);
        Task &task = TaskOf(handle);
        if (task.returns && count != task.returns) {
            throw Error(YR_USER_ERROR, "the caller expects " + std::to_string(task.returns) +
                                           " values, the function returned " + std::to_string(count));
        }
        worker.Encode(task, values, task.returns, From(session).welcome().inline_result_max);
        Lock lock = From(session).Enter();
        worker.Finish(lock, task, task.results.data(), task.results.size());
    });
    if (code != YR_OK) yr_task_fail(session, handle, code, yr_error());
    return code;
}

void yr_task_fail(yr_session *session, const yr_task *task, yr_code code, const char *text) {
    Guard([&] {
        Worker &worker = WorkerOf(session);
        const Value failure = Value::Failure(code ? code : YR_USER_ERROR, Of(text).substr(0, kMaxErrorText));
        Lock lock = From(session).EnterAnyway();
        worker.Finish(lock, TaskOf(task), &failure, 1);
    });
}

yr_code yr_task_give(yr_session *session, const yr_task *task, const yr_value *item) {
    return Guard([&] {
        Worker &worker = WorkerOf(session);
        if (!TaskOf(task).items) throw Error(YR_MISUSE, "the caller of this task expects no items");
        worker.Encode(TaskOf(task), &Required(item, "item"), 1, kMaxInlineItem);
        Lock lock = From(session).Enter();
        if (!worker.Give(lock, TaskOf(task))) throw Error(YR_CLOSED, "the caller wants no more items");
    });
}

yr_code yr_task_keep(yr_session *session, const yr_task *task, const yr_view *of, const yr_id *id, yr_view *kept) {
    return Guard([&] {
        Worker &worker = WorkerOf(session);
        Required(kept, "kept");
        Lock lock = From(session).Enter();
        *kept = worker.Keep(lock, TaskOf(task), Required(of, "of"), id);
    });
}

void yr_worker_retire(yr_session *session) {
    Guard([&] {
        Worker &worker = WorkerOf(session);
        Lock lock = From(session).Enter();
        worker.Retire();
    });
}

void yr_worker_stop(yr_session *session) {
    const int interrupted = errno;
    if (session && From(session).worker()) From(session).worker()->RequestStop();
    errno = interrupted;
}

yr_code yr_worker_wait(yr_session *session, yr_stop *stop) {
    return Guard([&] {
        Worker &worker = WorkerOf(session);
        Lock lock = From(session).EnterAnyway();
        Required(stop, "stop") = worker.AwaitStop(lock);
    });
}
