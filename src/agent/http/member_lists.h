/* The JSON bodies of /v1/members and /v1/coordinates.
 *
 * A list is written in chunks as the client reads it, so that a large cluster needs no large
 * buffer. The member table may change between chunks, so a list is not an atomic snapshot. */
#ifndef HTTP_MEMBER_LISTS_H
#define HTTP_MEMBER_LISTS_H

#include "json_writer.h"
#include "member_history.h"
#include "serf.h"

enum member_list_kind {
    /* {"members": [...]} as in `serf members -format=json`, plus "since" and "failures" */
    MEMBER_LIST_STATUS,
    /* {"coordinates": [{"name", "vector", "error", "adjustment", "height"}]} */
    MEMBER_LIST_COORDINATES,
};

struct member_list;

/* Borrows `serf` and `history`. Release the result with free(). Returns NULL if memory runs out. */
struct member_list *member_list_new(enum member_list_kind kind, const struct serf *serf,
                                    const struct member_history *history);

/* An http_body_producer whose state is the list. Appends the next chunk, and returns false if it
 * was the last. */
bool member_list_write_chunk(void *state, struct buffer *out);

/* Writes the fields "name", "addr", "port", "tags" and "status" into an open object. */
void member_write_fields(struct json_writer *json, const struct member_view *member);

#endif
