/* Calling functions and instances, of any language. Queueing, placement, dependencies and retries are the node's.
 *
 * The options of yr_define and yr_create. What is to run:
 *   language            the session's
 *   module, symbol      Python: a module and a name in it; Java: a class and a method; C++: the class of an instance
 *                       and the registered name. For an instance the symbol is its factory
 *   title               the name in lists and errors; module.symbol
 *   function            URN of the registered function that has the code
 *   handler, runtime    see Options in pkg/wire/control.proto
 * Where and how:
 *   cpu, memory         millicores, MiB; 500 each
 *   resource.NAME       an amount
 *   env.NAME, runtime_env (JSON), label *, priority, preemptible, schedule_timeout_ms (30000; -1: no limit)
 *   code                the result of yr_upload_class_path
 *   concurrency         calls that a worker runs at a time; 1
 *   pod_label.NAME      only checked: a node has no pods
 *   extension.NAME      passed on. The core checks and applies Concurrency, lifecycle, idle_timeout,
 *                       GRACEFUL_SHUTDOWN_TIME, RECOVER_RETRY_TIMEOUT and DELEGATE_DIRECTORY_QUOTA
 *   affinity *          begins a rule: "resource" or "instance", a space, and "preferred", "preferred_anti",
 *                       "required" or "required_anti"
 *   affinity.scope *    of the last rule: "pod" or "node"
 *   affinity.in *, affinity.not_in *, affinity.exists *, affinity.not_exists *
 *                       adds a test of this label to the last rule
 *   affinity.value *    adds a value to the last test
 *   preferred_in_order, required_in_order, preferred_or_fail
 *   resource_group, bundle (from 1; 0: any)
 * Of functions; instances ignore them:
 *   retry_times, min_instances, max_instances
 * Of instances; functions ignore them:
 *   name, namespace, get_if_exists, detached, recover_retry_times
 *   ordered             whether a caller's calls run in order; true if concurrency is 1. With more the creation fails
 *   descriptor          text that yr_lookup returns with the instance
 *   group               the instance and its calls are held back until yr_group_start
 */
#ifndef YR_CORE_CALLS_H
#define YR_CORE_CALLS_H

#include "yr/core/types.h"

/* A session's number for a function with its options, or for an instance. Never 0. */
typedef uint32_t yr_target;

typedef struct yr_arguments {
    /* A MessagePack array; kind 0 stands for an empty one. What it `contains` is awaited and kept for the call. */
    yr_value value;
    /* The references that are elements of the array itself, in their order: the worker gets their values. */
    const yr_id *by_value;
    size_t nby_value;
} yr_arguments;

typedef struct yr_invocation {
    yr_target target;
    yr_bytes method; /* of an instance; at most 1024 bytes */
    yr_arguments arguments;
    int64_t timeout_ms; /* if positive, the call fails when it has not ended by then */
    const char *trace;
    uint8_t direct; /* arguments and result may have 100 MiB each, else YR_INVALID */
    /* Retries that the caller decides on, instead of the option retry_times: after a failure `retry` is called, at
     * most `retries` times and like a callback of yr_when_ready, and a non-zero result repeats the call. Putting a
     * reference to the result into a value, or passing it to a constructor, waits for the last attempt. */
    uint32_t retries;
    int (*retry)(void *context, yr_code code, const char *text);
    void *retry_context;
} yr_invocation;

/* Gives a function a number, without waiting. The same options give the same number; keep it where speed matters. */
YR_C_API yr_code yr_define(yr_session *session, const yr_setting *options, size_t count, yr_target *target);

/* Starts a call and hands out a reference to its result. Waits only while the session has as many unfinished calls
 * as the node allows. Calls that follow each other closely leave in one write. */
YR_C_API yr_code yr_call(yr_session *session, const yr_invocation *call, yr_id *result);

enum {
    YR_CANCEL_FORCE = 1,    /* end the stateless worker that runs it */
    YR_CANCEL_RECURSIVE = 2 /* also the calls that it made */
};

/* Cancels the calls with these results, unless they have ended; the results are YR_INTERNAL then. Without force a call
 * that has begun runs on. With force, calls of instances are left alone. */
YR_C_API yr_code yr_cancel(yr_session *session, const yr_id *ids, size_t count, uint32_t flags);

/* Starts making an instance, which can be called at once. If it cannot be made, its calls fail with the reason.
 * `arguments` may be NULL. Instances are not counted: one lives until it is killed or its job ends. */
YR_C_API yr_code yr_create(yr_session *session, const yr_setting *options, size_t count, const yr_arguments *arguments,
                           yr_id *instance, yr_target *target);

/* The number of an instance, whoever made it. Does not wait. */
YR_C_API yr_code yr_bind(yr_session *session, const yr_id *instance, yr_target *target);

/* Waits until an instance runs, or returns why it never will. `real` is the id to give to other processes: with
 * get_if_exists the id of the existing instance. */
YR_C_API yr_code yr_instance_wait(yr_session *session, const yr_id *instance, int64_t timeout_ms, yr_id *real);

/* The pointers are valid until yr_free. */
typedef struct yr_found {
    yr_id instance;
    const char *language;
    const char *title;
    yr_bytes descriptor;
    uint8_t ordered;
} yr_found;

/* Waits until an instance of this name runs. YR_NO_INSTANCE if none does in time, YR_INVALID if it is the caller. */
YR_C_API yr_code yr_lookup(yr_session *session, const char *name, const char *name_space, int64_t timeout_ms,
                           yr_found *found);

/* Ends an instance. Returns when the stop was requested, or with `wait` when its process is gone. */
YR_C_API yr_code yr_kill(yr_session *session, const yr_id *instance, int wait, int64_t timeout_ms);

#define YR_GROUP_MAX 256

/* Makes all the instances that were created with this `group`, or none. Does not wait. YR_INVALID if there are none,
 * or the group was started and not ended. Names of groups belong to the session.
 *
 *   timeout_ms          to wait for capacity; -1 (default): no limit
 *   strategy            "PACK", "SPREAD", "STRICT_PACK", "STRICT_SPREAD"; "" or "None"
 *   same_lifecycle      all end when one does; true
 *   min, max, step      a range: the group's only instance is a pattern, and is not made itself. Of it `max` are made,
 *                       or `step` (2) fewer each time until they fit, but at least `min`
 */
YR_C_API yr_code yr_group_start(yr_session *session, const char *group, const yr_setting *settings, size_t count);

/* Waits until all members run, or returns why one never will. `members` has space for YR_GROUP_MAX, or is NULL like
 * `count`. YR_INVALID if the group was not started. */
YR_C_API yr_code yr_group_wait(yr_session *session, const char *group, int64_t timeout_ms, yr_id *members,
                               size_t *count);

/* Ends the members and frees the name; results of later calls to them are YR_CLOSED. An unknown name is ignored. */
YR_C_API yr_code yr_group_end(yr_session *session, const char *group);

#endif
