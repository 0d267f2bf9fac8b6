/* Builds the struct cserf_key_report that the program sees, from the core's report or from an RPC
 * response. */
#ifndef LIB_LIB_KEY_ANSWER_H
#define LIB_LIB_KEY_ANSWER_H

#include "serf.h"

#include <cserf/types.h>

/* A struct cserf_key_report, together with the memory that it points to. */
struct key_answer {
    struct cserf_key_report report; /* points to the two arrays below */
    struct cserf_key *keys;         /* both arrays and their strings are owned */
    struct cserf_key_message *messages;
    bool failed; /* memory ran out while adding an entry */
};

/* Returns an empty report with capacity for this many keys and messages, or NULL if memory runs
 * out. */
struct key_answer *key_answer_new(size_t keys, size_t messages);
void key_answer_free(struct key_answer *answer); /* NULL is ignored */

/* Add a copy of an entry, which must fit in the capacity. If memory runs out, they set `failed`. */
void key_answer_add_key(struct key_answer *answer, struct span key, uint32_t nodes,
                        uint32_t primary_nodes);
void key_answer_add_message(struct key_answer *answer, struct span node, struct span text);

/* Converts a report from the core. Returns NULL if memory runs out. */
struct key_answer *key_answer_of(const struct key_report *report);

#endif
