/* The JSON bodies of /v1/members and /v1/coordinates.
 *
 * A list is written in chunks as the client reads it, so that a large cluster needs no large
 * buffer. The member table may change between chunks, so a list is not an atomic snapshot. */
#ifndef HTTP_MEMBER_LISTS_H
#define HTTP_MEMBER_LISTS_H

#include "json_writer.h"
#include "member_list_state.h"
#include "metrics.h"
#include "msgpack.h"
#include "serf.h"

enum member_list_kind {
    /* {"self", "member_list", "members": [...]}, on both http_addr and rpc_addr. A member has the
     * fields of member_write, plus "protocol", "since" and "failures". */
    MEMBER_LIST_STATUS,
    /* {"coordinates": [{"name", "vector", "error", "adjustment", "height"}]} */
    MEMBER_LIST_COORDINATES,
};

/* All pointers are borrowed. */
struct member_list {
    enum member_list_kind kind;
    const struct serf *serf;
    struct agent_metrics *metrics;
    enum member_list_state state;
    /* Returns whether a member is listed. If it is NULL, all are. */
    bool (*selects)(const void *selection, const struct member_view *member);
    const void *selection;
    /* Unless it is NULL, only the members whose names it reads are listed. */
    struct msgpack_reader *names;
    bool one_per_chunk; /* every member ends a chunk */

    /* The progress from one chunk to the next. It starts zeroed. */
    struct json_writer json;
    uint32_t position;
};

/* An http_body_producer whose state is the list. Appends the next chunk, and returns false if it
 * was the last. */
bool member_list_write_chunk(void *state, struct buffer *out);

/* Writes the fields "self" and "member_list" into an open object. */
void member_list_write_view(struct json_writer *json, const struct serf *serf,
                            enum member_list_state state);

/* Writes the fields "name", "addr", "port", "tags" and "status" into an open object. */
void member_write_fields(struct json_writer *json, const struct member_view *member);

/* Writes a member as an object with those fields, plus "ip", "healthy" and "services". */
void member_write(struct json_writer *json, const struct member_view *member);

#endif
