/* Tracks how long the agent has been unreachable. */
#include "agent_outage.h"

#include "duration.h"
#include "loop.h"
#include "time_units.h"

#include <assert.h>
#include <poll.h>

/* An attempt that starts just before the deadline still gets this long, so that an agent that is
 * back in time can complete the handshake. */
#define ATTEMPT_MIN_NS (200 * NANOSECONDS_PER_MS)

bool agent_outage_begin(struct agent_outage *outage)
{
    assert(outage->timeout >= 0);
    if (outage->active)
        return false;
    outage->active = true;
    outage->deadline =
        outage->timeout == AGENT_TIMEOUT_NONE ? RPC_WAIT : loop_now() + (uint64_t)outage->timeout;
    return true;
}

void agent_outage_end(struct agent_outage *outage)
{
    outage->active = false;
}

bool agent_outage_is_expired(const struct agent_outage *outage)
{
    return outage->active && loop_now() >= outage->deadline;
}

void agent_outage_pause(const struct agent_outage *outage, int milliseconds)
{
    assert(outage->active);
    uint64_t until = loop_now() + (uint64_t)milliseconds * NANOSECONDS_PER_MS;
    poll(NULL, 0, loop_milliseconds_until(until < outage->deadline ? until : outage->deadline));
}

struct rpc_client *agent_outage_connect(const struct agent_outage *outage,
                                        const struct client_options *options, bool *may_recover,
                                        struct buffer *error)
{
    struct rpc_open_failure failure;
    uint64_t deadline = outage->active ? outage->deadline : RPC_WAIT;
    uint64_t earliest = loop_now() + ATTEMPT_MIN_NS;
    struct rpc_client *client = client_open(options, deadline > earliest ? deadline : earliest,
                                            &failure, error, IGNORED_ERROR);
    if (may_recover)
        *may_recover = !client && failure.may_recover;
    return client;
}

int agent_outage_give_up(const struct agent_outage *outage, struct buffer *error)
{
    if (outage->timeout == 0)
        advise("the agent has stopped, or this command was too slow for it");
    else
        advise("the agent did not return within %s (-agent-timeout): %s",
               DURATION_TEXT(outage->timeout), buffer_text(error));
    return 1;
}
