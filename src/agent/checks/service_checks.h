/* Health checks for the services on this machine (docs/dns.md). The result of each check becomes a
 * tag of the local member, "passing" or "failing", so it reaches the cluster by ordinary gossip. */
#ifndef CHECKS_SERVICE_CHECKS_H
#define CHECKS_SERVICE_CHECKS_H

#include "buffer.h"
#include "loop.h"
#include "reaper.h"
#include "text_map.h"
#include "time_units.h"

/* The minimum time between two calls of `changed`, so that a flapping service cannot flood the
 * cluster with tag updates. */
#define CHECK_CHANGE_INTERVAL_NS (5 * NANOSECONDS_PER_S)

/* Consecutive opposite results that flip a check. The very first result counts immediately. */
enum { CHECK_RESULTS_TO_FLIP = 2 };

struct checks_config {
    struct loop *loop;
    struct reaper *reaper;
    /* Maps each tag to the definition of its check (check_target.h). Copied. */
    const struct text_map *definitions;
    uint64_t interval; /* nanoseconds between runs, and the timeout of each run */
    void *context;
    /* Called from the loop after results have changed. Use checks_add_tags to read them. */
    void (*changed)(void *context);
};

struct checks;

/* Resolves the checks' addresses, which may block, and schedules their first runs. Returns NULL
 * with the reason in `error`. */
struct checks *checks_new(const struct checks_config *config, struct buffer *error);
/* Running commands are not killed. Accepts NULL. */
void checks_free(struct checks *checks);

/* Checks the syntax of the definitions, without resolving names. */
bool checks_validate(const struct text_map *definitions, struct buffer *error);

/* Sets the tag of each check that has a result. `checks` may be NULL. Returns false if memory runs
 * out. */
bool checks_add_tags(const struct checks *checks, struct text_map *tags);

#endif
