/* The arguments in the URL of a request to either HTTP port (RFC 3986). */
#ifndef SELECTION_API_ARGUMENTS_H
#define SELECTION_API_ARGUMENTS_H

#include "buffer.h"

enum { API_PARAMETERS_MAX = 256 }; /* in a query string; more get status 400 */

struct api_parameter {
    struct span key, value;
};

/* The variable parts of a URL, decoded. Each span is followed by a NUL and contains none. */
struct api_arguments {
    struct span name; /* the end of the path */
    struct api_parameter *parameters;
    size_t count;
};

/* Decodes the end of a path and a query string. In the latter, "+" is a space. Returns false with
 * the reason in `error`. Call api_arguments_fini in either case. */
bool api_arguments_parse(struct api_arguments *arguments, struct span name, struct span query,
                         struct buffer *error);
void api_arguments_fini(struct api_arguments *arguments);

/* Iterates over the values of a parameter. Start with `*position` at 0. */
bool api_arguments_next(const struct api_arguments *arguments, const char *key, size_t *position,
                        struct span *value);

/* Gets the value of a parameter that may be given only once; `value->data` is NULL if it is absent.
 * Returns false with the reason in `error` if it is repeated. */
bool api_arguments_single(const struct api_arguments *arguments, const char *key,
                          struct span *value, struct buffer *error);

#endif
