/* Gets local user events off the machine before their sender is told that they were accepted.
 *
 * An event can wait for the overlay's rate limit, or for up to a gossip interval among Serf agents,
 * and a crash in that time would lose it. Making the client wait for the round would limit it to a
 * few events per second. Instead, a direct copy is sent ahead of the round, and the members that
 * receive it rebroadcast it like any other. Events that are sent together share a datagram.
 *
 * The direct copies are not charged to event_bandwidth. They cannot outrun it for long, because
 * local events are refused while the overlay's queue is full. */
#ifndef SERF_EVENT_HANDOFF_H
#define SERF_EVENT_HANDOFF_H

#include "packet.h"

struct serf;

/* Adds an encoded local event to the next direct datagram, and sends the previous one if it is full.
 * Call it after the event has been queued for broadcast. */
void event_handoff_add(struct serf *serf, struct span message);

/* Sends the events that were added. Implements serf_send_events. */
void event_handoff_flush(struct serf *serf);

#endif
