/* A FIFO queue of bytes, stored in a list of chunks. Unlike a buffer, it never moves its contents,
 * and releases memory as it drains. A zeroed struct is an empty queue, which holds no memory. */
#ifndef BASE_BYTE_QUEUE_H
#define BASE_BYTE_QUEUE_H

#include "span.h"

struct byte_queue {
    struct byte_chunk *first, *last;
    size_t size; /* the owner must limit it */
};

/* Discards the contents, and leaves an empty queue. */
void byte_queue_fini(struct byte_queue *queue);

/* Copies `bytes` to the end. If memory runs out, returns false and changes nothing. */
bool byte_queue_append(struct byte_queue *queue, struct span bytes);

/* Describes the front of the queue in up to `capacity` nonempty spans, and returns their number.
 * They are valid until their bytes are consumed. */
size_t byte_queue_peek(const struct byte_queue *queue, struct span *parts, size_t capacity);

/* Removes the first `size` bytes, which the queue must hold. */
void byte_queue_consume(struct byte_queue *queue, size_t size);

#endif
