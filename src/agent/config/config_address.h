/* Resolves a setting of the form HOST[:PORT]. */
#ifndef CONFIG_CONFIG_ADDRESS_H
#define CONFIG_CONFIG_ADDRESS_H

#include "buffer.h"
#include "endpoint.h"

/* Sets `endpoint` to the host's first IPv4 address, or else to its first address, as Serf does. An
 * empty host gives address_size 0. Blocks on DNS, so use it only at startup. Returns false with the
 * reason in `error`. */
bool config_address_resolve(const char *text, uint16_t default_port, struct endpoint *endpoint,
                            struct buffer *error);

#endif
