/* Keeps large metadata (meta.h) out of a join with a peer that may reject it.
 *
 * Members shorten their metadata only once they know of such a peer, and one that has failed never
 * does. But an older cserf would start with those members missing, and a merge delegate refuses a
 * whole join because of one entry. So the state of such a join is *short*: it has the short form of
 * each member, and omits those that have none. Other push/pulls are merged entry by entry, and need
 * no such care. */
#ifndef SWIM_SHORT_STATE_H
#define SWIM_SHORT_STATE_H

#include "stream_table.h"

/* Returns whether the state that is about to be sent on this join's stream must be short. */
bool short_state_is_needed(const struct swim *swim, const struct swim_stream *stream);

/* Returns how many members a short state omits. */
uint32_t short_state_count_omitted(const struct swim *swim);

/* Appends the entry, if any, of a member with large metadata. */
void short_state_write_member(const struct member_record *record, enum node_state state,
                              struct buffer *out);

/* Call at the end of a join for which a short state was sent. Offers the peer the rest. */
void short_state_follow_up(struct swim *swim, const struct swim_stream *stream);

#endif
