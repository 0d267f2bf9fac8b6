/* The agent's half of `serf run -if-owner`, as a pure state machine. It does no I/O and reads no
 * clock, so the agent and the simulation drive the same code. It only reads the core.
 *
 * Several machines make the same *call*, and one of them is to run the command. A job's *owner* is the
 * member that started its latest run. A call on the owner, or of a job that has never run, runs the
 * command. A call on another eligible member runs it too, and so takes over, unless:
 *
 *  1. the latest run was called in the same minute, each by its caller's clock, or another member
 *     starts one while this call waits;
 *  2. the owner is *fit* (alive, eligible and not drained), and its latest run is under 20 hours old
 *     and new since this agent's previous call; or
 *  3. a run is still going on another member, in which case the call fails.
 *
 * No clause alone is enough. The minute doubles whatever leaves the minute, and the numbers alone
 * leave a member one run behind for good. For the same reason, a call applies the second clause only
 * when its turn has come: at once on the owner, after -delay elsewhere, and after a minute on a drained
 * member. Without a fit owner, the arbiter goes first.
 *
 * The *arbiter* is the eligible agent that the job's hash names. It need not have the cron line,
 * because it only does a compare-and-swap on the number of the latest run. The caller's own agent
 * applies the rule, numbers the run, and *claims* it there.
 *
 * Known limits:
 *  - In a partition, each side runs the job unless -alive is a majority. A new member that
 *    finds no other running is such a side.
 *  - A job runs twice if its calls fall into different minutes, and its owner is drained or lost
 *    between them.
 *  - A run is lost if the owner fails after all other members have made their calls, and have left
 *    it to the owner. That needs timers that fire before the owner's. Letting the earliest member take
 *    over would double about as many runs as it saves.
 *  - A run is doubled if its member crashes, and the network has lost every note about that run.
 *  - A job that is due several times a minute pauses for up to a minute when it changes members.
 *  - A call on a member without the line can replace the next due run.
 *  - One name must not be called several times in a script.
 *
 *     cron_table.c    the records
 *     cron_notes.c    their exchange, questions and claims
 *     cron_rule.c     the answer to a call
 *     cron_runs.c     the commands that are running on this member
 *     cron_status.c   what the status, the findings and the metrics show */
#ifndef CRON_CRON_H
#define CRON_CRON_H

#include "cron_table.h"
#include "random.h"
#include "rpc_message.h"

constexpr size_t CRON_CALLS_MAX = 4096; /* that are waiting or running on one member */

/* No callback may call into this module, except that `save` may call cron_write. */
struct cron_driver {
    void *context;
    struct standing (*standing)(void *context);
    void (*send)(void *context, struct span member, struct span note); /* by serf_send_note */
    void (*save)(void *context);
    void (*changed)(void *context); /* a record may have */
};

/* Both are milliseconds. */
struct cron_clock {
    uint64_t now; /* monotonic, and never 0 */
    uint64_t wall;
};

/* A driver reads only `table` and `is_unsaved`. */
struct cron {
    struct cron_driver driver;
    const struct serf *serf;
    struct cron_clock clock; /* of the input that is being handled */
    struct random random;
    struct cron_table table;
    bool is_unsaved;         /* with changes that could wait, because the peers have them too */
    struct cron_call *calls; /* owned */
    size_t call_count;
    uint64_t upkeep_at, upkeeps;
    struct buffer message; /* of the last response */

    uint64_t announce_at;
    struct buffer announcement; /* the note that is being sent to all members, or empty */
    uint32_t position;          /* of its next recipient */
    uint64_t second;
    uint32_t tables_sent; /* in that second */
};

/* Borrows `serf`. `seed` has RANDOM_SEED_SIZE bytes. */
void cron_init(struct cron *cron, const struct cron_driver *driver, const struct serf *serf,
               const uint8_t *seed);
/* Does not use the core, and accepts a zeroed struct. */
void cron_fini(struct cron *cron);

/* Appends the contents of the file, without using the core. */
void cron_write(const struct cron *cron, struct buffer *out);
/* Merges them. Returns false if they are damaged, after merging what comes before the damage. */
bool cron_restore(struct cron *cron, struct cron_clock clock, struct span contents);

/* Handles the RPC command `cron` (cron_protocol.h). Returns an error message for an invalid request,
 * or NULL. The message in the response is valid until the next request. */
const char *cron_handle_request(struct cron *cron, struct cron_clock clock,
                                const struct rpc_cron *request, struct rpc_cron_response *response);

/* Takes notes, joins and restarts. Ignores other effects. */
void cron_handle_effect(struct cron *cron, struct cron_clock clock, const struct effect *effect);

/* Returns when cron_advance must be called next, or UINT64_MAX. Any other call can change that. */
uint64_t cron_next_deadline(const struct cron *cron);
void cron_advance(struct cron *cron, struct cron_clock clock);

#endif
