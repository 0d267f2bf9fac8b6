/* Carries a lease's requests to the agent, and their results back (see lease_client.h). */
#include "lease_client.h"

#include "advice.h"
#include "client_requests.h"
#include "loop.h"

#include <sys/random.h>
#include <unistd.h>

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

void lease_client_check_agent(struct job_lease *lease, const struct client_options *options,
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
    bool was_enforced = lease->is_enforced;
    lease->is_enforced = !client || call(client, &roll_call, timeout, &result, &error) ||
                         error.code != ERROR_UNSUPPORTED_COMMAND;
    if (!lease->is_enforced && was_enforced)
        advise("the agent does not support leases, so -alive only counts the members that it "
               "lists, and two leaders can overlap during a network partition");
}

static uint64_t random_token(void)
{
    uint64_t token;
    if (getrandom(&token, sizeof token, 0) != sizeof token)
        token = loop_now() ^ (uint64_t)getpid() << 40;
    return token;
}

static bool send_request(struct job_lease *lease, struct rpc_client *client, uint64_t timeout,
                         struct buffer *error)
{
    enum lease_result result;
    if (call(client, &lease->sent, timeout, &result, error)) {
        job_lease_answered(lease, result, loop_now());
        return true;
    }
    job_lease_failed(lease);
    if (rpc_client_failure(client) != RPC_CLIENT_REFUSED)
        return false;
    buffer_reset(error);
    return true;
}

bool lease_client_update(struct job_lease *lease, struct rpc_client *client, bool wanted,
                         uint64_t timeout, struct buffer *error)
{
    if (!job_lease_begin_update(lease, wanted, random_token(), loop_now()))
        return true;
    return send_request(lease, client, timeout, error);
}

bool lease_client_release(struct job_lease *lease, struct rpc_client *client, uint64_t timeout,
                          struct buffer *error)
{
    if (!job_lease_begin_release(lease))
        return true;
    return send_request(lease, client, timeout, error);
}

/* With a quorum of one, the agent answers at once, even before it has rejoined its cluster. */
bool lease_client_reclaim(const struct job_lease *lease, struct rpc_client *client,
                          uint64_t timeout, struct buffer *error)
{
    struct lease_request request = lease->request;
    enum lease_result result;
    request.action = request.token != 0 ? LEASE_RENEW : LEASE_ROLL_CALL;
    request.quorum = 1;
    request.duration = request.stop_time;
    return call(client, &request, timeout, &result, error);
}
