/* The side of a worker: a process that the node started, and that opened a session with the role "worker".
 *
 * The SDK owns the threads, and the core never calls into the SDK. yr_info "concurrency" threads each run
 *
 *     const yr_task *task;
 *     while (yr_task_next(session, &task) == YR_OK)
 *         run(task);  // ends with yr_task_return or yr_task_fail
 *
 * and one more thread calls yr_worker_wait, runs the instance's shutdown hook, calls yr_close and ends the process.
 *
 * Tasks use the session as a driver does. While all of them wait in it, the node gives the worker's CPU share and the
 * tasks queued behind them to others. To cancel a task, the node ends the process without involving the SDK. */
#ifndef YR_CORE_WORKER_H
#define YR_CORE_WORKER_H

#include "yr/core/types.h"

enum {
    YR_TASK_FUNCTION = 0,
    YR_TASK_CONSTRUCT = 1, /* make the instance; no method comes before this has ended */
    YR_TASK_METHOD = 2
};

/* A task and all that it points to are valid until it ends. Its views are not to be released. */
typedef struct yr_task {
    yr_id id;
    uint32_t what;
    uint32_t function;  /* the same number means the same module and symbol; 0 for a method */
    const char *module; /* as the caller gave them; "" for a method */
    const char *symbol;
    yr_bytes method;
    yr_view arguments;     /* a MessagePack array, or of size 0 */
    const yr_view *values; /* of the references that are elements of that array, in their order */
    size_t nvalues;
    uint32_t returns; /* values that the caller expects; only Python asks for another number than 1 */
    uint8_t items;    /* the caller expects yr_task_give */
    yr_bytes trace;
    int64_t deadline_us; /* since the epoch; 0: none. The node enforces it */
} yr_task;

/* Waits for the next task. YR_CLOSED when the worker is to stop. */
YR_C_API yr_code yr_task_next(yr_session *session, const yr_task **task);

/* Ends a task with `count` values; they are ignored if none is expected, as of a constructor. If they cannot be sent,
 * the task fails with the code that is returned. Any thread may end a task. */
YR_C_API yr_code yr_task_return(yr_session *session, const yr_task *task, const yr_value *values, size_t count);

/* Ends a task with an error. */
YR_C_API void yr_task_fail(yr_session *session, const yr_task *task, yr_code code, const char *text);

/* Sends the next item of a task with `items`, whose result is to be their number. Waits while the caller is far behind.
 * YR_CLOSED if it wants no more. After any other error the task must fail. */
YR_C_API yr_code yr_task_give(yr_session *session, const yr_task *task, const yr_value *item);

/* Gives a view that outlives the task: of one of its `values`, whose reference is `id`, or of its `arguments`, with
 * `id` NULL. What lies in shared memory stays at its address; a small value is copied. */
YR_C_API yr_code yr_task_keep(yr_session *session, const yr_task *task, const yr_view *of, const yr_id *id,
                              yr_view *kept);

/* A stateless worker takes no more tasks, and is told to stop when its results are in: for a process that user code
 * may have damaged. Call it before the task ends. Does nothing in an instance. */
YR_C_API void yr_worker_retire(yr_session *session);

/* Stops the worker as if the node had asked. Safe in a signal handler. */
YR_C_API void yr_worker_stop(yr_session *session);

typedef struct yr_stop {
    int64_t grace_ms;   /* until the process is killed */
    const char *reason; /* valid until yr_free */
    uint8_t save;       /* the instance goes on elsewhere: save its state */
    uint8_t busy;       /* a task still runs */
    uint8_t lost;       /* the node is gone; the core ends the process after grace_ms unless the session is closed */
} yr_stop;

/* Waits until the worker is to stop, and then up to a second for the methods that run. The session stays usable. */
YR_C_API yr_code yr_worker_wait(yr_session *session, yr_stop *stop);

enum { YR_ALARM_OVER = 0, YR_GAUGE = 1, YR_COUNTER = 2, YR_ALARM = 4 };

/* Reports the current value of a user metric; the node's metrics show it. Name and labels identify the series. */
YR_C_API yr_code yr_measure(yr_session *session, uint32_t kind, const char *name, const char *help, const char *unit,
                            const yr_setting *labels, size_t nlabels, double value);

#endif
