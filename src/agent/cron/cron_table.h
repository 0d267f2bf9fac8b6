/* The records of the cluster's cron jobs. Every agent has all of them.
 *
 * A record has the latest run that has started, and the result of the run that has ended last. Each
 * part only moves forward, so records can be merged in any order, and all members end up with the
 * same. Times are Unix milliseconds. The number of a run is the time at which it was claimed, but it
 * grows even if a clock is set back. */
#ifndef CRON_CRON_TABLE_H
#define CRON_CRON_TABLE_H

#include "cron_protocol.h"
#include "msgpack.h"
#include "serf.h"

constexpr uint64_t CRON_NUMBER_MAX = UINT64_C(1) << 47; /* also the limit for times */

/* Members can add their last jobs at the same moment, and a forgotten job keeps its record. */
constexpr size_t CRON_TABLE_MAX = 2 * CRON_JOBS_MAX;

/* The selection in a record of 0.17.0, which knows a job only by its name. Such a record also comes
 * back from that release's agents for each job of ours, and must not count as a second job. */
#define CRON_SELECTION_UNKNOWN "?"

/* A job is its name and its selection, so that two sites do not skip each other's runs. */
struct cron_key {
    char name[CRON_NAME_SIZE];
    char selection[CRON_NAME_SIZE]; /* such as "-service=web -tag=site=east", or empty */
};

struct cron_run {
    uint64_t number;
    uint64_t time; /* of its call */
    char member[MEMBER_NAME_SIZE_MAX + 1];
};

struct cron_result {
    /* The number is that up to which all runs have ended. It is not the run's own if runs have
     * overlapped, and 0 if none has ended. */
    struct cron_run run;
    uint64_t ended, duration, status;
    bool has_exited; /* otherwise it was interrupted, and the previous two fields are 0 */
};

struct cron_record {
    struct cron_key key;
    struct cron_run run; /* its member is the job's owner */
    /* While runs overlap there, the time of the oldest that is still going. Otherwise 0. */
    uint64_t overlap_since;
    struct cron_result result;
    uint64_t succeeded; /* the time of the latest successful run, or 0 */
    uint64_t forgotten; /* the number up to which `serf run -forget` has retired the runs, or 0 */
};

/* A record, and what only this member knows about it. */
struct cron_job {
    struct cron_record record;
    uint64_t seen;    /* the number of the latest run when the previous local call ended */
    uint64_t tracked; /* that of the latest run which cron_runs.c knows of */
    bool is_unannounced;
};

/* Zero-initialize before use. A pointer to a job is valid until the next merge or expiry. */
struct cron_table {
    struct cron_job *jobs; /* owned; sorted by key */
    size_t count;
};

/* Writes a name or a selection as a key has it. A long one ends in a hash. */
void cron_key_shorten(struct span text, char shortened[CRON_NAME_SIZE]);
int cron_key_compare(const struct cron_key *a, const struct cron_key *b);

void cron_table_fini(struct cron_table *table);

/* Returns NULL if there is no such job. */
struct cron_job *cron_table_find(const struct cron_table *table, const struct cron_key *key);
/* The same for the job with this key's name and CRON_SELECTION_UNKNOWN. */
struct cron_job *cron_table_find_without_selection(const struct cron_table *table,
                                                   const struct cron_key *key);

/* Returns the next job with this name after `previous`, which starts as NULL. */
struct cron_job *cron_table_next_named(const struct cron_table *table, const char *name,
                                       struct cron_job *previous);

/* Returns whether the job has a record, or fewer than CRON_JOBS_MAX others do. Forgotten jobs do not
 * count. */
bool cron_table_has_space(const struct cron_table *table, const struct cron_key *key);

/* Merges a record, and returns its job. Returns NULL if the record has expired or is superseded, if
 * the table is full, or if memory runs out. */
struct cron_job *cron_table_merge(struct cron_table *table, const struct cron_record *record,
                                  uint64_t now);

/* Removes the jobs that have not run for CRON_RECORD_DAYS. */
void cron_table_expire(struct cron_table *table, uint64_t now);

/* Returns a hash that changes with every record. */
uint64_t cron_table_digest(const struct cron_table *table);

/* Writes a msgpack array. Only the file has `seen`, so pass 0 for a note. */
void cron_record_write(const struct cron_record *record, uint64_t seen, struct buffer *out);
/* Returns false if the next value is no valid record. Further elements are ignored. */
bool cron_record_read(struct msgpack_reader *reader, struct cron_record *record, uint64_t *seen);

/* Starts the record's next run. */
void cron_record_add_run(struct cron_record *record, struct span member, uint64_t time,
                         uint64_t now);

/* Returns the result of a run whose member has gone. That member's own report outranks it. */
struct cron_result cron_run_interrupted(const struct cron_run *run);

/* Returns whether a run's member has been away for longer than the restart of an agent. */
bool cron_run_is_abandoned(const struct cron_run *run, const struct serf *serf);

static inline bool cron_record_is_running(const struct cron_record *record)
{
    return record->run.number > record->result.run.number;
}

static inline bool cron_record_is_forgotten(const struct cron_record *record)
{
    return record->run.number <= record->forgotten;
}

static inline bool cron_key_has_selection(const struct cron_key *key)
{
    return strcmp(key->selection, CRON_SELECTION_UNKNOWN) != 0;
}

static inline uint64_t cron_later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

#endif
