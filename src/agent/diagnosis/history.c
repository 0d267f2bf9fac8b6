/* Three arrays of variable-length records, which reading merges by time. A full array is compacted
 * in place. That frees a quarter of it, so the cost per entry is constant. */
#include "history.h"

#include "effect.h"
#include "utf8.h"

#include <stdlib.h>

enum {
    FREED_SHARE = 4,    /* a compaction frees 1/4 of a log */
    NOISY_SHARE = 64,   /* a source that fills more than 1/64 of a log is noisy */
    TALLIES = 512,      /* hash buckets for finding the noisy sources */
    NOISY_GAPS_MAX = 8, /* noisy sources per log whose gaps are remembered by name */
    GAP_NAME_SIZE_MAX = 128,
};

/* Followed by the name, the detail and the text. Records are not aligned. */
struct record {
    uint32_t time, began;
    uint32_t source; /* a hash of what the entry is about */
    uint16_t detail_size, text_size;
    uint8_t name_size;
    uint8_t kind : 6, urgent : 1, has_text : 1;
};

/* Entries of one noisy source have been dropped. */
struct gap {
    uint32_t source;
    uint32_t until; /* the first second with no dropped entry; 0 if the gap is unused */
    uint8_t name_size;
    uint8_t name[GAP_NAME_SIZE_MAX];
};

struct log {
    uint8_t *bytes; /* owned */
    size_t capacity, size;
    uint32_t complete_from; /* before this second, entries of any source may be missing */
    struct gap gaps[NOISY_GAPS_MAX];
};

/* Entries of the same second are read in this order. */
enum log_id { LOG_OF_MEMBERS, LOG_OF_FINDINGS, LOG_OF_EVENTS, LOGS };

struct history {
    struct log logs[LOGS];
};

struct history *history_new(void)
{
    static const size_t capacities[LOGS] = {HISTORY_MEMBERS_SIZE, HISTORY_FINDINGS_SIZE,
                                            HISTORY_EVENTS_SIZE};
    struct history *history = calloc(1, sizeof *history);
    for (int i = 0; history && i < LOGS; i++) {
        history->logs[i].capacity = capacities[i];
        history->logs[i].bytes = malloc(capacities[i]);
        if (!history->logs[i].bytes) {
            history_free(history);
            return NULL;
        }
    }
    return history;
}

void history_free(struct history *history)
{
    for (int i = 0; history && i < LOGS; i++)
        free(history->logs[i].bytes);
    free(history);
}

/* --- records --- */

static struct record record_at(const struct log *log, size_t position)
{
    struct record record;
    memcpy(&record, log->bytes + position, sizeof record);
    return record;
}

static size_t record_size(const struct record *record)
{
    return sizeof *record + record->name_size + record->detail_size + record->text_size;
}

static struct span name_at(const struct log *log, size_t position)
{
    return span_make(log->bytes + position + sizeof(struct record),
                     record_at(log, position).name_size);
}

/* --- compaction --- */

/* The source that dominates a hash bucket, found by a weighted majority vote. */
struct tally {
    uint32_t source;
    uint32_t bytes; /* a lower bound of its size; later, how much of it is to be dropped */
};

/* Decides how many bytes each noisy source gives up, so that together they free about `needed`. */
static void tally_noisy_sources(const struct log *log, size_t needed, struct tally *tallies)
{
    for (size_t position = 0; position < log->size;) {
        const struct record record = record_at(log, position);
        struct tally *tally = &tallies[record.source % TALLIES];
        uint32_t size = (uint32_t)record_size(&record);
        if (tally->source == record.source)
            tally->bytes += size;
        else if (tally->bytes >= size)
            tally->bytes -= size;
        else
            *tally = (struct tally){record.source, size - tally->bytes};
        position += size;
    }
    uint32_t allowed = (uint32_t)(log->capacity / NOISY_SHARE);
    uint64_t excess = 0;
    for (int i = 0; i < TALLIES; i++) {
        tallies[i].bytes = tallies[i].bytes > allowed ? tallies[i].bytes - allowed : 0;
        excess += tallies[i].bytes;
    }
    for (int i = 0; excess > needed && i < TALLIES; i++)
        tallies[i].bytes = (uint32_t)(((uint64_t)tallies[i].bytes * needed + excess - 1) / excess);
}

