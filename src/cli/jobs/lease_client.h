/* Sends the requests of a job's lease (job_lease.h) to the agent, over RPC. */
#ifndef CLI_LEASE_CLIENT_H
#define CLI_LEASE_CLIENT_H

#include "client_options.h"
#include "job_lease.h"

/* Finds out whether the agent supports leases, which is needed after each connect. It uses its own
 * connection, because an agent closes the one on which it gets an unknown command. If it cannot
 * tell, it assumes so. */
void lease_client_check_agent(struct job_lease *lease, const struct client_options *options,
                              uint64_t timeout);

/* Send the request of job_lease_begin_update or job_lease_begin_release, if there is one. They return
 * false, with the reason in `error`, if the connection is lost or the agent takes longer than
 * `timeout`. */
bool lease_client_update(struct job_lease *lease, struct rpc_client *client, bool wanted,
                         uint64_t timeout, struct buffer *error);
bool lease_client_release(struct job_lease *lease, struct rpc_client *client, uint64_t timeout,
                          struct buffer *error);

/* Restores the vote of an agent that may have restarted, for as long as the job can take to stop.
 * That vote keeps other members from acquiring the lease early. If no lease is held, it only checks
 * the agent. Returns false with the reason in `error`, whose code is ERROR_UNSUPPORTED_COMMAND if the
 * agent does not support leases. */
bool lease_client_reclaim(const struct job_lease *lease, struct rpc_client *client,
                          uint64_t timeout, struct buffer *error);

#endif
