/* Works out the addresses that the agent binds and advertises, from the settings `bind`,
 * `interface` and `advertise` (docs/configuration.md). */
#ifndef AGENT_AGENT_ADDRESS_H
#define AGENT_AGENT_ADDRESS_H

#include "config.h"
#include "endpoint.h"
#include "subnet.h"

enum { DEFAULT_BIND_PORT = 7946 };

struct agent_addresses {
    struct endpoint bind;      /* address_size 0 means all addresses, written as ":port" */
    struct endpoint advertise; /* address_size 0 lets the node choose one */
    bool chose_interface;      /* `bind` was taken from the configured interface */
    struct subnet bind_subnet, advertise_subnet; /* set if the address was taken from one */
};

/* Resolves the settings, which may block on DNS. Returns false with one line in `error`, such as
 * "Invalid bind address: ...". */
bool agent_addresses_find(struct agent_addresses *addresses, const struct agent_config *config,
                          struct buffer *error);

/* Returns whether no setting says which address to advertise, so that the node chooses one. */
bool agent_addresses_are_automatic(const struct agent_addresses *addresses);

/* Warns if the advertised address is a host name that resolves to loopback, as the machine's own
 * name does in Debian's /etc/hosts. */
void agent_addresses_notices(const struct agent_addresses *addresses,
                             const struct agent_config *config, config_notice *notice,
                             void *context);

#endif
