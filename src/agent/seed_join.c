/* Passes the configured seed nodes to the core, and reports the result of -join as Serf does. */
#include "seed_join.h"

#include "log_format.h"

#include <stdlib.h>

enum { ERROR_SIZE_MAX = 64 * 1024 };

struct start_join {
    struct lifecycle *lifecycle;
    bool finished, succeeded;
    uint32_t count; /* seeds that answered */
    struct buffer *error;
};

/* Returns an array that the caller frees, or NULL if memory runs out. */
static struct span *address_spans(const struct text_list *list)
{
    struct span *spans = calloc(list->count + 1, sizeof *spans);
    for (size_t i = 0; spans && i < list->count; i++)
        spans[i] = span_text(list->values[i]);
    return spans;
}

static void on_joined(void *context, bool ok, uint32_t count, struct span error)
{
    struct start_join *join = context;
    struct lifecycle *lifecycle = join->lifecycle;
    join->finished = true;
    join->succeeded = ok && count > 0;
    join->count = count;
    buffer_append_span(join->error, error);
    join_log_end(lifecycle->config.log, count, error);
    if (!join->succeeded && lifecycle->phase == AGENT_STARTING)
        lifecycle_exit_without_leave(lifecycle);
    loop_stop(lifecycle->config.loop);
}

/* The join's state can live on the stack: this returns with the join pending only if the agent has
 * stopped, and then the loop never runs again. */
bool seed_join_at_start(struct lifecycle *lifecycle, struct buffer *error)
{
    const struct lifecycle_config *agent = &lifecycle->config;
    const struct agent_config *settings = agent->settings;
    size_t count = settings->start_join.count;
    if (count == 0)
        return true;
    struct span *addresses = address_spans(&settings->start_join);
    if (!addresses)
        return buffer_refuse(error, "Error joining the cluster: out of memory");
    BUFFER(join_error, ERROR_SIZE_MAX);
    struct start_join join = {.lifecycle = lifecycle, .error = &join_error};
    agent_log_notice(agent->log, "Joining cluster...(replay: %s)",
                     settings->replay_on_join ? "true" : "false");
    join_log_begin(agent->log, addresses, count, settings->replay_on_join);
    node_join(agent->node, addresses, count, settings->replay_on_join, on_joined, &join);
    while (lifecycle->phase != AGENT_STOPPING &&
           !(lifecycle->phase == AGENT_STARTING && join.finished))
        loop_run(agent->loop);
    bool joined = lifecycle->phase == AGENT_STARTING && join.succeeded;
    if (joined) {
        /* The core returns to these seeds if the member is ever alone. */
        serf_retry_join(node_core(agent->node), loop_now(), addresses, count,
                        &(struct retry_join){.joined = true, .watch = settings->retry_watch});
        agent_log_info(agent->log, "Join completed. Synced with %u initial agents", join.count);
    } else if (!join.succeeded &&
               !(lifecycle->phase == AGENT_STOPPING && lifecycle->exit_status == 0)) {
        buffer_append_span(error, buffer_span(&join_error));
    }
    free(addresses);
    return joined;
}

void seed_join_in_background(struct node *node, struct agent_log *log,
                             const struct agent_config *settings, bool replay)
{
    int64_t attempts = settings->retry_max_attempts;
    struct span *addresses = address_spans(&settings->retry_join);
    if (!addresses) {
        agent_log_printf(log, LOG_LEVEL_ERR, "agent: retry_join: out of memory");
        return;
    }
    if (attempts < 0)
        attempts = 0;
    if (attempts > UINT32_MAX)
        attempts = UINT32_MAX;
    struct retry_join options = {.interval = (uint64_t)settings->retry_interval,
                                 .max_attempts = (uint32_t)attempts,
                                 .replay = replay,
                                 .may_be_balanced = node_runs_in_pod(),
                                 .watch = settings->retry_watch};
    serf_retry_join(node_core(node), loop_now(), addresses, settings->retry_join.count, &options);
    free(addresses);
}
