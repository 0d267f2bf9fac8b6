/* Two ring buffers of variable-length records. A record is a time (4 bytes), a kind (1 byte), the
 * length of the name (1 byte) and the name. Reading merges the two rings by time. */
#include "history.h"

#include <stdlib.h>

enum { RECORD_HEADER_SIZE = 6 };

struct ring {
    uint8_t *bytes; /* owned */
    size_t capacity, start, size;
};

struct history {
    struct ring rings[2]; /* [0] member events, [1] user events and queries */
};

struct history *history_new(void)
{
    struct history *history = calloc(1, sizeof *history);
    if (!history)
        return NULL;
    history->rings[0] =
        (struct ring){.bytes = malloc(HISTORY_MEMBERS_SIZE), .capacity = HISTORY_MEMBERS_SIZE};
    history->rings[1] =
        (struct ring){.bytes = malloc(HISTORY_EVENTS_SIZE), .capacity = HISTORY_EVENTS_SIZE};
    if (history->rings[0].bytes && history->rings[1].bytes)
        return history;
    history_free(history);
    return NULL;
}

void history_free(struct history *history)
{
    if (!history)
        return;
    free(history->rings[0].bytes);
    free(history->rings[1].bytes);
    free(history);
}

static uint8_t byte_at(const struct ring *ring, size_t position)
{
    return ring->bytes[(ring->start + position) % ring->capacity];
}

static void read_header(const struct ring *ring, size_t position, struct history_entry *entry)
{
    uint8_t header[RECORD_HEADER_SIZE];
    for (size_t i = 0; i < sizeof header; i++)
        header[i] = byte_at(ring, position + i);
    entry->time = read_u32(header);
    entry->kind = (enum history_kind)header[4];
    entry->name.size = header[5];
}

static void append(struct ring *ring, const uint8_t *data, size_t size)
{
    for (size_t i = 0; i < size; i++)
        ring->bytes[(ring->start + ring->size++) % ring->capacity] = data[i];
}

void history_add(struct history *history, enum history_kind kind, struct span name, uint32_t time)
{
    struct ring *ring = &history->rings[kind >= HISTORY_USER_EVENT];
    if (name.size > HISTORY_NAME_SIZE_MAX)
        name.size = HISTORY_NAME_SIZE_MAX;
    while (ring->capacity - ring->size < RECORD_HEADER_SIZE + name.size) {
        struct history_entry oldest;
        read_header(ring, 0, &oldest);
        ring->start = (ring->start + RECORD_HEADER_SIZE + oldest.name.size) % ring->capacity;
        ring->size -= RECORD_HEADER_SIZE + oldest.name.size;
    }
    const uint8_t header[RECORD_HEADER_SIZE] = {(uint8_t)(time >> 24), (uint8_t)(time >> 16),
                                                (uint8_t)(time >> 8),  (uint8_t)time,
                                                (uint8_t)kind,         (uint8_t)name.size};
    append(ring, header, sizeof header);
    append(ring, name.data, name.size);
}

void history_walk_begin(struct history_walk *walk, const struct history *history, uint32_t since)
{
    *walk = (struct history_walk){.history = history};
    for (int i = 0; i < 2; i++) {
        struct history_entry entry;
        while (walk->position[i] < history->rings[i].size) {
            read_header(&history->rings[i], walk->position[i], &entry);
            if (entry.time >= since)
                break;
            walk->position[i] += RECORD_HEADER_SIZE + entry.name.size;
        }
    }
}

bool history_walk_next(struct history_walk *walk, struct history_entry *entry)
{
    int next = -1;
    for (int i = 0; i < 2; i++) {
        struct history_entry first;
        if (walk->position[i] >= walk->history->rings[i].size)
            continue;
        read_header(&walk->history->rings[i], walk->position[i], &first);
        if (next < 0 || first.time < entry->time) {
            *entry = first;
            next = i;
        }
    }
    if (next < 0)
        return false;
    const struct ring *ring = &walk->history->rings[next];
    for (size_t i = 0; i < entry->name.size; i++)
        walk->name[i] = byte_at(ring, walk->position[next] + RECORD_HEADER_SIZE + i);
    entry->name.data = walk->name;
    walk->position[next] += RECORD_HEADER_SIZE + entry->name.size;
    return true;
}
