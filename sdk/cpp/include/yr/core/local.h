/* What a local mode needs to treat values and options as a session does. These functions need no node. */
#ifndef YR_CORE_LOCAL_H
#define YR_CORE_LOCAL_H

#include "yr/core/types.h"

/* Gives a view of a copy of the value, as its reader would get it. */
YR_C_API yr_code yr_local_write(const yr_value *value, yr_view *view);

/* Gives a view of a copy of `whole`, which came from such a view. */
YR_C_API yr_code yr_local_read(yr_bytes whole, yr_view *view);

/* Checks the options of yr_define, or with `instance` those of yr_create. */
YR_C_API yr_code yr_local_options(const yr_setting *options, size_t count, int instance, uint32_t *concurrency);

/* As yr_edition_has, for the setting `edition` of yr_open. */
YR_C_API yr_code yr_local_edition_has(const char *edition, const char *rule, int *has);

#endif
