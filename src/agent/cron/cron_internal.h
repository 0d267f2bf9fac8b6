/* What the files of the state machine in cron.h share. */
#ifndef CRON_CRON_INTERNAL_H
#define CRON_CRON_INTERNAL_H

#include "cron.h"

/* A `serf run -if-owner` on this member, while it waits or its command runs. It is not tied to a
 * connection, because it outlives a restart of the agent. */
struct cron_call {
    struct cron_key key;
    uint64_t caller;           /* its id; 0 for a run that is known only from the record */
    uint64_t time;             /* of the call */
    uint64_t number;           /* of its run, or 0 while it waits */
    uint64_t heard_at;         /* its last request, by the wall clock */
    struct cron_result nested; /* of the last younger run that has succeeded meanwhile */
    unsigned silence;          /* upkeeps since then */

    /* While it waits. The times are monotonic, and 0 if that has not happened. */
    uint64_t seen, known; /* when it began: the job's `seen`, and the number of its latest run */
    uint64_t began_at, first_asked_at, asked_at, claimed_at;
    uint32_t awaited; /* answers to its last question */
    bool has_heard_owner;
};

/* --- cron.c --- */

struct span cron_own_name(const struct cron *cron);
bool cron_is_own(const struct cron *cron, const struct cron_run *run);

/* Returns a copy of the job's record, which has only its key if there is none. */
struct cron_record cron_record_of(const struct cron *cron, const struct cron_key *key);

/* Merges a record that comes from a peer, or that has been granted. */
void cron_receive(struct cron *cron, const struct cron_record *record);

/* Merges, announces and saves a record that this member has changed. */
void cron_publish(struct cron *cron, const struct cron_record *record);

/* Returns NULL if there are too many calls. Adding or removing a call moves the others. */
struct cron_call *cron_add_call(struct cron *cron, struct cron_call call);
void cron_remove_call(struct cron *cron, struct cron_call *call);
/* Returns the call of this caller, and notes that it is still there. Returns NULL if there is none. */
struct cron_call *cron_hear_caller(struct cron *cron, uint64_t caller);

/* --- cron_rule.c --- */

/* Answers CRON_CALL. The reason is in `cron->message`. */
enum cron_answer cron_rule_apply(struct cron *cron, const struct cron_key *key,
                                 const struct rpc_cron *request,
                                 struct rpc_cron_response *response);

/* Counts an answer to cron_notes_ask. */
void cron_rule_take_answer(struct cron *cron, struct span member, struct span name);

/* --- cron_runs.c --- */

/* Notes a new run in a record if it is on this member. It has just been
 * granted, or was started before the agent restarted. */
void cron_runs_track(struct cron *cron, struct cron_job *job);

/* Returns such a run of the call with this name and time, or NULL. */
struct cron_call *cron_runs_find_unattended(const struct cron *cron, const char *name,
                                            uint64_t time);

/* Returns the oldest run of this job that is going on here, or NULL. */
struct cron_call *cron_runs_oldest(const struct cron *cron, const struct cron_key *key);

/* Returns whether a run with this name lacks a recent heartbeat, as after a reboot. */
bool cron_runs_are_in_doubt(const struct cron *cron, const char *name);

/* Handles CRON_HEARTBEAT and CRON_END. */
void cron_runs_continue(struct cron *cron, const struct cron_key *key,
                        const struct rpc_cron *request);

/* Records the result of a call's run, and removes the call. */
void cron_runs_end(struct cron *cron, struct cron_call *call, struct cron_result result);

/* --- cron_notes.c --- */

void cron_notes_init(struct cron *cron);
void cron_notes_announce(struct cron *cron);
void cron_notes_send_digest(struct cron *cron);

/* Asks a job's owner and `count` random peers for its record. Returns how many were asked. */
uint32_t cron_notes_ask(struct cron *cron, const struct cron_record *record, uint32_t count);

/* Asks the arbiter, which may be this member, to accept the record's run if it knows of none after
 * the number `previous`. It answers with its record, whether it has accepted or not. */
void cron_notes_claim(struct cron *cron, struct span arbiter, uint64_t previous,
                      const struct cron_record *record);

#endif
