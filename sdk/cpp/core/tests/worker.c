/* The worker of the core's tests, and a whole one in plain C. Its arguments and results are bare text. */
#include "yr/core/worker.h"

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "yr/core/calls.h"
#include "yr/core/objects.h"
#include "yr/core/session.h"

static yr_session *session;
static _Atomic long counter;
static yr_view kept;
static pthread_barrier_t everybody;
static char farewell_file[256];

static void answer(const yr_task *task, const void *data, size_t size) {
    yr_bytes body = {data, size};
    yr_task_return(session, task, &(yr_value){.kind = YR_KIND_BYTES, .parts = &body, .nparts = 1}, 1);
}

static void answer_number(const yr_task *task, long number) {
    char text[24];
    answer(task, text, sprintf(text, "%ld", number));
}

static int succeeded(const yr_task *task, yr_code code) {
    if (code != YR_OK) yr_task_fail(session, task, code, yr_error());
    return code == YR_OK;
}

/* Calls itself with all but the first character, and waits for that. */
static void descend(const yr_task *task, const char *text) {
    yr_setting options[] = {{"symbol", text[1] ? "descend" : "echo"},
                            {"handler", yr_info(session, "handler", 0)},
                            {"cpu", "2000"},
                            {"memory", "1"}};
    yr_bytes rest = {text + 1, strlen(text + 1)};
    yr_invocation call = {.arguments.value = {.kind = YR_KIND_MSGPACK, .parts = &rest, .nparts = 1}};
    yr_id id;
    yr_view view;
    if (!succeeded(task, yr_define(session, options, 4, &call.target))) return;
    if (!succeeded(task, yr_call(session, &call, &id))) return;
    if (succeeded(task, yr_get(session, &id, YR_FOREVER, &view))) {
        answer(task, "xxxxxxxxxxxxxxxx", view.size + 1);
        yr_view_release(&view);
    }
    yr_release(session, &id, 1);
}

/* Returns a reference to an object that has its input. */
static void wrap(const yr_task *task, const yr_view *input) {
    yr_id id;
    yr_bytes body = {input->data, input->size};
    yr_value value = {.kind = YR_KIND_BYTES, .parts = &body, .nparts = 1};
    if (!succeeded(task, yr_put(session, &value, &id))) return;
    body = (yr_bytes){&id, sizeof id};
    value.contains = &id;
    value.ncontains = 1;
    yr_task_return(session, task, &value, 1);
    yr_release(session, &id, 1);
}

static int is(const yr_task *task, const char *name) {
    if (task->what != YR_TASK_METHOD) return strcmp(task->symbol, name) == 0;
    return task->method.size == strlen(name) && memcmp(task->method.data, name, task->method.size) == 0;
}

static void run(const yr_task *task) {
    const yr_view *input = task->nvalues ? task->values : &task->arguments;
    char text[sizeof farewell_file] = "";
    if (input->size < sizeof text) memcpy(text, input->data, input->size);

    if (is(task, "echo")) {
        answer(task, input->data, input->size);
    } else if (is(task, "count")) {
        answer_number(task, ++counter);
    } else if (is(task, "pid")) {
        answer_number(task, getpid());
    } else if (is(task, "retire")) {
        yr_worker_retire(session);
        answer_number(task, getpid());
    } else if (is(task, "third") && ++counter >= 3) {
        answer(task, input->data, input->size);
    } else if (is(task, "getenv") && getenv(text)) {
        answer(task, getenv(text), strlen(getenv(text)));
    } else if (is(task, "meet")) {
        pthread_barrier_wait(&everybody);
        answer(task, "met", 3);
    } else if (is(task, "await")) {
        while (access(text, F_OK) != 0) usleep(1000);
        answer(task, "there", 5);
    } else if (is(task, "keep")) {
        if (succeeded(task, yr_task_keep(session, task, input, NULL, &kept))) answer(task, "", 0);
    } else if (is(task, "kept")) {
        answer(task, kept.data, kept.size);
    } else if (is(task, "measure")) {
        if (succeeded(task, yr_measure(session, YR_GAUGE, text, "", "", NULL, 0, 42))) answer(task, "", 0);
    } else if (is(task, "farewell")) {
        strcpy(farewell_file, text);
        answer(task, "", 0);
    } else if (is(task, "descend")) {
        descend(task, text);
    } else if (is(task, "wrap")) {
        wrap(task, input);
    } else if (is(task, "die")) {
        raise(SIGKILL);
    } else {
        yr_task_fail(session, task, YR_USER_ERROR, "it did not work");
    }
}

static void *serve(void *unused) {
    const yr_task *task;
    while (yr_task_next(session, &task) == YR_OK) run(task);
    return unused;
}

static void on_signal(int number) {
    if (number == SIGTERM) yr_worker_stop(session);
}

int main(void) {
    yr_setting settings[] = {{"role", "worker"}, {"language", "program"}};
    if (yr_open(settings, 2, &session) != YR_OK) {
        fprintf(stderr, "%s\n", yr_error());
        return 1;
    }
    signal(SIGTERM, on_signal);
    int concurrency = atoi(yr_info(session, "concurrency", 0));
    pthread_barrier_init(&everybody, NULL, concurrency);
    for (pthread_t thread; concurrency--;) {
        if (pthread_create(&thread, NULL, serve, NULL) != 0 || pthread_detach(thread) != 0) return 1;
    }

    yr_stop stop;
    if (yr_worker_wait(session, &stop) != YR_OK) return 1;
    FILE *farewell = fopen(farewell_file, "w");
    if (farewell) {
        fprintf(farewell, "%ld", (long)stop.grace_ms);
        fclose(farewell);
    }
    yr_close(session);
    return stop.lost;
}
