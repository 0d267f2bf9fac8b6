/* The inputs and the timers of the state machine in cron.h, and the changes of its table. */
#include "cron_internal.h"

#include "array.h"
#include "peer_selection.h"
#include "text_map.h"

#include <ctype.h>
#include <stdlib.h>

/* A run counts as interrupted after this many upkeeps without a heartbeat. Counting them instead of
 * the time keeps an agent that was frozen from blaming its callers. */
constexpr unsigned SILENCE_MAX = 3;
constexpr uint64_t UPKEEPS_PER_DIGEST = 6;
constexpr size_t MESSAGE_SIZE_MAX = 4096;

void cron_init(struct cron *cron, const struct cron_driver *driver, const struct serf *serf,
               const uint8_t *seed)
{
    *cron = (struct cron){.driver = *driver, .serf = serf, .upkeep_at = UINT64_MAX};
    random_init(&cron->random, seed);
    buffer_init(&cron->message, MESSAGE_SIZE_MAX);
    cron_notes_init(cron);
}

void cron_fini(struct cron *cron)
{
    cron_table_fini(&cron->table);
    free(cron->calls);
    buffer_fini(&cron->message);
    buffer_fini(&cron->announcement);
}

struct span cron_own_name(const struct cron *cron)
{
    struct member_view self;
    serf_local_member(cron->serf, &self);
    return self.name;
}

bool cron_is_own(const struct cron *cron, const struct cron_run *run)
{
    return span_equal_text(cron_own_name(cron), run->member);
}

/* --- timers --- */

static void need_upkeep(struct cron *cron)
{
    if (cron->upkeep_at == UINT64_MAX)
        cron->upkeep_at = cron->clock.now + CRON_HEARTBEAT_MS;
}

static void save(struct cron *cron)
{
    cron->is_unsaved = false;
    cron->driver.save(cron->driver.context);
}

static void do_upkeep(struct cron *cron)
{
    cron_table_expire(&cron->table, cron->clock.wall);
    for (size_t i = cron->call_count; i-- > 0;) {
        struct cron_call *call = &cron->calls[i];
        if (++call->silence > SILENCE_MAX && call->number > 0)
            cron_runs_end(cron, call, (struct cron_result){});
        else if (call->silence > SILENCE_MAX)
            cron_remove_call(cron, call);
    }
    if (++cron->upkeeps % UPKEEPS_PER_DIGEST == 0) {
        cron_notes_send_digest(cron);
        if (cron->is_unsaved)
            save(cron);
    }
    cron->upkeep_at = UINT64_MAX;
    if (cron->table.count > 0 || cron->call_count > 0)
        need_upkeep(cron);
}

uint64_t cron_next_deadline(const struct cron *cron)
{
    return cron->announce_at < cron->upkeep_at ? cron->announce_at : cron->upkeep_at;
}

void cron_advance(struct cron *cron, struct cron_clock clock)
{
    cron->clock = clock;
    if (cron->upkeep_at <= clock.now)
        do_upkeep(cron);
    if (cron->announce_at <= clock.now)
        cron_notes_announce(cron);
}

/* --- records --- */

struct cron_record cron_record_of(const struct cron *cron, const struct cron_key *key)
{
    const struct cron_job *job = cron_table_find(&cron->table, key);
    return job ? job->record : (struct cron_record){.key = *key};
}

static struct cron_job *merge(struct cron *cron, const struct cron_record *record)
{
    bool was_empty = cron->table.count == 0;
    struct cron_job *job = cron_table_merge(&cron->table, record, cron->clock.wall);
    need_upkeep(cron);
    cron->is_unsaved = true;
    cron->driver.changed(cron->driver.context);
    if (job && was_empty) /* so that `serf setup` sees that there are records to discard */
        save(cron);
    return job;
}

void cron_receive(struct cron *cron, const struct cron_record *record)
{
    struct cron_job *job = merge(cron, record);
    if (job)
        cron_runs_track(cron, job);
}

void cron_publish(struct cron *cron, const struct cron_record *record)
{
    struct cron_job *job = merge(cron, record);
    if (!job)
        return;
    job->is_unannounced = true;
    job->tracked = job->record.run.number;
    if (cron->announcement.size == 0)
        cron->announce_at = cron->clock.now;
    save(cron);
}

void cron_write(const struct cron *cron, struct buffer *out)
{
    for (size_t i = 0; i < cron->table.count; i++)
        cron_record_write(&cron->table.jobs[i].record, cron->table.jobs[i].seen, out);
}

bool cron_restore(struct cron *cron, struct cron_clock clock, struct span contents)
{
    struct msgpack_reader reader = msgpack_reader_of(contents);
    struct cron_record record;
    uint64_t seen;
    cron->clock = clock;
    while (msgpack_rest(&reader).size > 0) {
        if (!cron_record_read(&reader, &record, &seen))
            return false;
        struct cron_job *job = cron_table_merge(&cron->table, &record, clock.wall);
        if (!job)
            continue;
        job->seen = seen;
        cron_runs_track(cron, job);
        need_upkeep(cron);
    }
    return true;
}

