/* A ring of pointers to records. Each record is one allocation, with its name and text. */
#include "event_backlog.h"

#include <assert.h>
#include <stdlib.h>

static void evict_oldest(struct event_backlog *backlog)
{
    assert(backlog->ring && backlog->oldest < backlog->next);
    struct backlog_record *record = backlog->ring[backlog->oldest++ % BACKLOG_RECORDS_MAX];
    backlog->bytes -= record->name.size + record->text.size;
    free(record);
}

static void evict_all(struct event_backlog *backlog)
{
    while (backlog->oldest < backlog->next)
        evict_oldest(backlog);
}

void event_backlog_fini(struct event_backlog *backlog)
{
    evict_all(backlog);
    free(backlog->ring);
    *backlog = (struct event_backlog){};
}

void event_backlog_lose(struct event_backlog *backlog)
{
    evict_all(backlog);
    backlog->oldest = ++backlog->next;
}

static struct span copy_to(uint8_t *place, struct span bytes)
{
    if (bytes.size > 0)
        memcpy(place, bytes.data, bytes.size);
    return span_make(place, bytes.size);
}

void event_backlog_append(struct event_backlog *backlog, const struct backlog_record *record)
{
    size_t size = record->name.size + record->text.size;
    if (!backlog->ring)
        backlog->ring = calloc(BACKLOG_RECORDS_MAX, sizeof(struct backlog_record *));
    struct backlog_record *copy =
        backlog->ring && size <= BACKLOG_BYTES_MAX ? malloc(sizeof *copy + size) : NULL;
    if (!copy) {
        event_backlog_lose(backlog);
        return;
    }
    *copy = *record;
    copy->name = copy_to((uint8_t *)(copy + 1), record->name);
    copy->text = copy_to((uint8_t *)(copy + 1) + record->name.size, record->text);
    while (backlog->next - backlog->oldest == BACKLOG_RECORDS_MAX ||
           backlog->bytes + size > BACKLOG_BYTES_MAX)
        evict_oldest(backlog);
    backlog->ring[backlog->next++ % BACKLOG_RECORDS_MAX] = copy;
    backlog->bytes += size;
}

const struct backlog_record *event_backlog_at(const struct event_backlog *backlog, uint64_t number)
{
    assert(backlog->oldest <= number && number < backlog->next);
    return backlog->ring[number % BACKLOG_RECORDS_MAX];
}
