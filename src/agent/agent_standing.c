/* The driver of standing_watch.h (see agent_standing.h). */
#include "agent_internal.h"

#include "api_server.h"
#include "http_call.h"
#include "system_error.h"

#include <errno.h>
#include <sys/random.h>

static bool is_discovering(void *context)
{
    struct agent *agent = context;
    return readiness_is_discovering(&agent->readiness, &agent->lifecycle, agent->mdns);
}

static void on_probe_done(void *context, const struct http_response *, const char *error)
{
    struct standing_probe *probe = context;
    probe->pending = nullptr;
    if (!error)
        standing_watch_probe_accepted(&probe->standing->watch,
                                      (size_t)(probe - probe->standing->probes));
}

/* Nothing is sent, so the API server needs no account and no TLS. */
static void start_probe(void *context, size_t number, const struct endpoint *member)
{
    struct agent *agent = context;
    struct agent_standing *standing = &agent->standing;
    struct standing_probe *probe = &standing->probes[number];
    const struct http_call_config config = {
        .host = member ? ADDRESS_TEXT(member) : standing->witness.host,
        .port = member ? member->port : standing->witness.port,
        .timeout = CUT_OFF_ROUND_NS,
        .last_address = member ? nullptr : &standing->witness_address,
    };
    http_call_cancel(probe->pending);
    probe->standing = standing;
    probe->pending = http_call_start(agent->loop, &config, on_probe_done, probe);
}

static void write_log(void *context, enum log_level level, const char *text)
{
    const struct agent *agent = context;
    agent_log_write(agent->log, level, span_text(text));
}

void agent_standing_update(struct agent *agent)
{
    struct standing_watch *watch = &agent->standing.watch;
    if (!watch->serf)
        return;
    bool lacked_witness = standing_watch_lacks_witness(watch);
    uint64_t round_at = watch->round_at;
    if (standing_watch_update(watch, loop_now())) {
        api_server_check_members(agent->api);
        diagnosis_refresh(&agent->diagnosis);
    }
    if (watch->round_at != round_at)
        loop_timer_set(&agent->standing.round, watch->round_at);
    if (!lacked_witness && standing_watch_lacks_witness(watch))
        agent_log_printf(agent->log, LOG_LEVEL_WARN, "agent: " UNREACHABLE_API_SERVER_FORMAT,
                         agent->standing.witness.text);
}

static void on_round(void *agent)
{
    agent_standing_update(agent);
}

bool agent_standing_start(struct agent *agent, struct buffer *error)
{
    struct agent_standing *standing = &agent->standing;
    bool has_witness =
        !agent->config.check_only && kube_server_find(&standing->witness, nullptr, IGNORED_ERROR);
    const struct standing_driver driver = {.context = agent,
                                           .is_discovering = is_discovering,
                                           .probe = has_witness ? start_probe : nullptr,
                                           .log = write_log};
    uint8_t seed[RANDOM_SEED_SIZE];
    if (getrandom(seed, sizeof seed, 0) != sizeof seed)
        return buffer_refuse(error, "getrandom: %s", system_error_text(errno));
    if (!loop_timer_init(&standing->round, agent->loop, on_round, agent))
        return buffer_refuse(error, "out of memory");
    standing_watch_init(&standing->watch, &driver, node_serf(agent->node), seed);
    return true;
}

void agent_standing_stop(struct agent *agent)
{
    struct agent_standing *standing = &agent->standing;
    if (!standing->watch.serf)
        return;
    for (size_t i = 0; i < STANDING_PROBES_MAX; i++)
        http_call_cancel(standing->probes[i].pending);
    loop_timer_fini(&standing->round);
    *standing = (struct agent_standing){};
}

struct standing agent_standing(void *context)
{
    const struct standing_watch *watch = &((const struct agent *)context)->standing.watch;
    return watch->serf ? standing_watch_get(watch) : (struct standing){};
}

const char *agent_unreachable_witness(const struct agent *agent)
{
    const struct agent_standing *standing = &agent->standing;
    return standing_watch_lacks_witness(&standing->watch) ? standing->witness.text : nullptr;
}
