/* Keeps, merges and encodes the records of cron jobs (see cron_table.h). */
#include "cron_table.h"

#include "array.h"
#include "job_tags.h"
#include "siphash.h"
#include "time_units.h"
#include "utf8.h"

#include <stdio.h>
#include <stdlib.h>

constexpr uint64_t LIFETIME_MS = CRON_RECORD_DAYS * UINT64_C(86'400'000);
constexpr uint64_t ABANDONED_NS = 30 * NANOSECONDS_PER_S;
constexpr uint32_t FIELDS = 21;
constexpr uint32_t FIELDS_WITHOUT_SELECTION = 16;

/* --- the table --- */

void cron_key_shorten(struct span text, char shortened[CRON_NAME_SIZE])
{
    char hash[JOB_NAME_SIZE] = "";
    if (text.size >= CRON_NAME_SIZE) {
        job_name_of_hash(text, SPAN_EMPTY, hash);
        text = utf8_prefix(text, CRON_NAME_SIZE - 1 - strlen(hash));
    }
    snprintf(shortened, CRON_NAME_SIZE, "%.*s%s", SPAN_PRINT(text), hash);
}

int cron_key_compare(const struct cron_key *a, const struct cron_key *b)
{
    int order = strcmp(a->name, b->name);
    return order != 0 ? order : strcmp(a->selection, b->selection);
}

void cron_table_fini(struct cron_table *table)
{
    free(table->jobs);
    *table = (struct cron_table){};
}

