/* Discovery by multicast DNS, for -discover (agent specification, 3.3). The agent answers queries
 * for its cluster on the local link, sends such a query periodically, and joins the members it
 * finds. */
#ifndef DNS_MDNS_H
#define DNS_MDNS_H

#include "log.h"
#include "node.h"
#include "time_units.h"

enum {
    MDNS_BATCH_MAX = 256,          /* addresses in one join; a later poll finds the rest */
    MDNS_JOINED_MAX = 1024,        /* addresses that are remembered as already joined */
    MDNS_RESPONSES_MAX = 4096,     /* responses that are read after one query */
    MDNS_REPLIES_PER_SECOND = 100, /* a rate limit; each member queries only once a minute */
};

/* Serf's timing (agent specification, 3.3). */
#define MDNS_POLL_NS    NANOSECONDS_PER_MINUTE     /* between queries */
#define MDNS_COLLECT_NS NANOSECONDS_PER_S          /* responses count for this long after a query */
#define MDNS_QUIET_NS   (100 * NANOSECONDS_PER_MS) /* without a new address, before joining */

/* The strings are needed only during mdns_new. */
struct mdns_config {
    struct loop *loop;
    struct agent_log *log;
    struct node *node;
    const char *cluster, *node_name;
    const char *interface; /* NULL for all interfaces */
    bool ipv4, ipv6;
    bool replay;            /* ask for the user events from before the join */
    uint64_t poll_interval; /* nanoseconds, or 0 for MDNS_POLL_NS */
};

struct mdns;

/* Returns NULL with the reason in `error`. */
struct mdns *mdns_new(const struct mdns_config *config, struct buffer *error);
/* A pending join still points to `mdns`, so free the node before the loop runs again. Accepts
 * NULL. */
void mdns_free(struct mdns *mdns);

/* Returns whether some query was answered by this agent alone, which shows that it is the first
 * member. No answer at all proves nothing: wherever multicast works, the agent hears itself. */
bool mdns_found_only_self(const struct mdns *mdns);

#endif