/* --- calls --- */

struct cron_call *cron_add_call(struct cron *cron, struct cron_call call)
{
    call.heard_at = cron->clock.wall;
    if (cron->call_count == CRON_CALLS_MAX ||
        !array_append(&cron->calls, &cron->call_count, &call, sizeof call))
        return NULL;
    need_upkeep(cron);
    return &cron->calls[cron->call_count - 1];
}

void cron_remove_call(struct cron *cron, struct cron_call *call)
{
    *call = cron->calls[--cron->call_count];
}

struct cron_call *cron_hear_caller(struct cron *cron, uint64_t caller)
{
    for (size_t i = 0; i < cron->call_count; i++)
        if (cron->calls[i].caller == caller) {
            cron->calls[i].silence = 0;
            cron->calls[i].heard_at = cron->clock.wall;
            return &cron->calls[i];
        }
    return NULL;
}

/* --- requests --- */

static int by_key(const void *a, const void *b)
{
    return strcmp(((const struct text_pair *)a)->key, ((const struct text_pair *)b)->key);
}

/* The order of -tag and the case of -service make no difference. Returns false if the request has
 * no name or malformed tags. */
static bool read_key(const struct rpc_cron *request, struct cron_key *key)
{
    SCOPED(text_map_fini) struct text_map tags = {};
    BUFFER(text, 2 * RPC_REQUEST_SIZE_MAX);
    struct rpc_walker walker;
    if (!rpc_map_open(&walker, request->tags))
        return false;
    for (struct span tag, pattern; rpc_map_next(&walker, &tag, &pattern);)
        if (tags.count == PEER_SELECTION_TAGS_MAX || !text_map_set(&tags, tag, pattern))
            return false;
    if (tags.count > 1)
        qsort(tags.pairs, tags.count, sizeof *tags.pairs, by_key);
    for (size_t i = 0; i < request->service.size; i++)
        buffer_printf(&text, i == 0 ? " -service=%c" : "%c", tolower(request->service.data[i]));
    for (size_t i = 0; i < tags.count; i++)
        buffer_printf(&text, " -tag=%s=%s", tags.pairs[i].key, tags.pairs[i].value);
    cron_key_shorten(request->name, key->name);
    cron_key_shorten(request->caller > 0 ? span_trim_start(buffer_span(&text), " ")
                                         : span_text(CRON_SELECTION_UNKNOWN),
                     key->selection);
    return *key->name && !text.failed;
}

/* Without a selection, this retires all jobs of that name. */
static enum cron_answer forget(struct cron *cron, const struct cron_key *key)
{
    enum cron_answer answer = CRON_FAIL;
    for (size_t i = cron->table.count; i-- > 0;) {
        struct cron_record record = cron->table.jobs[i].record;
        if (strcmp(record.key.name, key->name) != 0 ||
            (*key->selection && cron_key_compare(&record.key, key) != 0))
            continue;
        record.forgotten = cron_later(record.run.number, cron->clock.wall);
        cron_publish(cron, &record);
        answer = CRON_DONE;
    }
    if (answer == CRON_FAIL)
        buffer_append_text(&cron->message, "there is no such cron job; `serf status` lists them");
    return answer;
}

static void begin(struct cron *cron, const struct cron_key *key, struct rpc_cron_response *response)
{
    struct cron_record record = cron_record_of(cron, key);
    cron_record_add_run(&record, cron_own_name(cron), cron->clock.wall, cron->clock.wall);
    cron_receive(cron, &record);
    cron_publish(cron, &record);
    response->number = record.run.number;
    response->time = record.run.time;
}

const char *cron_handle_request(struct cron *cron, struct cron_clock clock,
                                const struct rpc_cron *request, struct rpc_cron_response *response)
{
    static const char invalid[] =
        "Invalid cron request: it needs a Name, a known Action, and numbers up to 2^47";
    struct cron_key key;
    cron->clock = clock;
    buffer_reset(&cron->message);
    *response = (struct rpc_cron_response){.answer = CRON_DONE};
    if (!read_key(request, &key) || request->number > CRON_NUMBER_MAX ||
        request->time > CRON_NUMBER_MAX || request->duration > CRON_NUMBER_MAX ||
        request->delay > CRON_NUMBER_MAX)
        return invalid;
    if (request->action == CRON_CALL && request->caller > 0)
        response->answer = (uint8_t)cron_rule_apply(cron, &key, request, response);
    else if ((request->action == CRON_HEARTBEAT || request->action == CRON_END) && request->number)
        cron_runs_continue(cron, &key, request);
    else if (request->action == CRON_FORGET)
        response->answer = (uint8_t)forget(cron, &key);
    else if (request->action == CRON_BEGIN)
        begin(cron, &key, response);
    else
        return invalid;
    response->message = buffer_span(&cron->message);
    return NULL;
}
