/* Tells the members on our side of a healed partition that the other side had declared them dead.
 *
 * Their applications need to know, because the others have taken over their work. But a dead message
 * is gossiped only briefly, and a dead member is forgotten after gossip_to_the_dead_time. The only
 * remaining evidence is the first state from the other side, which lacks those members. Only one
 * of them sees it, so that one sends each of the others the dead message that it has missed. */
#ifndef SWIM_DEATH_NOTICE_H
#define SWIM_DEATH_NOTICE_H

#include "swim.h"

/* Call it after merging a push/pull `message` that omits the local member or lists it as dead. The
 * `was_dropped` hook decides whether that is due to an outage. */
void death_notice_on_state(struct swim *swim, struct span message);

#endif
