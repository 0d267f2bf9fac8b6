/* The membership state machine: how alive, suspect and dead messages change a member (memberlist
 * specification, 7.7). Gossip, push/pull and the local failure detector all go through it.
 *
 * A higher incarnation wins, and at the same incarnation dead overrides suspect, which overrides
 * alive. An accepted message is rebroadcast and reported to the Serf layer. A message about the
 * local member is refuted instead. If memory runs out, the message is dropped. */
#ifndef SWIM_STATE_H
#define SWIM_STATE_H

#include "swim.h"

/* Adds the local member to the table and sets core->self. Returns false if memory runs out. */
bool state_add_local_member(struct swim *swim, struct span name, struct span meta);

/* Validates and applies an alive message received from `from`. Returns whether it was an arrival:
 * the member is new, has returned, or has moved. */
bool state_apply_alive(struct swim *swim, const struct endpoint *from,
                       const struct alive_message *alive, bool rebroadcast);

/* Apply a suspect or dead message. If it came from a peer, the caller has validated its
 * incarnation. A dead message whose reporter is the member itself means that the member left. */
void state_apply_suspect(struct swim *swim, const struct suspect_message *suspect);
void state_apply_dead(struct swim *swim, const struct suspect_message *dead);

/* Revives a dead member at the address in `identity`, if `incarnation` is higher than its own. */
void state_revive_at(struct swim *swim, uint32_t member, const struct identity *identity,
                     uint32_t incarnation);

/* Removes from this layer the members that have been dead or left for longer than
 * gossip_to_the_dead_time. The Serf layer may keep them in the table. */
void state_reap(struct swim *swim);

/* Returns whether an alive message about another member would be ignored, whatever its metadata. */
bool state_is_old_news(const struct swim *swim, uint32_t member, const struct endpoint *address,
                       uint32_t incarnation);

#endif
