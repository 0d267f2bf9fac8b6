/* The driver of the state machine for cron jobs (see agent_cron.h). */
#include "agent_internal.h"

#include "files.h"
#include "persistent_file.h"
#include "state_file.h"
#include "unix_time.h"

#include <stdlib.h>
#include <sys/random.h>

constexpr size_t FILE_SIZE_MAX = CRON_TABLE_MAX * sizeof(struct cron_job) * 2;

static struct cron_clock read_clocks(void)
{
    return (struct cron_clock){.now = loop_now() / NANOSECONDS_PER_MS, .wall = unix_time_ms()};
}

static void set_timer(struct agent_cron *cron)
{
    uint64_t deadline = cron_next_deadline(&cron->machine);
    loop_timer_set(&cron->timer,
                   deadline == UINT64_MAX ? TIMER_NEVER : deadline * NANOSECONDS_PER_MS);
}

static void on_timer(void *context)
{
    struct agent_cron *cron = context;
    cron_advance(&cron->machine, read_clocks());
    set_timer(cron);
}

const char *agent_cron_handle_request(void *context, const struct rpc_cron *request,
                                      struct rpc_cron_response *response)
{
    struct agent_cron *cron = &((struct agent *)context)->cron;
    const char *error = cron_handle_request(&cron->machine, read_clocks(), request, response);
    set_timer(cron);
    return error;
}

void agent_cron_handle_effect(struct agent_cron *cron, const struct effect *effect)
{
    cron_handle_effect(&cron->machine, read_clocks(), effect);
    set_timer(cron);
}

/* --- what the state machine asks for --- */

static void send_note(void *context, struct span member, struct span note)
{
    const struct agent *agent = context;
    serf_send_note(node_core(agent->node), loop_now(), member, note);
}

static void save(void *context)
{
    const struct agent *agent = context;
    if (agent->cron.file)
        persistent_file_save(agent->cron.file);
}

static void on_changed(void *context)
{
    struct agent *agent = context;
    diagnosis_refresh(&agent->diagnosis);
}

/* --- the file --- */

static bool write_contents(void *context, struct buffer *out)
{
    const struct agent *agent = context;
    cron_write(&agent->cron.machine, out);
    return !out->failed;
}

static void on_written(void *context, const char *problem, bool outcome_changed)
{
    const struct agent *agent = context;
    if (problem && outcome_changed)
        agent_log_printf(agent->log, LOG_LEVEL_WARN,
                         "agent: Failed to save the records of cron jobs: %s", problem);
}

/* The peers have the records too, so a damaged file does not stop the agent. */
static void load(struct agent *agent)
{
    struct agent_cron *cron = &agent->cron;
    BUFFER(contents, FILE_SIZE_MAX);
    BUFFER(error, LOG_LINE_SIZE_MAX);
    if (file_read(cron->path, &contents, &error) &&
        !cron_restore(&cron->machine, read_clocks(), buffer_span(&contents)))
        buffer_printf(&error, "%s is damaged", cron->path);
    if (error.size > 0)
        agent_log_printf(agent->log, LOG_LEVEL_WARN,
                         "agent: Failed to restore the records of cron jobs: %s",
                         buffer_text(&error));
    set_timer(cron);
}

static bool open_file(struct agent *agent)
{
    struct agent_cron *cron = &agent->cron;
    bool may_exist;
    if (!state_file_choose_path(&agent->config, CRON_FILE_SUFFIX, &cron->path, &may_exist))
        return false;
    if (!cron->path || agent->config.check_only)
        return true;
    if (may_exist)
        load(agent);
    cron->file = persistent_file_new(
        &(struct persistent_file_config){.loop = agent->loop,
                                         .path = cron->path,
                                         .mode = STATE_FILE_MODE,
                                         .size_max = FILE_SIZE_MAX,
                                         .retry_delay = PERSISTENT_FILE_RETRY_DELAY_NS,
                                         .context = agent,
                                         .contents = write_contents,
                                         .written = on_written});
    return cron->file != NULL;
}

bool agent_cron_start(struct agent *agent, struct buffer *error)
{
    const struct cron_driver driver = {.context = agent,
                                       .standing = agent_standing,
                                       .send = send_note,
                                       .save = save,
                                       .changed = on_changed};
    uint8_t seed[RANDOM_SEED_SIZE];
    if (getrandom(seed, sizeof seed, 0) != sizeof seed)
        return buffer_refuse(error, "no random numbers are available");
    cron_init(&agent->cron.machine, &driver, node_serf(agent->node), seed);
    if (!loop_timer_init(&agent->cron.timer, agent->loop, on_timer, &agent->cron) ||
        !open_file(agent))
        return buffer_refuse(error, "out of memory");
    return true;
}

void agent_cron_stop(struct agent_cron *cron, uint64_t deadline)
{
    if (cron->file && cron->machine.is_unsaved)
        persistent_file_save(cron->file);
    if (cron->file)
        persistent_file_finish(cron->file, deadline, IGNORED_ERROR);
    persistent_file_free(cron->file);
    free(cron->path);
    loop_timer_fini(&cron->timer);
    cron_fini(&cron->machine);
}
