/* Compares what has happened in a world (cron_world.h) with what the manual promises. The judge sees
 * calls, runs, exit statuses and each member's status, and nothing of how they were decided. */
#ifndef TESTS_CRON_JUDGE_H
#define TESTS_CRON_JUDGE_H

#include "cron_world.h"

/* The known limits of cron.h, which explain a fault. */
enum limit {
    LIMIT_NONE,
    LIMIT_PARTITION,     /* or a frozen machine, or a new one that finds no peer running */
    LIMIT_OTHER_MINUTE,  /* the two calls of a doubled run fell into different minutes */
    LIMIT_SAME_MINUTE,   /* another due time or a call by hand had a run in that minute */
    LIMIT_MISSED_A_TURN, /* the owner made no call, and the others none since its last run */
    LIMIT_LOST_NOTES,    /* a run began under packet loss, and its machine went down */
    LIMIT_HUNG,
    LIMIT_NOT_JOINED, /* the agent has restarted while its peers are down */
    LIMIT_OLD_RULE,   /* a member of 0.17.0 took part */
    LIMITS
};

extern const char *const limit_names[LIMITS];

struct verdict {
    unsigned due; /* times at which some machine could have run the job */
    unsigned doubled, lost, silent, overlaps, false_alarms, wrong_statuses;
    unsigned slow_skips; /* calls that took over three seconds to do nothing, in a quiet cluster */
    unsigned by_limit[LIMITS]; /* the faults above; those of LIMIT_NONE have been printed */
};

/* Runs the planned history to its end, and judges the due times up to `last_due`. */
struct verdict judge_history(int64_t last_due);

void verdict_add(struct verdict *sum, const struct verdict *part);

#endif
