/* A map in an RPC response, such as tags or statistics, as an array sorted by key. Sorting makes
 * the output independent of the order in which the agent sent the pairs. */
#ifndef RPC_PAIR_LIST_H
#define RPC_PAIR_LIST_H

#include "buffer.h"

struct pair {
    struct span key, value;
};

struct pair_list {
    struct pair *pairs; /* owned; the spans point into the encoded map */
    size_t count;
};

/* Decodes a map. Each value must be a string, unless `nested` is set: then it can be anything, and
 * stays encoded. On failure, returns false with "malformed answer" or "out of memory" in `error`,
 * and the list is empty. */
bool pair_list_read(struct pair_list *list, struct span value, bool nested, struct buffer *error);
void pair_list_fini(struct pair_list *list);

#endif
