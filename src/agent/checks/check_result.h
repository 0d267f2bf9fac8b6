/* The outcome of one run of a health check, and its form for the log and for `serf status`. */
#ifndef CHECKS_CHECK_RESULT_H
#define CHECKS_CHECK_RESULT_H

#include "check_spec.h"

enum { CHECK_EXCERPT_SIZE_MAX = 200 };

/* Everything is borrowed for the callback. */
struct check_result {
    bool passed;
    const char *reason; /* of a failure, such as "HTTP 503 Service Unavailable"; has no secrets */
    struct span output; /* the end of a command's output, or the start of a response's body */
    uint16_t redirect;  /* the status of the redirect that decided the result, or 0 */
};

typedef void check_done(void *context, const struct check_result *result);

/* Appends about CHECK_EXCERPT_SIZE_MAX bytes of `output` as one line that is safe to print: the end
 * of a command's output, or the start of a body without its HTML tags. The check's secrets, and the credentials and
 * queries of any URL, are masked. */
void check_append_excerpt(struct buffer *out, const struct check_spec *spec, struct span output);

#endif