/* If there are too many gaps, the oldest one loses its name. */
static void note_gap(struct log *log, const struct record *record, struct span name)
{
    struct gap *gap = log->gaps;
    for (int i = 0; i < NOISY_GAPS_MAX; i++) {
        if (log->gaps[i].until > 0 && log->gaps[i].source == record->source) {
            log->gaps[i].until = record->time + 1;
            return;
        }
        gap = log->gaps[i].until < gap->until ? &log->gaps[i] : gap;
    }
    if (gap->until > log->complete_from)
        log->complete_from = gap->until;
    name = utf8_prefix(name, GAP_NAME_SIZE_MAX);
    *gap = (struct gap){record->source, record->time + 1, (uint8_t)name.size, {}};
    memcpy(gap->name, name.data, name.size);
}

/* Drops the oldest entries of the noisy sources, and returns the bytes freed. */
static size_t drop_noise(struct log *log, size_t needed)
{
    struct tally tallies[TALLIES] = {};
    size_t kept = 0, size;
    tally_noisy_sources(log, needed, tallies);
    for (size_t position = 0; position < log->size; position += size) {
        const struct record record = record_at(log, position);
        struct tally *tally = &tallies[record.source % TALLIES];
        size = record_size(&record);
        if (tally->source == record.source && tally->bytes > 0) {
            tally->bytes -= tally->bytes < size ? tally->bytes : (uint32_t)size;
            note_gap(log, &record, name_at(log, position));
            continue;
        }
        memmove(log->bytes + kept, log->bytes + position, size);
        kept += size;
    }
    size_t freed = log->size - kept;
    log->size = kept;
    return freed;
}

static void drop_oldest(struct log *log, size_t needed)
{
    size_t freed = 0;
    while (freed < needed && freed < log->size) {
        const struct record record = record_at(log, freed);
        if (record.time >= log->complete_from)
            log->complete_from = record.time + 1;
        freed += record_size(&record);
    }
    log->size -= freed;
    memmove(log->bytes, log->bytes + freed, log->size);
}

/* Quiet sources lose nothing as long as the noisy ones can free half of the usual amount. */
static void compact(struct log *log)
{
    size_t needed = log->capacity / FREED_SHARE, freed = drop_noise(log, needed);
    if (freed < needed / 2)
        drop_oldest(log, needed - freed);
}

/* --- adding --- */

static enum log_id log_of(enum history_kind kind)
{
    if (kind >= HISTORY_FINDING_START)
        return LOG_OF_FINDINGS;
    return kind >= HISTORY_USER_EVENT ? LOG_OF_EVENTS : LOG_OF_MEMBERS;
}

/* FNV-1a. A collision only makes two sources share their allowance. */
static uint32_t hash_more(uint32_t hash, struct span text, bool skip_digits)
{
    for (size_t i = 0; i < text.size; i++)
        if (!skip_digits || text.data[i] < '0' || text.data[i] > '9')
            hash = (hash ^ text.data[i]) * 16777619U;
    return hash;
}

/* Events that are numbered, such as "job-17" and "job-18", count as one source. */
static uint32_t source_of(const struct history_entry *entry, struct span name)
{
    uint32_t hash = hash_more(2166136261U, name, log_of(entry->kind) == LOG_OF_EVENTS);
    return hash_more(hash, entry->subject, false);
}

static void append(struct log *log, const void *data, size_t size)
{
    if (size > 0)
        memcpy(log->bytes + log->size, data, size);
    log->size += size;
}

void history_add(struct history *history, const struct history_entry *entry)
{
    struct log *log = &history->logs[log_of(entry->kind)];
    struct span name = utf8_prefix(entry->name, HISTORY_NAME_SIZE_MAX);
    struct span detail = utf8_prefix(entry->detail, HISTORY_DETAIL_SIZE_MAX);
    struct span text = utf8_prefix(entry->text, HISTORY_DETAIL_SIZE_MAX);
    const struct record record = {.time = entry->time,
                                  .began = entry->began,
                                  .source = source_of(entry, name),
                                  .detail_size = (uint16_t)detail.size,
                                  .name_size = (uint8_t)name.size,
                                  .text_size = (uint16_t)text.size,
                                  .kind = entry->kind & 0x3f,
                                  .has_text = entry->has_text,
                                  .urgent = entry->urgent};
    if (log->capacity - log->size < record_size(&record))
        compact(log);
    append(log, &record, sizeof record);
    append(log, name.data, name.size);
    append(log, detail.data, detail.size);
    append(log, text.data, text.size);
}

