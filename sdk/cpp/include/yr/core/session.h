/* Sessions. A process may have several. A session survives a crash of the node's daemon and a broken network
 * connection: callers notice a pause. In the child of a fork the parent's sessions are closed; the child may open
 * its own. */
#ifndef YR_CORE_SESSION_H
#define YR_CORE_SESSION_H

#include "yr/core/types.h"

/* Finds a node and opens a session with it.
 *
 * The node is the first of: `socket`; `address`; $YR_SERVER_ADDRESS; $YR_MASTER_INFO; $YR_AGENT_SOCKET; the file
 * $YR_MASTER_INFO_PATH; that of `yr login`; yr_current_master_info in /tmp/yr_sessions_UID or /tmp/yr_sessions; for a
 * driver, a temporary cluster that ends with the session. A node on another machine is reached over TCP, and views are
 * then of private copies.
 *
 *   role               "driver" (default): begins a job; "worker": see worker.h; "data": keys and streams only
 *   language           required: "cpp", "java"; the default for functions
 *   language_version
 *   edition            such as "0.6", which chooses defaults here and in the job's workers; $YR_EDITION
 *   socket             the node's Unix socket; of a worker: $YR_AGENT_SOCKET
 *   address            host:port. "grpc://" may precede it; "http://" sets `remote`, "https://" also `tls`
 *   remote             use TCP even if the node is on this machine
 *   temporary          "false": fail rather than start a cluster
 *   failover           yr_info's `standby` lists up to 8 other ready nodes. If there are any, a broken connection ends
 *                      the session after 3 s, so that the caller can open another. TLS is used if the node requires it
 *   connect_timeout_ms for each step of connecting; 10000
 *   memory_timeout_ms  how long a write may wait for free shared memory; 60000
 *   token              the cluster's: $YR_JWT_TOKEN, or with an address $YR_TOKEN; a worker's: $YR_WORKER_TOKEN
 *   access_key, secret_key
 *                      for a node that has access keys: $DATASYSTEM_ACCESS_KEY, $DATASYSTEM_SECRET_KEY
 *   worker_id          $YR_WORKER_ID
 *   tls, tls.authorities, tls.certificate, tls.key, tls.password, tls.server_name
 *                      a switch, three PEM files, the key's password, the name in the node's certificate
 *   job                "job-" and 8 random hexadecimal digits
 *   tenant, namespace  whose names the session sees; the namespace of instances that give none
 *   command            the program's name in lists; the name of the process
 * For the workers of a driver's job:
 *   code_path *        where they look for code; what it has is uploaded (docs/languages.md)
 *   env.NAME           a variable of their environment
 *   function           URN of the registered function whose code and environment they have
 *   interpreter        the program that runs the language
 *   runtime_env        JSON
 *   working_dir        the current directory
 *   recycle_ms         idle time after which a stateless worker ends; 2000
 *   max_workers        stateless workers; no limit
 */
YR_C_API yr_code yr_open(const yr_setting *settings, size_t count, yr_session **session);

/* Sends what is queued and ends the session; a driver's job ends with it, except for detached instances. Waiting
 * threads get YR_CLOSED, as does every later call. May be called again. About 10 KiB remain until yr_free. */
YR_C_API void yr_close(yr_session *session);

/* Closes the session and frees it. No thread may use it any more; views and buffers may still be released. */
YR_C_API void yr_free(yr_session *session);

/* Uploads jars and folders of classes. An entry's name is the path by which workers know it, and its value is the path
 * that is read. `code` gets the value of the option "code" of yr_define and yr_create. */
YR_C_API yr_code yr_upload_class_path(yr_session *session, const yr_setting *entries, size_t count, yr_view *code);

/* Replaces the keys that the session shows when it resumes after a restart of the daemon. */
YR_C_API yr_code yr_set_access_key(yr_session *session, const char *access_key, yr_bytes secret_key);

/* From now on, a thread that waits for objects, items, instances, groups, keys or elements of a stream calls
 * `interrupted` about twice a second or more often. If that is not 0, the wait fails with YR_INTERRUPTED and nothing is
 * lost. */
YR_C_API void yr_obey_interrupts(yr_session *session, int (*interrupted)(void *context), void *context);

/* YR_OK while the session can be used; else YR_CLOSED or YR_LOST. */
YR_C_API yr_code yr_check(yr_session *session);

/* A fact about the session, valid until yr_free; NULL if there is none. `index` counts those marked *, else it is 0.
 *
 *   job, tenant, namespace, node, node_ip, server_version, log_dir, remote
 *   edition            empty if none is named
 *   address            host:port of the node
 *   cluster_tls        "true" if the nodes talk TLS to each other
 *   prefix             of every id that this session makes
 * In a worker:
 *   concurrency        how many threads should take tasks
 *   code_path *
 *   instance           its id; NULL in a stateless worker
 *   restarts           processes that the instance had before this one
 *   name, function, handler, runtime, runtime_env, cpu, memory, ordered, recover_retry_times, extension.NAME:
 *                      its options
 */
YR_C_API const char *yr_info(yr_session *session, const char *name, size_t index);

/* Whether the session's edition has the new default of a rule, such as "get-without-timeout" (docs/editions.md). */
YR_C_API int yr_edition_has(yr_session *session, const char *rule);

/* Says that the program has met a rule's old default: to the node and on standard error, once for each rule. `what`
 * describes what has happened. It and the session may be NULL. */
YR_C_API void yr_edition_notice(yr_session *session, const char *rule, const char *what);

/* Sends what is queued now. Otherwise it leaves with the next wait, or within about a millisecond. */
YR_C_API yr_code yr_flush(yr_session *session);

/* Makes a request to the node's HTTP API (docs/http.md); `headers` are lines that end in "\r\n", `json` is the body.
 * An error of the API is returned as its code and text. */
YR_C_API yr_code yr_http(yr_session *session, const char *method, const char *path, const char *headers,
                         const char *json, int64_t timeout_ms, yr_view *response);

/* The nodes of the cluster, as JSON: [{"id": "n1", "alive": true, "capacity": {"CPU": 2000, "Memory": 4096},
 * "available": {...}, "labels": {"zone": ["a"]}}]. */
YR_C_API yr_code yr_nodes(yr_session *session, int64_t timeout_ms, yr_view *json);

#endif
