/* Notes: datagrams from one driver to another, which the core carries without reading them.
 *
 * A note travels as the question of a ping (swim_ask), because an agent that does not know notes
 * then ignores it without logging an error. One that knows them withholds the ack, so a note costs
 * its receiver no traffic. Notes are neither repeated nor ordered. */
#ifndef SERF_NOTES_H
#define SERF_NOTES_H

#include "buffer.h"

struct serf;

/* Implements serf_send_note. */
void notes_send(struct serf *serf, struct span name, struct span note);

/* Delivers a note, and withholds the ack by marking `answer` as failed. Returns false if the question
 * is no note. */
bool notes_receive(struct serf *serf, struct span question, struct buffer *answer);

#endif
