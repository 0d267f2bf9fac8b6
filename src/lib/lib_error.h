/* Reports errors to the program through struct cserf_error. Each function returns the code, so that
 * a public function can end with `return lib_fail(error, ...)`. */
#ifndef LIB_LIB_ERROR_H
#define LIB_LIB_ERROR_H

#include "span.h"

#include <cserf/types.h>

enum { LIB_ERROR_SIZE_MAX = 64 * 1024 }; /* limit for internal messages */

/* Set the code and text of `error`, unless it is NULL, and return the code. A long text is
 * truncated. lib_ok sets CSERF_OK. */
enum cserf_code lib_fail(struct cserf_error *error, enum cserf_code code, const char *text);
enum cserf_code lib_fail_span(struct cserf_error *error, enum cserf_code code, struct span text);
enum cserf_code lib_ok(struct cserf_error *error);
enum cserf_code lib_no_memory(struct cserf_error *error);

#endif
