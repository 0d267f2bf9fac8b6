/* Decides from an agent's view whether its own member is the leader, and when it may start.
 *
 * Every member applies the same rule to its own list, so there is nothing to vote on. What takes
 * care is the handover. A new leader always waits for a delay, in which the old one learns of it.
 * For a job (-run), each candidate also publishes its state in a tag (job_tags.h), and only those
 * in the best condition are considered.
 *
 * The leader claims first, and starts only if no other live member has a claim after the delay. A
 * member gives up its claim only once the job is gone. If a claim ends in any other way, because
 * the member left or its agent died, the job may still be stopping, and the leader waits for that.
 *
 * This module does no I/O. Times are nanoseconds on the caller's clock. */
#ifndef CLI_ELECTION_H
#define CLI_ELECTION_H

#include "agent_view.h"
#include "job_tags.h"
#include "member_selection.h"
#include "time_units.h"

enum { JOB_TAG_SIZE = 48 };

/* Added to a runner's stop timeout: the time it needs to notice that it has to stop. */
#define ELECTION_MARGIN_NS (1500 * NANOSECONDS_PER_MS)

/* An agent that has hung may have missed the claim of its successor. A periodic push/pull corrects
 * its list within this time. */
#define ELECTION_QUARANTINE_NS (35 * NANOSECONDS_PER_S)

/* Set the first five fields and zero the rest. */
struct election {
    const struct member_selection *selection;
    const char *key; /* -key, or NULL */
    const char *tag; /* the job's tag, or NULL if every selected member is a candidate */
    uint64_t quorum; /* -alive */
    uint64_t delay;

    bool has_lease; /* a quorum has confirmed this member as the leader; set before each update */
    const struct rpc_member *leader; /* the best candidate in the last view, or NULL; borrowed */
    bool chosen;
    uint64_t chosen_at;
    struct text_map claims;    /* the other live members that claim the job: name to tag value */
    bool has_history;          /* `claims` follows on from the previous view */
    uint64_t clear_at;         /* when a runner that vanished must have stopped */
    uint64_t quarantine_until; /* 0 unless this member abstains; see election_quarantine */
    size_t rivals;             /* other candidates */
};

enum election_result {
    ELECTION_LOST,
    ELECTION_PENDING, /* this member is the leader, but must not start yet */
    ELECTION_WON,
};

/* Evaluates a new view. A member that is already running stays so while the result is not
 * ELECTION_LOST. With `eligible` false, this member loses whatever its tags say. */
enum election_result election_update(struct election *election, const struct agent_view *view,
                                     bool eligible, uint64_t now);

/* Records that the agent was lost, so that the delay starts over. */
void election_interrupt(struct election *election);

/* Records that the agent answers again after it has hung. For a job, this member then abstains until
 * it sees another member's claim, has no rivals, or ELECTION_QUARANTINE_NS has passed. Meanwhile
 * it must publish JOB_ROLE_STOPPED, so that the job keeps running elsewhere. */
void election_quarantine(struct election *election, uint64_t now);

void election_fini(struct election *election);

/* Writes the key of a job's tag. A job is identified by -key, or without one by its -service and
 * its encoded -tag `filters`. */
void election_job_tag(const char *key, const char *service, struct span filters,
                      char tag[JOB_TAG_SIZE]);

#endif
