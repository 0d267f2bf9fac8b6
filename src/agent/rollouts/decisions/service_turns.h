/* The state of one service's turns, and what else the files of a participant share. */
#ifndef AGENT_SERVICE_TURNS_H
#define AGENT_SERVICE_TURNS_H

#include "participant.h"
#include "turn_record.h"

struct contender {
    uint64_t rollout;
    char member[TURN_RIVAL_SIZE_MAX + 1];
    bool has_noticed; /* it has polled since it was displaced, so it had not ended */
};

/* There is one for each local service that a rollout has polled, so peers cannot add to them. */
struct service_turns {
    struct service_turns *next;
    struct participant *participant;
    char service[SERVICE_NAME_SIZE_MAX + 1];
    struct turn_record record;
    uint64_t machine;
    uint64_t trial_began; /* the first trial of a rollout, since a failure can restart it */
    bool failed_trial;    /* see struct turn_report */
    uint32_t query;       /* of the last turn, or 0 */
    void *scripts;        /* the driver's handle, if scripts decide that turn */
    struct turn_interest interest;       /* in that query */
    struct contender highest, displaced; /* the rollout with the highest rank, and the one before */
    uint64_t busy_until;                 /* the former counts as running */

    /* For a turn whose scripts have not started. */
    bool is_queued;
    bool needs_poll;  /* its rollout has been told that, and may have given up */
    bool is_due;      /* the handlers' queue has reached it */
    bool is_extended; /* see struct turn_request */
    uint64_t previous_owner;
    uint64_t expires_at;     /* the deadline of its query */
    uint64_t withdrawal_due; /* unless the rollout polls again */

    /* For a deploy. */
    bool replaces_release;
    bool is_erasing; /* the handlers wait while the old version is being removed from disk */
    bool is_installing;
    struct installed_release installation, replaced;
    char respelled_name[sizeof DEPLOY_QUERY_PREFIX + SERVICE_NAME_SIZE_MAX]; /* of its query */
    struct effect postponed;       /* its query during `is_erasing`, if a client decides the turn */
    struct buffer postponed_texts; /* what that points into; otherwise empty */
    uint64_t client_due; /* the next look for the end of the turn, even if the rollout has died */
};

/* --- participant.c --- */

/* Queue an effect, whose other fields the caller fills in. */
struct turn_effect *participant_emit(struct participant *participant, enum turn_effect_kind kind,
                                     struct span service);
struct turn_effect *turn_emit(struct service_turns *turns, enum turn_effect_kind kind);

/* There is always capacity for the effects of an input about one service. This adds capacity for
 * `count` more. Returns false if memory runs out. */
bool participant_reserve(struct participant *participant, size_t count);

struct member_health participant_own_health(const struct participant *participant);

/* Returns NULL if this member has never had the service, or memory runs out. */
struct service_turns *participant_find_turns(struct participant *participant, struct span service);

/* --- turn_polls.c --- */

void turn_handle_poll(struct service_turns *turns, const struct effect *query,
                      struct turn_request request);

/* --- turn_starts.c --- */

void turn_handle_start(struct service_turns *turns, const struct effect *query,
                       const struct turn_request *request);

bool turn_has_undecided_scripts(const struct service_turns *turns);

/* See `running` in struct turn_report. */
bool turn_is_running(const struct service_turns *turns);

/* Begins an installation. The turn continues in participant_saved. */
void turn_erase_version(struct service_turns *turns);

/* Drops the query and the scripts of the last turn. */
void turn_forget(struct service_turns *turns);

/* Finishes an installation by a client if that has responded, or can no longer do so. Notices
 * if scripts have been dropped. */
void turn_follow_client(struct service_turns *turns);

/* --- queued_turn.c --- */

/* Takes any poll. One from the rollout of a queued turn keeps that turn in the queue, or starts it
 * if it is due. */
void queued_turn_confirm(struct service_turns *turns, const struct turn_request *poll);

/* Returns whether the turn is queued while the script of another service's catch-up runs. */
bool queued_turn_is_behind_catch_up(const struct service_turns *turns);

/* Takes any start, and withdraws the queued turn if that start is its extended replacement. */
void queued_turn_make_way(struct service_turns *turns, const struct turn_request *start);

/* Drops a queued turn. To a rollout that is running, this looks like a lost start, which it sends
 * again. */
void queued_turn_withdraw(struct service_turns *turns);

/* --- release_verdicts.c --- */

/* Judges which of the member's instances are outdated. */
void release_judge_all(struct participant *participant);

/* Forgets the instance's version, and asks for participant_saved. */
void release_begin(struct service_turns *turns);

/* Undoes release_begin, for a turn that has not touched the instance. */
void release_restore(struct service_turns *turns);

/* Records what the handlers have installed, or for NULL that they have failed. */
void release_finish(struct service_turns *turns, const struct installed_release *installed);

/* Takes any poll, and changes the mark if that says so. */
void release_conclude(struct service_turns *turns, const struct turn_request *poll);

#endif
