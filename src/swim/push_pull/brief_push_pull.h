/* Brief push/pulls: two members that agree do not exchange their lists.
 *
 * A list grows with the members and their tags, and in a calm cluster, merging it changes nothing.
 * A periodic push/pull therefore starts with a *list sum* instead of the live members. If the
 * responder has the same sum, both merge the rest of the state as usual: the clocks, the user events
 * and the members that have departed. Otherwise neither merges anything, and the initiator at once
 * starts a full push/pull with the same peer. So a difference heals in the same period as it would
 * without this module.
 *
 * The digests in acks (state_digest.h) cannot take the place of that sum. They have only 16 bits,
 * and leave out what changes without a member event, such as incarnations and the times of intents.
 *
 * The request has the form of a fetch (meta_fetch.h) of its own sender. HashiCorp Serf never gets
 * it, and a reply without a sum counts as a difference.
 * anti_entropy.c decides when a push/pull may be brief.
 *
 * A brief request is padded to a full TCP segment, because in an idle cluster nothing else reveals an
 * MTU black hole. */
#ifndef SWIM_BRIEF_PUSH_PULL_H
#define SWIM_BRIEF_PUSH_PULL_H

#include "stream_table.h"

/* Returns the list sum for the request on an outgoing stream, or 0 if that must be a full one. Takes
 * time linear in the size of the list, and overwrites swim->scratch. */
uint64_t brief_push_pull_sum_for(struct swim *swim, const struct swim_stream *stream);

/* Sends the request, with a sum that is not 0, on a stream that has just connected. Returns false if
 * memory runs out. */
bool brief_push_pull_send_request(struct swim *swim, struct swim_stream *stream, uint64_t sum);

/* Handle the complete message in the stream's reader. Both close the stream. */
void brief_push_pull_on_request(struct swim *swim, const struct swim_stream *stream);
void brief_push_pull_on_reply(struct swim *swim, const struct swim_stream *stream);

#endif
