/* The records of cron jobs, as the file and as the notes of a peer. The input is one file, and also a
 * series of notes, each after its length in a byte. The member then answers a call. */
#include "cron.h"
#include "cron_status.h"

#include <assert.h>

constexpr struct cron_clock START = {.now = 1000, .wall = 1'800'000'000'000};

static struct standing get_standing(void *)
{
    return (struct standing){STANDING_ALONE, STANDING_FIRST};
}

static void send_note(void *, struct span, struct span note)
{
    assert(note.size > 0);
}

static void do_nothing(void *)
{
}

static void check_table(struct cron *cron)
{
    const struct cron_view view = {.table = &cron->table, .serf = cron->serf, .now = START.wall};
    struct cron_status status;
    for (size_t position = 0; cron_status_next(&view, &position, &status);)
        assert(*status.key.name && status.latest.number > 0);
    for (size_t i = 1; i < cron->table.count; i++)
        assert(cron_key_compare(&cron->table.jobs[i - 1].record.key,
                                &cron->table.jobs[i].record.key) < 0);
}

/* What a member has accepted, it must be able to save and to pass on. */
static void check_round_trip(const struct cron *cron)
{
    BUFFER(file, 1 << 20);
    struct cron_record record;
    uint64_t seen;
    cron_write(cron, &file);
    struct msgpack_reader reader = msgpack_reader_of(buffer_span(&file));
    for (size_t i = 0; i < cron->table.count; i++) {
        bool is_readable = cron_record_read(&reader, &record, &seen);
        assert(is_readable && record.run.number == cron->table.jobs[i].record.run.number);
    }
}

static void call_and_wait(struct cron *cron)
{
    const struct rpc_cron call = {
        .action = CRON_CALL, .caller = 1, .time = START.wall, .name = span_text("backup")};
    struct rpc_cron_response response;
    for (uint64_t elapsed = 0; elapsed < 8 * CRON_HEARTBEAT_MS; elapsed += CRON_HEARTBEAT_MS) {
        const struct cron_clock clock = {START.now + elapsed, START.wall + elapsed};
        if (elapsed < 2 * CRON_HEARTBEAT_MS)
            cron_handle_request(cron, clock, &call, &response);
        cron_advance(cron, clock);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t seed[RANDOM_SEED_SIZE];
    const struct cron_driver driver = {
        .standing = get_standing, .send = send_note, .save = do_nothing, .changed = do_nothing};
    struct serf_config config;
    struct intern_pool pool;
    struct cron cron;
    serf_config_init_agent(&config, swim_config_lan);
    config.driver_flags = VSN_FLAG_ARBITER;
    config.swim.name = span_text("self");
    endpoint_from_text(&config.swim.advertise, "10.0.0.1", 7946);
    intern_init(&pool, &(struct siphash_key){});
    struct serf *serf = serf_new(&config, &pool, seed, 1, IGNORED_ERROR);
    cron_init(&cron, &driver, serf, seed);

    cron_restore(&cron, START, span_make(data, size));
    for (size_t at = 0; at < size && data[at] < size - at; at += 1 + data[at]) {
        const struct effect note = {.kind = EFFECT_NOTE,
                                    .note = span_make(data + at + 1, data[at])};
        cron_handle_effect(&cron, START, &note);
    }
    check_table(&cron);
    call_and_wait(&cron);
    check_table(&cron);
    check_round_trip(&cron);

    cron_fini(&cron);
    serf_free(serf);
    intern_fini(&pool);
    return 0;
}
