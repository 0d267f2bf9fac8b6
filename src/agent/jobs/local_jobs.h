/* Holds the election (election.h) on behalf of the agent's HTTP clients (docs/jobs.md).
 *
 * To its peers, this member looks like one with a `serf run`: it has the same tag and the same lease.
 * The difference is that the agent can neither kill its runner nor outlive it. The only proof that
 * a runner has stopped is that it closes its connection. Without that proof, the runner is an
 * *orphan*, which may need its whole stop timeout. A client becomes one if the agent disconnects it,
 * stalls or restarts. While it may have an orphan of its own, the member shows a claim or no tag at
 * all, because any other value would tell its peers that the job has stopped.
 *
 * This module does no I/O and reads no clock, so the agent and the simulation drive the same code.
 * It only reads the core. Times are nanoseconds, and never 0. */
#ifndef JOBS_LOCAL_JOBS_H
#define JOBS_LOCAL_JOBS_H

#include "job_verdict.h"
#include "serf.h"
#include "text_map.h"

enum {
    LOCAL_JOBS_MAX = 256, /* as many as the core has lease rounds */
    JOB_KEY_SIZE_MAX = 128,
};

struct local_jobs;
struct local_job;
struct job_candidate; /* one client that stands for one job */

/* What a client is told. After the last two kinds, its candidate has been freed. */
struct job_notice {
    enum job_notice_kind {
        JOB_NOTICE_STANDBY,
        JOB_NOTICE_START,
        JOB_NOTICE_STOP,      /* again whenever the time to stop changes */
        JOB_NOTICE_HEARTBEAT, /* from the start until the runner closes */
        JOB_NOTICE_NO_SPACE,  /* the tags are full; this can only be the first notice */
        JOB_NOTICE_DISCONNECT,
    } kind;
    enum job_reason reason; /* for STANDBY and STOP */
    bool has_no_runner;     /* for STANDBY: anywhere, and for longer than a handover takes */
    uint32_t stop_seconds;  /* for STOP: the time until it is disconnected, unless trouble arises */
    uint64_t run;           /* for START: identifies the run to local_jobs_report_failure */
};

/* No callback may call into this module, except as `request_lease` says. */
struct local_jobs_driver {
    void *context;
    struct standing (*standing)(void *context);
    bool (*hides_failure)(void *context, struct span service); /* see HIDDEN_FAILURES_SECTION */
    void (*notify)(void *client, const struct job_notice *notice);
    /* Sets a tag, or removes it if `value` is NULL. With `is_new`, it fails if another client holds
     * the key. `publish_tags` follows each batch of changes, and passes them to the core. */
    enum job_tag_result (*set_tag)(void *context, const char *key, const char *value, bool is_new);
    void (*publish_tags)(void *context);
    /* Starts serf_lease. The result goes to local_job_lease_done, now or later. */
    void (*request_lease)(void *context, struct local_job *job,
                          const struct lease_request *request);
    void (*log)(void *context, enum log_level level, const char *text);
};

/* Returns the key of the job with this tag, or NULL if there is none. */
const char *local_jobs_key_of(const struct local_jobs *jobs, const char *tag);

/* Borrows `serf`. `seed` has RANDOM_SEED_SIZE bytes. Returns NULL if memory runs out. */
struct local_jobs *local_jobs_new(const struct local_jobs_driver *driver, const struct serf *serf,
                                  const uint8_t *seed);

/* Frees all candidates too, without any callback. Accepts NULL. */
void local_jobs_free(struct local_jobs *jobs);

/* --- clients --- */

enum job_refusal { JOB_REFUSAL_INVALID, JOB_REFUSAL_LIMIT, JOB_REFUSAL_UNAVAILABLE };

/* Lets `client` stand for the job `key`, with the parameters in a URL's query string. It gets its
 * first notice in the next step. Returns NULL with `*refusal` and the reason in `error`. */
struct job_candidate *local_jobs_stand(struct local_jobs *jobs, struct span key, struct span query,
                                       void *client, enum job_refusal *refusal,
                                       struct buffer *error);

/* Returns the number of candidates over all jobs, which the caller must limit. */
size_t local_jobs_candidate_count(const struct local_jobs *jobs);

/* Frees a candidate whose connection has ended. `by_client` is false if the agent has ended it. */
void job_candidate_close(struct job_candidate *candidate, bool by_client, uint64_t now);

/* Returns whether the client has been told to start. It then gets its heartbeats as notices. */
bool job_candidate_is_runner(const struct job_candidate *candidate);

/* Counts a run as failed, and stops it. `details` is untrusted text for the log. Returns false if
 * that run has ended. */
bool local_jobs_report_failure(struct local_jobs *jobs, uint64_t run, struct span details,
                               uint64_t now);

/* --- the agent --- */

/* Call whenever the core has settled, or the standing has changed. It makes no callback but `standing`,
 * and takes constant time if no member has changed. */
void local_jobs_follow_members(struct local_jobs *jobs, uint64_t now);

/* Takes the end of a lease's command. `result` counts only if the command is `ok`. */
void local_job_lease_done(struct local_job *job, bool ok, enum lease_result result, uint64_t now);

/* Returns when the next step is due, or UINT64_MAX. Any other call can make that sooner. */
uint64_t local_jobs_next_step(const struct local_jobs *jobs);

/* Holds each job's election once, and acts on it. */
void local_jobs_step(struct local_jobs *jobs, uint64_t now);

/* Begins or cancels a shutdown, in which all runners are stopped and new clients are refused. */
void local_jobs_set_shutdown(struct local_jobs *jobs, bool is_shutting_down, uint64_t now);

/* Returns whether a shutdown has nothing more to wait for. That takes at most the longest stop
 * timeout or SHUTDOWN_STOP_MAX_NS, plus ELECTION_MARGIN_NS and HANDOVER_MAX_NS. */
bool local_jobs_are_handed_over(const struct local_jobs *jobs, uint64_t now);

bool local_jobs_are_shutting_down(const struct local_jobs *jobs);

/* See lost_claims_list_missing. */
bool local_jobs_list_missing_runners(const struct local_jobs *jobs, struct text_map *waits,
                                     uint64_t now);

/* Returns whether this module has set the tag. */
bool local_jobs_hold_tag(const struct local_jobs *jobs, struct span key);

/* Returns the tags of the jobs for which there is no space. The map is borrowed until the next step. */
struct text_map local_jobs_refused_tags(const struct local_jobs *jobs);

/* Returns the jobs that have no runner or keep losing it, each with a sentence that follows its key.
 * The map is borrowed until the next step. */
struct text_map local_jobs_warnings(const struct local_jobs *jobs);

/* Aborts if a job is in an inconsistent state. Call it directly after a step. It takes time linear
 * in the number of candidates, and is meant for simulations. */
void local_jobs_check_invariants(const struct local_jobs *jobs);

#endif
