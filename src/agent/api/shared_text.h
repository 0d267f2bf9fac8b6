/* A long response that waits for its client, stored as a sequence of interned pieces.
 *
 * A member list can have megabytes, and hundreds of workers ask for it at the same moment. With one
 * piece for each member, their responses share the text of that member, whatever their filters
 * select, and each costs only a pointer per member. Unlike a list that is generated as the client
 * reads it, the response still shows a single moment, and its length is known in advance. */
#ifndef API_SHARED_TEXT_H
#define API_SHARED_TEXT_H

#include "buffer.h"
#include "intern.h"

/* To start an empty text, set `pool` and zero the rest. */
struct shared_text {
    struct intern_pool *pool; /* borrowed */
    struct atom **pieces;     /* owned, with a reference to those from `first` on */
    size_t first, count;
    size_t size; /* the bytes that remain */
    bool failed; /* a piece is missing */
};

/* Leaves a zeroed struct, and also accepts one. */
void shared_text_fini(struct shared_text *text);

/* Moves the contents of `piece` to the end of the text, and empties that buffer. Sets `failed` if
 * the buffer has failed or memory runs out. */
void shared_text_take(struct shared_text *text, struct buffer *piece);

/* Return and remove the first piece. The text must not be empty. */
struct span shared_text_peek(const struct shared_text *text);
void shared_text_consume(struct shared_text *text);

#endif
