/* Encodes a member as it appears in RPC responses and member events (agent specification, 4.4). */
#ifndef AGENT_MEMBER_RECORD_H
#define AGENT_MEMBER_RECORD_H

#include "member_history.h"

/* Appends one record to `out`, or marks `out` as failed if it does not fit. `scratch` is
 * overwritten. `history` adds the fields Since and Failures; pass NULL to omit them, as events
 * do. */
void member_record_append(struct buffer *out, struct buffer *scratch,
                          const struct member_view *member,
                          const struct member_history_entry *history);

#endif
