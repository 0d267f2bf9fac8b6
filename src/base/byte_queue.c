/* A chunked byte queue (see byte_queue.h). Chunks grow with the queue, so that a short reply takes
 * little memory and a long run of small records takes few allocations. */
#include "byte_queue.h"

#include <assert.h>
#include <stdlib.h>

enum { CHUNK_SIZE_MIN = 960, CHUNK_GROWTH_MAX = 16 * 1024 };

struct byte_chunk {
    struct byte_chunk *next;
    size_t start, end, capacity; /* the queued bytes are data[start..end) */
    uint8_t data[];
};

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

void byte_queue_fini(struct byte_queue *queue)
{
    byte_queue_consume(queue, queue->size);
}

static bool append_chunk(struct byte_queue *queue, const uint8_t *data, size_t size)
{
    size_t usual = smaller(CHUNK_SIZE_MIN + queue->size, CHUNK_GROWTH_MAX);
    size_t capacity = size > usual ? size : usual;
    struct byte_chunk *chunk = malloc(sizeof *chunk + capacity);
    if (!chunk)
        return false;
    *chunk = (struct byte_chunk){.end = size, .capacity = capacity};
    memcpy(chunk->data, data, size);
    *(queue->last ? &queue->last->next : &queue->first) = chunk;
    queue->last = chunk;
    return true;
}

bool byte_queue_append(struct byte_queue *queue, struct span bytes)
{
    struct byte_chunk *last = queue->last;
    size_t fits = last ? smaller(bytes.size, last->capacity - last->end) : 0;
    if (fits < bytes.size && !append_chunk(queue, bytes.data + fits, bytes.size - fits))
        return false;
    if (fits > 0) {
        memcpy(last->data + last->end, bytes.data, fits);
        last->end += fits;
    }
    queue->size += bytes.size;
    return true;
}

size_t byte_queue_peek(const struct byte_queue *queue, struct span *parts, size_t capacity)
{
    size_t count = 0;
    for (const struct byte_chunk *at = queue->first; at && count < capacity; at = at->next)
        parts[count++] = span_make(at->data + at->start, at->end - at->start);
    return count;
}

void byte_queue_consume(struct byte_queue *queue, size_t size)
{
    assert(size <= queue->size);
    queue->size -= size;
    struct byte_chunk *chunk;
    while ((chunk = queue->first) && size >= chunk->end - chunk->start) {
        size -= chunk->end - chunk->start;
        queue->first = chunk->next;
        free(chunk);
    }
    if (chunk)
        chunk->start += size;
    else
        queue->last = NULL;
}
