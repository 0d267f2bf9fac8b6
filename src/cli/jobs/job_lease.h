/* The holder's side of a majority lease, which enforces -alive (the core's leases.h has the voting).
 *
 * The lease is renewed every second. The holder counts from the time at which it asked, on its own
 * clock, and the voters from the later time at which they were asked:
 *
 *     0           5 s      6 s                  + stop timeout   + 1.5 s
 *     | may run   | slack  | stopping the job   | margin         | the votes expire
 *
 * Without a job there is nothing to wait for, so the leader only checks that a quorum answers. */
#ifndef CLI_JOB_LEASE_H
#define CLI_JOB_LEASE_H

#include "client_options.h"
#include "lease_request.h"

#define JOB_LEASE_VALID_NS (5 * NANOSECONDS_PER_S)
/* For a request to the agent that is in progress when the lease expires. */
#define JOB_LEASE_SLACK_NS NANOSECONDS_PER_S

struct job_lease {
    struct lease_request request; /* the token is 0 unless members may have votes for it */
    bool is_exclusive;            /* there is a job */
    bool is_enforced;             /* a quorum is required, and the agent supports leases */
    bool is_releasing;            /* no quorum has confirmed the release of the token yet */
    uint64_t valid_until;         /* on the clock of loop_now */
    uint64_t next_request;
    enum lease_result last_result;
    unsigned misses; /* consecutive requests that too few members have answered */
    bool said_unsupported;
};

/* `tag` names the job, or is NULL if there is none. `stop_time` is the longest that it takes to
 * stop, in nanoseconds, including any margin. */
void job_lease_init(struct job_lease *lease, const char *tag, uint64_t quorum, uint64_t stop_time);

/* Finds out whether the agent supports leases, which is needed after each connect. It uses its own
 * connection, because an agent closes the one on which it gets an unknown command. If it cannot
 * tell, it assumes so. */
void job_lease_check_agent(struct job_lease *lease, const struct client_options *options,
                           uint64_t timeout);

/* Returns whether a quorum has granted the lease, and it has not expired. */
bool job_lease_is_valid(const struct job_lease *lease);

/* Returns whether this member may lead now. That always holds if the lease is not enforced. */
bool job_lease_permits(const struct job_lease *lease);

/* Returns whether this member cannot reach a quorum, and so should let another one lead. */
bool job_lease_is_cut_off(const struct job_lease *lease);

/* Acquires or renews the lease if it is `wanted`, and otherwise checks whether a member that is cut
 * off still is. It does nothing if that is not due. Like job_lease_release, it returns false, with
 * the reason in `error`, if the connection is lost or the agent takes longer than `timeout`. */
bool job_lease_update(struct job_lease *lease, struct rpc_client *client, bool wanted,
                      uint64_t timeout, struct buffer *error);

/* Restores the vote of an agent that may have restarted, for as long as the job can take to stop.
 * That vote keeps other members from acquiring the lease early. If no lease is held, it only checks
 * the agent. Returns false with the reason in `error`, whose code is ERROR_UNSUPPORTED_COMMAND if the
 * agent does not support leases. */
bool job_lease_reclaim(const struct job_lease *lease, struct rpc_client *client, uint64_t timeout,
                       struct buffer *error);

/* Frees the votes of the members, if they may have any. No process of the job must be left. Until
 * a quorum has answered, each call tries again and the lease is not acquired: the old votes would
 * keep every member, including this one, from running the job until they expire. */
bool job_lease_release(struct job_lease *lease, struct rpc_client *client, uint64_t timeout,
                       struct buffer *error);

#endif
