/* Validates the arguments of public functions and converts them to the types of the core. The
 * results point to the caller's strings, and fit in arrays of fixed size on the stack. */
#ifndef LIB_LIB_ARGUMENTS_H
#define LIB_LIB_ARGUMENTS_H

#include "serf.h"

#include <cserf/types.h>

enum {
    QUERY_NODES_MAX = 128, /* a query with more names cannot fit in a packet */
    QUERY_TAGS_MAX = 256,  /* more tags cannot fit in the metadata or in a query */
};

/* Converts the addresses of a join to spans that point to the same strings. Returns CSERF_INVALID
 * if there are none, or more than JOIN_ADDRESSES_MAX. */
enum cserf_code spans_of(const char *const *texts, size_t count, struct span *spans,
                         struct cserf_error *error);
/* Converts tags in the same way. Returns CSERF_INVALID if there are more than QUERY_TAGS_MAX. */
enum cserf_code tags_of(const struct cserf_tag *from, size_t count, struct tag *to,
                        struct cserf_error *error);

/* Returns the options with defaults for the fields that the caller's version of the header lacks.
 * NULL gives all defaults. */
struct cserf_query_options query_options_of(const struct cserf_query_options *options);

struct query_spans {
    struct span nodes[QUERY_NODES_MAX];
    struct tag tags[QUERY_TAGS_MAX];
};

/* Converts the node and tag filters of a query. Returns CSERF_INVALID if there are too many. */
enum cserf_code query_spans_of(const struct cserf_query_options *options, struct query_spans *spans,
                               struct cserf_error *error);

#endif
