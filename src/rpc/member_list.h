/* The members in an RPC response, sorted by name. An agent sends them in hash table order, which
 * would differ from one call to the next. */
#ifndef CLIENT_MEMBER_LIST_H
#define CLIENT_MEMBER_LIST_H

#include "rpc_message.h"

struct member_list {
    struct rpc_member *members; /* owned */
    size_t count;
    struct buffer answer; /* a copy of the response, which the members' spans point into */
};

struct pair {
    struct span key, value;
};

struct pair_list {
    struct pair *pairs; /* owned; the spans point into the encoded map */
    size_t count;
};

/* Decodes the body of a members response. On failure, returns false with "malformed answer" or "out
 * of memory" in `error`, and the list is empty. */
bool member_list_read(struct member_list *list, struct span body, struct buffer *error);
void member_list_fini(struct member_list *list);
/* Returns the index of the member with this name, or list->count if there is none. */
size_t member_list_find(const struct member_list *list, struct span name);
/* Sorts alive members first, and by name within each group, for scripts that take the first entry.
 * member_list_find does not work afterwards. */
void member_list_order_alive_first(struct member_list *list);
/* Decodes a map. Each value must be a string, unless `nested` is set: then it can be anything, and
 * stays encoded. On failure, returns false with "malformed answer" or "out of memory" in `error`,
 * and the list is empty. */
bool pair_list_read(struct pair_list *list, struct span value, bool nested, struct buffer *error);
void pair_list_fini(struct pair_list *list);

/* --- coordinates --- */

enum { NETWORK_DIMENSIONS_MAX = 64 }; /* agents use 8 */

struct network_coordinate {
    double vector[NETWORK_DIMENSIONS_MAX]; /* in seconds, as are adjustment and height */
    uint32_t dimensions;
    double adjustment, height;
};

/* Decodes an encoded struct rpc_coordinate. Returns false if it is malformed. */
bool network_coordinate_read(struct span value, struct network_coordinate *coordinate);

/* Returns the estimated round-trip time between two members, in seconds. */
double network_coordinate_distance(const struct network_coordinate *a,
                                   const struct network_coordinate *b);

#endif
