/* Acquires, renews and releases the lease on a job (see job_lease.h). */
#include "job_lease.h"

#include "advice.h"
#include "client_requests.h"
#include "loop.h"
#include "rendezvous.h"

#include <sys/random.h>
#include <unistd.h>

/* A little less than a second, because the caller comes every half second. */
#define RENEW_INTERVAL_NS (900 * NANOSECONDS_PER_MS)
/* The wait after a failed attempt is random, so that two members do not keep splitting the vote. */
#define RETRY_DELAY_MAX_NS (500 * NANOSECONDS_PER_MS)

enum { MISSES_MAX = 3 };

void job_lease_init(struct job_lease *lease, const char *tag, uint64_t quorum, uint64_t stop_time)
{
    struct rendezvous_score hash = rendezvous_score(span_text(tag), SPAN_EMPTY);
    *lease = (struct job_lease){
        .request = {.name = (uint64_t)read_u32(hash.bytes) << 32 | read_u32(hash.bytes + 4),
                    .quorum = quorum < UINT32_MAX ? (uint32_t)quorum : UINT32_MAX,
                    .duration = JOB_LEASE_VALID_NS + JOB_LEASE_SLACK_NS + stop_time,
                    .stop_time = stop_time},
        .is_exclusive = tag != NULL,
    };
}

static bool call(struct rpc_client *client, const struct lease_request *request, uint64_t timeout,
                 enum lease_result *result, struct buffer *error)
{
    const struct rpc_lease body = {.action = (uint8_t)request->action,
                                   .duration = request->duration,
                                   .name = request->name,
                                   .quorum = request->quorum,
                                   .stop_time = request->stop_time,
                                   .token = request->token};
    struct rpc_lease_response response;
    if (!client_call(client, RPC_LEASE, &body, timeout, &rpc_lease_response_structure, &response,
                     error))
        return false;
    *result = (enum lease_result)response.result;
    return true;
}

void job_lease_check_agent(struct job_lease *lease, const struct client_options *options,
                           uint64_t timeout)
{
    const struct lease_request roll_call = {.action = LEASE_ROLL_CALL, .quorum = 1};
    struct rpc_open_failure failure;
    enum lease_result result;
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    lease->valid_until = 0;
    if (lease->request.quorum <= 1)
        return;
    SCOPED(client_close)
    struct rpc_client *client =
        client_open(options, loop_now() + timeout, &failure, &error, IGNORED_ERROR);
    lease->is_enforced = !client || call(client, &roll_call, timeout, &result, &error) ||
                         error.code != ERROR_UNSUPPORTED_COMMAND;
    if (!lease->is_enforced && !lease->said_unsupported)
        advise("the agent does not support leases, so -alive only counts the members that it "
               "lists, and two leaders can overlap during a network partition");
    lease->said_unsupported = !lease->is_enforced;
}

bool job_lease_is_valid(const struct job_lease *lease)
{
    return loop_now() < lease->valid_until;
}

bool job_lease_permits(const struct job_lease *lease)
{
    return !lease->is_enforced || job_lease_is_valid(lease);
}

bool job_lease_is_cut_off(const struct job_lease *lease)
{
    return lease->misses >= MISSES_MAX && !job_lease_permits(lease);
}

static uint64_t new_token(void)
{
    uint64_t token;
    if (getrandom(&token, sizeof token, 0) != sizeof token)
        token = loop_now() ^ (uint64_t)getpid() << 40;
    return token | 1;
}

/* An agent refuses the request while it leaves. It has then shortened the lease, so that ends. */
static bool is_still_connected(struct job_lease *lease, const struct rpc_client *client,
                               struct buffer *error)
{
    lease->valid_until = 0;
    if (rpc_client_failure(client) != RPC_CLIENT_REFUSED)
        return false;
    buffer_reset(error);
    return true;
}

bool job_lease_update(struct job_lease *lease, struct rpc_client *client, bool wanted,
                      uint64_t timeout, struct buffer *error)
{
    uint64_t began = loop_now();
    if (!lease->is_enforced || began < lease->next_request || (!wanted && lease->misses == 0))
        return true;
    struct lease_request *request = &lease->request;
    wanted = wanted && !lease->is_releasing;
    request->action = began < lease->valid_until ? LEASE_RENEW : LEASE_ACQUIRE;
    if (!wanted || !lease->is_exclusive)
        request->action = LEASE_ROLL_CALL;
    else if (request->token == 0)
        request->token = new_token();
    lease->next_request = began + RENEW_INTERVAL_NS;
    if (!call(client, request, timeout, &lease->last_result, error))
        return is_still_connected(lease, client, error);
    lease->misses = lease->last_result == LEASE_NO_QUORUM ? lease->misses + 1 : 0;
    if (wanted && lease->last_result == LEASE_GRANTED)
        lease->valid_until = began + JOB_LEASE_VALID_NS;
    else if (wanted)
        lease->next_request = loop_now() + (request->token >> 1) % RETRY_DELAY_MAX_NS;
    return true;
}

/* With a quorum of one, the agent answers at once, even before it has rejoined its cluster. */
bool job_lease_reclaim(const struct job_lease *lease, struct rpc_client *client, uint64_t timeout,
                       struct buffer *error)
{
    struct lease_request request = lease->request;
    enum lease_result result;
    request.action = request.token != 0 ? LEASE_RENEW : LEASE_ROLL_CALL;
    request.quorum = 1;
    request.duration = request.stop_time;
    return call(client, &request, timeout, &result, error);
}

bool job_lease_release(struct job_lease *lease, struct rpc_client *client, uint64_t timeout,
                       struct buffer *error)
{
    struct lease_request request = lease->request;
    enum lease_result result;
    lease->valid_until = 0;
    if (!lease->is_enforced || request.token == 0)
        return true;
    request.action = LEASE_RELEASE;
    request.duration = 0;
    lease->is_releasing = true;
    if (!call(client, &request, timeout, &result, error))
        return is_still_connected(lease, client, error);
    lease->is_releasing = result != LEASE_GRANTED;
    if (!lease->is_releasing)
        lease->request.token = 0;
    return true;
}
