/* The members in an RPC response, sorted by name. An agent sends them in hash table order, which
 * would differ from one call to the next. */
#ifndef RPC_MEMBER_LIST_H
#define RPC_MEMBER_LIST_H

#include "rpc_message.h"

struct member_list {
    struct rpc_member *members; /* owned */
    size_t count;
    struct buffer answer; /* a copy of the response, which the members' spans point into */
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
#endif
