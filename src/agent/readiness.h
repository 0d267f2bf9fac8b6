/* Decides whether the agent is ready, for /health/ready (docs/monitoring.md).
 *
 * An agent becomes ready when it has met another member, when discovery has shown that it is the
 * first one, or when it is a seed node whose other seeds are down. It then stays ready until it
 * leaves, even if it loses the others, so that a network partition does not remove every pod from
 * its Service. */
#ifndef AGENT_READINESS_H
#define AGENT_READINESS_H

#include "lifecycle.h"
#include "mdns.h"

/* Zero-initialize before use. */
struct readiness {
    bool joined;
};

/* Call this for every member event, so that a member which comes and goes between two checks
 * counts too. */
void readiness_on_members(struct readiness *readiness, const char *node_name,
                          const struct member_view *members, size_t count);

/* Returns NULL if the agent is ready, otherwise the reason as a static string. `mdns` is NULL if
 * mDNS discovery is off. */
const char *readiness_check(struct readiness *readiness, const struct lifecycle *lifecycle,
                            const struct mdns *mdns);

/* Returns whether the agent has yet to become ready. Its standing needs that, because the core sees
 * neither the joins at startup nor mDNS. */
bool readiness_is_discovering(struct readiness *readiness, const struct lifecycle *lifecycle,
                              const struct mdns *mdns);

#endif
