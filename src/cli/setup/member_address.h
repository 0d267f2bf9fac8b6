/* Chooses the address that `serf setup` puts into the agent's `bind`.
 *
 * It is stored with its prefix length, which lets the agent follow a new DHCP lease. Gossip is
 * encrypted, so unlike the agent's own default, it may be a public address. */
#ifndef CLI_MEMBER_ADDRESS_H
#define CLI_MEMBER_ADDRESS_H

#include "interfaces.h"

#include <jansson.h>

enum { GOSSIP_PORT = 7946 };

/* Chooses without knowing any other member. A private network on an interface of its own comes first,
 * because a private address beside a public one may only anchor a floating address. Then come the
 * agent's own default, a public address, and last a bridge to local containers. Returns false if there is
 * none of these. */
bool member_address_default(const struct interface_table *table, struct endpoint *address);

/* Sets "bind" in `settings` to `given`, the value of -bind. If that is NULL, it keeps the stored value,
 * unless setup had chosen that and it is gone. Otherwise it takes the address that leads to `seed`, or the
 * default if that is NULL too. It prints a new choice. Returns false with the reason in `error`. */
bool member_address_choose(const char *given, const struct endpoint *seed, json_t *settings,
                           struct buffer *error);

/* Finds the address and port that a value of `bind` stands for, or returns false with the reason. */
bool member_address_read(const char *bind, struct endpoint *address, struct buffer *error);

bool member_address_is_local(const struct endpoint *address);

#endif
