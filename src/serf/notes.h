/* Notes: datagrams from one driver to another, which the core carries without reading them.
 *
 * A note travels as the question of a ping (swim_ask), because an agent that does not know notes
 * would log any other kind of message as unknown. Such an agent acknowledges the ping, and one that
 * knows them does not. So a note costs its receiver no traffic, and an ack tells the sender that it
 * was not understood. Notes are neither repeated nor ordered. */
#ifndef SERF_NOTES_H
#define SERF_NOTES_H

#include "buffer.h"

struct serf;

/* Implements serf_send_note. */
uint32_t notes_send(struct serf *serf, struct span name, struct span note);

/* Delivers a note, and withholds the ack by marking `answer` as failed. Returns false if the question
 * is no note. */
bool notes_receive(struct serf *serf, struct span question, struct buffer *answer);

/* Reports an ack that nothing else has claimed, because it may be that of a note. */
void notes_take_ack(struct serf *serf, uint32_t sequence);

#endif
