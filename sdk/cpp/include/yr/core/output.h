/* What the workers of a driver's job print, on all nodes. */
#ifndef YR_CORE_OUTPUT_H
#define YR_CORE_OUTPUT_H

#include "yr/core/types.h"

/* Gets whole lines of standard output (1) or standard error (2). Each begins like "(Counter pid=4711, node=n2) ". */
typedef void (*yr_print)(void *context, int stream, yr_bytes lines);

/* Asks the node for the output since the job began. YR_MISUSE in a worker, and the second time. */
YR_C_API yr_code yr_output_open(yr_session *session);

/* Must follow yr_output_open, on a thread that the SDK starts for it. Calls `print` until the job is over. A restart of
 * the daemon loses and repeats nothing. yr_close waits for the last lines, as long as some are printed every 10 s. */
YR_C_API void yr_output_follow(yr_session *session, yr_print print, void *context);

#endif
