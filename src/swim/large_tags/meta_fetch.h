/* Receives summaries (alive_summary.h), and fetches the large metadata that they stand for.
 *
 * If the hash is that of the metadata in the table, or of the packed metadata that came with it, the
 * summary is a complete alive message. A refutation therefore needs nothing but UDP. Otherwise the
 * receiver asks the sender for that one member over TCP, and gossips the summary only once it can
 * answer the same question.
 *
 * A failed fetch is not retried, but falls back on UDP (meta_repeat.h). Gossip also repeats each
 * summary from several senders, and state digests reveal what is still missing after that.
 *
 * Metadata that does not fit into a datagram even when it is packed needs TCP. A peer that can open
 * no connections learns of such a change only when another member starts a push/pull with it, so a
 * drain can arrive after the restart that it was meant to precede. If only the owner accepts no
 * connections, it starts a push/pull once no peer has fetched its change for half a second. */
#ifndef SWIM_META_FETCH_H
#define SWIM_META_FETCH_H

#include "stream_table.h"

enum {
    META_FETCHES_MAX = 32, /* at once; half of the streams that are reserved for dialing */
    /* Well above the largest batch of a deploy. Later gossip or a push/pull brings the rest. */
    META_FETCHES_WAITING_MAX = 256,
};

struct waiting_fetch;

struct meta_fetches {
    struct waiting_fetch *waiting; /* owned; a list, the oldest first */
};

/* Starts the waiting fetches for which there is a stream now. Call it when a connection has failed.
 * It may close other fetches. */
void meta_fetch_resume(struct swim *swim);

/* Does the same, and lets overdue fetches fall back on UDP. Call it once per probe interval. */
void meta_fetch_on_tick(struct swim *swim);
void meta_fetch_fini(struct swim *swim);

/* Handles the encoded summary in a datagram. `packed` is the metadata that came with it, if any. */
void meta_fetch_on_summary(struct swim *swim, const struct endpoint *from, struct span encoded,
                           struct span packed);

/* Sends the request on a stream that has just connected. Returns false if memory runs out. */
bool meta_fetch_send_request(struct swim *swim, const struct swim_stream *stream);

/* Answer a request for the named member, or apply a reply. Both close the stream. */
void meta_fetch_on_request(struct swim *swim, const struct swim_stream *stream, struct span name);
void meta_fetch_on_reply(struct swim *swim, const struct swim_stream *stream);

#endif
