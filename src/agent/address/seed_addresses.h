/* The IP addresses of the configured seed nodes. They show which of the machine's networks the
 * cluster is on. */
#ifndef AGENT_SEED_ADDRESSES_H
#define AGENT_SEED_ADDRESSES_H

#include "config.h"
#include "serf.h"

enum { SEED_ADDRESSES_MAX = 32 }; /* a sample is enough, so the rest are ignored */

/* Zero-initialize before use. */
struct seed_addresses {
    struct endpoint items[SEED_ADDRESSES_MAX]; /* distinct; without loopback addresses and ports */
    size_t count;
};

/* Adds the numeric addresses in `start_join` and `retry_join`, and those that the core has resolved
 * for `retry_join` so far. Does no I/O. */
void seed_addresses_collect(struct seed_addresses *seeds, const struct agent_config *config,
                            const struct serf *serf);

/* Looks up the host and service names in a list of seed nodes, and adds their addresses. Blocks for
 * at most a second, so use it only at startup. Names that fail are skipped. */
void seed_addresses_look_up(struct seed_addresses *seeds, const struct text_list *list);

#endif
