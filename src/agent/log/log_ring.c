/* The ring reuses the memory of the line that it evicts, so a busy log rarely allocates. */
#include "log_ring.h"

#include <assert.h>
#include <stdlib.h>

enum {
    CAPACITY_STEP = 64,
    PREFIX_SIZE = 28, /* charged per line for the time and level added on replay */
};

void log_line_fini(struct log_line *line)
{
    free(line->bytes);
    *line = (struct log_line){};
}

bool log_line_set(struct log_line *line, time_t time, enum log_level level, struct span text)
{
    size_t size = text.size < LOG_LINE_SIZE_MAX ? text.size : LOG_LINE_SIZE_MAX;
    size_t capacity = (size / CAPACITY_STEP + 1) * CAPACITY_STEP;
    if (line->capacity < size || line->capacity > 2 * capacity) {
        log_line_fini(line);
        line->bytes = malloc(capacity);
        if (!line->bytes)
            return false;
        line->capacity = capacity;
    }
    if (size > 0)
        memcpy(line->bytes, text.data, size);
    line->size = size;
    line->time = time;
    line->level = level;
    return true;
}

static size_t cost_of(const struct log_line *line)
{
    return line->size + PREFIX_SIZE;
}

static void drop_oldest(struct log_ring *ring)
{
    ring->bytes -= cost_of(&ring->lines[ring->start]);
    ring->start = (ring->start + 1) % LOG_RING_LINES;
    ring->count--;
}

void log_ring_add(struct log_ring *ring, time_t time, enum log_level level, struct span text)
{
    if (ring->count == LOG_RING_LINES)
        drop_oldest(ring);
    struct log_line *line = &ring->lines[(ring->start + ring->count) % LOG_RING_LINES];
    if (!log_line_set(line, time, level, text))
        return;
    ring->count++;
    ring->bytes += cost_of(line);
    while (ring->bytes > LOG_RING_BYTES_MAX) {
        struct log_line *oldest = &ring->lines[ring->start];
        drop_oldest(ring);
        log_line_fini(oldest);
    }
}

const struct log_line *log_ring_at(const struct log_ring *ring, size_t index)
{
    assert(index < ring->count);
    return &ring->lines[(ring->start + index) % LOG_RING_LINES];
}

void log_ring_fini(struct log_ring *ring)
{
    for (size_t i = 0; i < LOG_RING_LINES; i++)
        log_line_fini(&ring->lines[i]);
}
