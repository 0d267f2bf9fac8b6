/* Gathers the facts behind this member's standing (standing.h), and logs its changes.
 *
 * This module does no I/O and reads no clock, so the agent and the simulation drive the same code.
 * It only reads the core. Times are nanoseconds, and never 0. */
#ifndef STANDING_STANDING_WATCH_H
#define STANDING_STANDING_WATCH_H

#include "cut_off.h"
#include "random.h"
#include "serf.h"

enum {
    STANDING_PROBES_MAX = 4, /* at a time; see `probe` in the driver */
    STANDING_PROBE_WITNESS = 0,
};

struct standing_driver {
    void *context;
    bool (*is_discovering)(void *context); /* see struct standing_facts */
    /* NULL outside Kubernetes (cut_off.h). Connects to a member's gossip port, or to the API server
     * if `number` is STANDING_PROBE_WITNESS. That replaces any earlier probe with this number. A success
     * within CUT_OFF_ROUND_NS goes to standing_watch_probe_accepted, now or later. */
    void (*probe)(void *context, size_t number, const struct endpoint *member);
    void (*log)(void *context, enum log_level level, const char *text);
};

struct standing_watch {
    struct standing_driver driver;
    const struct serf *serf;
    struct random random;
    struct cut_off cut_off;
    uint64_t round_at; /* when standing_watch_update is next due, or UINT64_MAX */
    bool is_cut_off;   /* outlasts `cut_off` while the only peer refuses this member */
    bool is_candidate; /* for a job, as of the last round */
    bool has_joined;
    struct standing last; /* as of the last update */
    uint64_t since;       /* when that began */
};

/* Borrows `serf`. `seed` has RANDOM_SEED_SIZE bytes. */
void standing_watch_init(struct standing_watch *watch, const struct standing_driver *driver,
                         const struct serf *serf, const uint8_t *seed);

/* Returns the present standing, in constant time. */
struct standing standing_watch_get(const struct standing_watch *watch);

/* Call whenever the core has settled, and at `round_at`. Returns whether the standing has changed. */
bool standing_watch_update(struct standing_watch *watch, uint64_t now);

void standing_watch_probe_accepted(struct standing_watch *watch, size_t number);

/* Returns whether this member counts as cut off only because it has no witness that could tell. */
bool standing_watch_presumes_cut(const struct standing_watch *watch);

/* Returns whether the API server fails its tests, and that matters: this member is a candidate for a
 * job, or counts as cut off. */
bool standing_watch_lacks_witness(const struct standing_watch *watch);

#endif