/* Returns the position of the first job whose key is not less than this one. */
static size_t position_of(const struct cron_table *table, const struct cron_key *key)
{
    size_t low = 0, high = table->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (cron_key_compare(&table->jobs[middle].record.key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct cron_job *cron_table_find(const struct cron_table *table, const struct cron_key *key)
{
    size_t at = position_of(table, key);
    bool is_found = at < table->count && cron_key_compare(&table->jobs[at].record.key, key) == 0;
    return is_found ? &table->jobs[at] : NULL;
}

struct cron_job *cron_table_find_without_selection(const struct cron_table *table,
                                                   const struct cron_key *key)
{
    struct cron_key unknown = {.selection = CRON_SELECTION_UNKNOWN};
    memcpy(unknown.name, key->name, sizeof unknown.name);
    return cron_table_find(table, &unknown);
}

struct cron_job *cron_table_next_named(const struct cron_table *table, const char *name,
                                       struct cron_job *previous)
{
    struct cron_key first = {};
    cron_key_shorten(span_text(name), first.name);
    size_t at = previous ? (size_t)(previous - table->jobs) + 1 : position_of(table, &first);
    bool is_found = at < table->count && strcmp(table->jobs[at].record.key.name, name) == 0;
    return is_found ? &table->jobs[at] : NULL;
}

bool cron_table_has_space(const struct cron_table *table, const struct cron_key *key)
{
    size_t count = 0;
    for (size_t i = 0; i < table->count; i++)
        count += !cron_record_is_forgotten(&table->jobs[i].record);
    return count < CRON_JOBS_MAX || cron_table_find(table, key) ||
           cron_table_find_without_selection(table, key);
}

static void erase(struct cron_table *table, struct cron_job *job)
{
    memmove(job, job + 1, (size_t)(&table->jobs[--table->count] - job) * sizeof *job);
}

/* In a full table, a forgotten job gives way to one that runs. */
static struct cron_job *insert(struct cron_table *table, const struct cron_record *record)
{
    for (size_t i = 0; table->count == CRON_TABLE_MAX && i < table->count; i++)
        if (cron_record_is_forgotten(&table->jobs[i].record) && !cron_record_is_forgotten(record))
            erase(table, &table->jobs[i]);
    if (table->count == CRON_TABLE_MAX)
        return NULL;
    struct cron_job *jobs = array_extend(table->jobs, table->count, sizeof *jobs);
    if (!jobs)
        return NULL;
    table->jobs = jobs;
    size_t at = position_of(table, &record->key);
    memmove(&jobs[at + 1], &jobs[at], (table->count++ - at) * sizeof *jobs);
    jobs[at] = (struct cron_job){.record = *record};
    return &jobs[at];
}

/* A record of 0.17.0 can lack a run, if it only says that a call was missed. */
static bool has_expired(const struct cron_record *record, uint64_t now)
{
    return record->run.number == 0 || record->run.time + LIFETIME_MS < now;
}

/* Both sides of a partition can use the same number, so the member's name settles ties. */
static bool is_later(const struct cron_run *a, uint64_t a_time, const struct cron_run *b,
                     uint64_t b_time)
{
    if (a->number != b->number)
        return a->number > b->number;
    return a_time != b_time ? a_time > b_time : strcmp(a->member, b->member) > 0;
}

/* Finds the job that a record without a selection is about: the one with the same run, or else with
 * an earlier run on the same member. Returns false if only later runs are known. */
static bool find_by_run(const struct cron_table *table, const struct cron_record *record,
                        struct cron_job **found)
{
    bool is_superseded = false;
    for (struct cron_job *job = NULL;
         (job = cron_table_next_named(table, record->key.name, job));) {
        const struct cron_run *run = &job->record.run;
        if (run->number == record->run.number) {
            *found = job;
            return true;
        }
        is_superseded |= run->number > record->run.number;
        if (strcmp(run->member, record->run.member) == 0)
            *found = job;
    }
    return !is_superseded;
}

static void drop_superseded(struct cron_table *table, const struct cron_record *record)
{
    struct cron_job *job = cron_table_find_without_selection(table, &record->key);
    if (job && job->record.run.number <= record->run.number)
        erase(table, job);
}

struct cron_job *cron_table_merge(struct cron_table *table, const struct cron_record *record,
                                  uint64_t now)
{
    if (has_expired(record, now))
        return NULL;
    if (cron_key_has_selection(&record->key))
        drop_superseded(table, record);
    struct cron_job *job = cron_table_find(table, &record->key);
    if (!cron_key_has_selection(&record->key) && !find_by_run(table, record, &job))
        return NULL;
    if (!job)
        return insert(table, record);
    struct cron_record *own = &job->record;
    if (is_later(&record->run, record->run.time, &own->run, own->run.time)) {
        own->run = record->run;
        own->overlap_since = record->overlap_since;
    } else if (!is_later(&own->run, own->run.time, &record->run, record->run.time)) {
        own->overlap_since = cron_later(own->overlap_since, record->overlap_since);
    }
    own->forgotten = cron_later(own->forgotten, record->forgotten);
    /* 0.17.0 combines the run of one site with the result of another. */
    if (cron_key_has_selection(&own->key) && !cron_key_has_selection(&record->key) &&
        strcmp(record->result.run.member, own->run.member) != 0)
        return job;
    if (is_later(&record->result.run, record->result.ended, &own->result.run, own->result.ended))
        own->result = record->result;
    own->succeeded = cron_later(own->succeeded, record->succeeded);
    return job;
}

void cron_table_expire(struct cron_table *table, uint64_t now)
{
    for (size_t i = table->count; i-- > 0;)
        if (has_expired(&table->jobs[i].record, now))
            erase(table, &table->jobs[i]);
}

uint64_t cron_table_digest(const struct cron_table *table)
{
    uint64_t digest = 0;
    for (size_t i = 0; i < table->count; i++) {
        const struct cron_record *record = &table->jobs[i].record;
        const uint64_t numbers[] = {record->run.number, record->result.run.number,
                                    record->result.ended, record->succeeded, record->forgotten};
        for (size_t k = 0; k < sizeof numbers / sizeof *numbers; k++)
            digest = siphash(&(struct siphash_key){digest, numbers[k]},
                             span_text(k == 0 ? record->key.selection : record->key.name));
    }
    return digest;
}

/* --- the encoding --- */

static void write_run(const struct cron_run *run, struct buffer *out)
{
    msgpack_write_raw_text(out, run->member);
    msgpack_write_unsigned(out, run->number);
    msgpack_write_unsigned(out, run->time);
}

/* Only 0.17.0 reads the five constants. */
void cron_record_write(const struct cron_record *record, uint64_t seen, struct buffer *out)
{
    msgpack_write_array(out, FIELDS);
    msgpack_write_raw_text(out, record->key.name);
    msgpack_write_unsigned(out, record->succeeded);
    write_run(&record->run, out);
    msgpack_write_unsigned(out, 1);
    msgpack_write_bool(out, false);
    write_run(&record->result.run, out);
    msgpack_write_unsigned(out, record->result.duration);
    msgpack_write_unsigned(out, record->result.status);
    msgpack_write_bool(out, record->result.has_exited);
    write_run(&(struct cron_run){}, out);
    msgpack_write_raw_text(out, record->key.selection);
    msgpack_write_unsigned(out, record->result.ended);
    msgpack_write_unsigned(out, record->forgotten);
    msgpack_write_unsigned(out, record->overlap_since);
    msgpack_write_unsigned(out, seen);
}

static bool read_text(struct msgpack_reader *reader, char *text, size_t size)
{
    struct span bytes;
    if (msgpack_read_bytes(reader, &bytes) != MSGPACK_OK || bytes.size >= size)
        return false;
    snprintf(text, size, "%.*s", SPAN_PRINT(bytes));
    return true;
}

static bool read_number(struct msgpack_reader *reader, uint64_t *number)
{
    return msgpack_read_unsigned(reader, CRON_NUMBER_MAX, number) == MSGPACK_OK;
}

static bool skip(struct msgpack_reader *reader, uint32_t count)
{
    while (count > 0 && msgpack_skip(reader) == MSGPACK_OK)
        count--;
    return count == 0;
}

static bool read_run(struct msgpack_reader *reader, struct cron_run *run)
{
    return read_text(reader, run->member, sizeof run->member) &&
           read_number(reader, &run->number) && read_number(reader, &run->time);
}

static bool read_result(struct msgpack_reader *reader, struct cron_result *result)
{
    return read_run(reader, &result->run) && read_number(reader, &result->duration) &&
           msgpack_read_unsigned(reader, UINT8_MAX, &result->status) == MSGPACK_OK &&
           msgpack_read_bool(reader, &result->has_exited) == MSGPACK_OK;
}

bool cron_record_read(struct msgpack_reader *reader, struct cron_record *record, uint64_t *seen)
{
    struct cron_result *result = &record->result;
    uint32_t count;
    *record = (struct cron_record){.key.selection = CRON_SELECTION_UNKNOWN};
    *seen = 0;
    if (msgpack_read_array(reader, &count) != MSGPACK_OK ||
        !read_text(reader, record->key.name, CRON_NAME_SIZE) || !*record->key.name ||
        !read_number(reader, &record->succeeded) || !read_run(reader, &record->run) ||
        !skip(reader, 2) || !read_result(reader, result) || !skip(reader, 3))
        return false;
    result->ended = result->run.time + result->duration + result->has_exited;
    if (count == FIELDS_WITHOUT_SELECTION)
        return result->ended <= CRON_NUMBER_MAX;
    return count >= FIELDS && read_text(reader, record->key.selection, CRON_NAME_SIZE) &&
           read_number(reader, &result->ended) && read_number(reader, &record->forgotten) &&
           read_number(reader, &record->overlap_since) && read_number(reader, seen) &&
           skip(reader, count - FIELDS);
}

/* --- runs --- */

void cron_record_add_run(struct cron_record *record, struct span member, uint64_t time,
                         uint64_t now)
{
    struct cron_run *run = &record->run;
    run->number = cron_later(cron_later(run->number, record->forgotten) + 1, now);
    run->time = time;
    record->overlap_since = 0;
    snprintf(run->member, sizeof run->member, "%.*s", SPAN_PRINT(member));
}

struct cron_result cron_run_interrupted(const struct cron_run *run)
{
    return (struct cron_result){.run = *run, .ended = run->time};
}

bool cron_run_is_abandoned(const struct cron_run *run, const struct serf *serf)
{
    struct member_view member;
    if (!serf_find_member(serf, span_text(run->member), &member))
        return true;
    return member.status != STATUS_ALIVE && member.age >= ABANDONED_NS;
}
