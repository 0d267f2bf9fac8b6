/* The order in which an encrypted cluster, and the Secret that its pods start from, get a new key. At
 * each moment, a pod that starts from the Secret can talk to every member.
 *
 *   place of the new key     steps                                                    next place
 *   in the Secret
 *   none                     add it after the others                                  last
 *   last                     members install it, repeatedly during `settle`; then     first
 *                            they use it; then it moves to the front
 *   first                    members install and use it, repeatedly during `wait`     none
 *                            or until all pods have been replaced; then they remove
 *                            the others; then it is the only key in the Secret
 *
 * Only the Secret has the progress of a rotation: the place of the new key, and since when it is
 * there. A job that continues repeats the steps of that place, which changes nothing.
 *
 * The two waits are for pods that start meanwhile from an older Secret. A pod with only the old keys
 * must get the new one before it is used. A pod whose primary key is an old one must use the new one
 * before the old ones are removed.
 *
 * Times are seconds since 1970, by a clock that is not set while the job runs. */
#ifndef CLI_KEY_ROTATION_H
#define CLI_KEY_ROTATION_H

#include <stdbool.h>
#include <stdint.h>

enum rotation_place {
    ROTATION_NONE, /* no rotation is under way */
    ROTATION_LAST,
    ROTATION_FIRST,
};

struct rotation_times {
    int64_t settle, wait; /* at least 0 */
    int64_t repeat;       /* between two rounds of a wait, at least 1 */
    int64_t pause;        /* before what failed is tried again, at least 0 */
    unsigned attempts;    /* that may fail before a round is complete; at least 1 */
};

enum rotation_step {
    ROTATION_BEGIN,   /* put a new key behind the others in the Secret */
    ROTATION_INSTALL, /* have all members take it */
    ROTATION_USE,     /* have all members encrypt with it */
    ROTATION_PROMOTE, /* put it in front in the Secret */
    ROTATION_REMOVE,  /* have all members forget all others */
    ROTATION_FINISH,  /* leave it alone in the Secret, where nothing remembers the rotation then */
    ROTATION_SLEEP,   /* until `wake` */
    ROTATION_DONE,
    ROTATION_GIVE_UP, /* for now: who begins again goes on from here */
};

/* Begins with its times alone. */
struct rotation {
    struct rotation_times times;
    enum rotation_place place;
    int64_t since; /* when the new key came to its place */
    int64_t wake;
    unsigned failures; /* since a round was complete, or the new key came to its place */
    bool under_way;    /* the Secret has told of a rotation */
    bool rolled_out;   /* set by the owner: every pod that was there at `since` has been replaced */
    bool installed, used, removed; /* in this round */
};

/* Reports the state of the Secret: before the first step, and after BEGIN, PROMOTE and FINISH.
 * If another client changed the Secret, these steps have failed, too. */
void rotation_secret(struct rotation *rotation, enum rotation_place place, int64_t since,
                     int64_t now);

/* The next step. It stays the same until its result is reported. */
enum rotation_step rotation_next(struct rotation *rotation, int64_t now);

/* All members have done INSTALL, USE or REMOVE. */
void rotation_succeeded(struct rotation *rotation, enum rotation_step step);

/* A step failed, perhaps half way: members first do again what comes before it, since one of them
 * may be new. */
void rotation_failed(struct rotation *rotation, int64_t now);

#endif