/* --- reading --- */

static const char *kind_name(enum history_kind kind)
{
    static const char *const names[] = {
        [HISTORY_RESTART] = "member-restart",
        [HISTORY_MOVE] = "member-move",
        [HISTORY_USER_EVENT] = "user",
        [HISTORY_QUERY] = "query",
        [HISTORY_ROLLOUT] = "rollout",
        [HISTORY_FINDING_START] = "finding-start",
        [HISTORY_FINDING_UPDATE] = "finding-update",
        [HISTORY_FINDING_END] = "finding-end",
    };
    return kind < HISTORY_RESTART ? member_event_name((enum member_event_type)kind) : names[kind];
}

static void write_entry(const struct log *log, size_t position, int64_t offset,
                        struct json_writer *json)
{
    const struct record record = record_at(log, position);
    struct span name = name_at(log, position);
    json_begin_object(json);
    json_field_time(json, "time", record.time + offset);
    json_field_text(json, "event", kind_name((enum history_kind)record.kind));
    json_field_string(json, "name", name);
    if (record.detail_size > 0)
        json_field_string(json, "detail", span_make(name.data + name.size, record.detail_size));
    if (record.has_text)
        json_field_string(json, "text",
                          span_make(name.data + name.size + record.detail_size, record.text_size));
    if (record.kind >= HISTORY_FINDING_START) {
        json_field_bool(json, "urgent", record.urgent);
        json_field_time(json, "began", record.began + offset);
    }
    json_end_object(json);
}

/* Returns the log whose next entry is the oldest, or LOGS if all have been read. */
static int next_log(const struct history *history, const size_t positions[LOGS])
{
    int next = LOGS;
    uint32_t oldest = 0;
    for (int i = 0; i < LOGS; i++) {
        if (positions[i] == history->logs[i].size)
            continue;
        uint32_t time = record_at(&history->logs[i], positions[i]).time;
        if (next == LOGS || time < oldest) {
            next = i;
            oldest = time;
        }
    }
    return next;
}

/* `gap` is NULL if entries of any source are missing. */
static void write_gap(enum log_id log, const struct gap *gap, int64_t until,
                      struct json_writer *json)
{
    static const char *const log_names[LOGS] = {"members", "findings", "events"};
    json_begin_object(json);
    json_field_text(json, "log", log_names[log]);
    if (gap)
        json_field_string(json, "name", span_make(gap->name, gap->name_size));
    else
        json_field_null(json, "name");
    json_field_time(json, "until", until);
    json_end_object(json);
}

/* Returns the time from which nothing is missing. */
static uint32_t write_gaps(const struct history *history, uint32_t start, int64_t offset,
                           struct json_writer *json)
{
    uint32_t complete = start;
    json_begin_array(json);
    for (int id = 0; id < LOGS; id++) {
        const struct log *log = &history->logs[id];
        if (log->complete_from > 0)
            write_gap((enum log_id)id, NULL, log->complete_from + offset, json);
        complete = log->complete_from > complete ? log->complete_from : complete;
        for (const struct gap *gap = log->gaps; gap < log->gaps + NOISY_GAPS_MAX; gap++) {
            if (gap->until > log->complete_from)
                write_gap((enum log_id)id, gap, gap->until + offset, json);
            complete = gap->until > complete ? gap->until : complete;
        }
    }
    json_end_array(json);
    return complete;
}

void history_write_json(const struct history *history, uint32_t start, uint32_t from,
                        int64_t offset, struct json_writer *json)
{
    size_t positions[LOGS] = {};
    json_field_time(json, "since", start + offset);
    json_key(json, "history");
    json_begin_array(json);
    for (int next; (next = next_log(history, positions)) < LOGS;) {
        const struct record record = record_at(&history->logs[next], positions[next]);
        if (record.time >= from)
            write_entry(&history->logs[next], positions[next], offset, json);
        positions[next] += record_size(&record);
    }
    json_end_array(json);
    json_key(json, "gaps");
    uint32_t complete = write_gaps(history, start, offset, json);
    json_field_time(json, "complete_since", complete + offset);
}
