/* The state machine that replaces the key of an encrypted cluster and of the Secret that its pods
 * start from. Its invariant is that a pod that starts from the Secret can always talk to every
 * member.
 *
 *   position of the new    steps                                                   next position
 *   key in the Secret
 *   none                   append it to the list                                   last
 *   last                   install it on all members, repeatedly during `settle`;  first
 *                          make them use it; move it to the front of the list
 *   first                  install and use it, repeatedly during `wait` or until   none
 *                          all pods have been replaced; remove the other keys
 *                          from all members, and then from the Secret
 *
 * All progress is stored in the Secret: the position of the new key, and since when it has been
 * there. A job that resumes a rotation repeats the steps of that position, which are idempotent.
 *
 * The two waits cover pods that start from a stale copy of the Secret. A pod with only the old keys
 * must receive the new key before it is used. A pod with an old primary key must switch to the new
 * one before the old ones are removed.
 *
 * Times are Unix times in seconds, from a clock that does not jump while the job runs. */
#ifndef CLI_KEY_ROTATION_H
#define CLI_KEY_ROTATION_H

#include <stdint.h>

enum rotation_position {
    ROTATION_NONE, /* no rotation is in progress */
    ROTATION_LAST,
    ROTATION_FIRST,
};

struct rotation_times {
    int64_t settle, wait; /* the two waits; at least 0 */
    int64_t repeat;       /* interval between the rounds of a wait; at least 1 */
    int64_t pause;        /* delay before a failed step is retried; at least 0 */
    unsigned attempts;    /* failures allowed without completing a round; at least 1 */
};

enum rotation_step {
    ROTATION_BEGIN,   /* append a new key to the list in the Secret */
    ROTATION_INSTALL, /* install it on all members */
    ROTATION_USE,     /* make it the primary key of all members */
    ROTATION_PROMOTE, /* move it to the front of the list in the Secret */
    ROTATION_REMOVE,  /* remove all other keys from all members */
    ROTATION_FINISH,  /* remove the other keys and the annotations from the Secret */
    ROTATION_SLEEP,   /* sleep until `wake` */
    ROTATION_DONE,
    ROTATION_GIVE_UP, /* too many failures; a later job can resume from here */
};

/* Set `times` and zero the rest. */
struct rotation {
    struct rotation_times times;
    enum rotation_position position;
    int64_t since; /* when the new key reached its position */
    int64_t wake;
    unsigned failures; /* since the last complete round or change of position */
    bool in_progress;  /* the Secret has shown a rotation in progress */
    bool rolled_out;   /* set by the caller: all pods from the time `since` have been replaced */
    bool installed, used, removed; /* the steps completed in this round */
};

/* Reports the state of the Secret. Call this before the first step, and after ROTATION_BEGIN,
 * ROTATION_PROMOTE and ROTATION_FINISH. If another client has changed the Secret, those steps must
 * also be reported as failed. */
void rotation_secret(struct rotation *rotation, enum rotation_position position, int64_t since,
                     int64_t now);

/* Returns the next step. It stays the same until its result is reported. */
enum rotation_step rotation_next(struct rotation *rotation, int64_t now);

/* Reports that all members have completed ROTATION_INSTALL, ROTATION_USE or ROTATION_REMOVE. */
void rotation_succeeded(struct rotation *rotation, enum rotation_step step);

/* Reports that a step failed, possibly on some members only. The round then restarts with
 * ROTATION_INSTALL, because the member that failed may be new. */
void rotation_failed(struct rotation *rotation, int64_t now);

#endif
