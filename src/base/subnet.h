/* An IP subnet in CIDR notation. The settings `bind` and `advertise` accept one in place of an
 * address, in these forms:
 *
 *     10.1.0.0/24   10.1.0.0/24:8000   fd00:1::/64   fd00:1::/64:8000   [fd00:1::/64]:8000 */
#ifndef BASE_SUBNET_H
#define BASE_SUBNET_H

#include "buffer.h"
#include "endpoint.h"

struct subnet {
    struct endpoint address; /* with port 0; it may have host bits, as in 10.1.0.5/24 */
    uint8_t prefix_length;   /* in bits, at most those of the address */
};

enum { SUBNET_TEXT_SIZE = ADDRESS_TEXT_SIZE + 4 };

/* Returns whether the subnet has an address. A zeroed one has none, and contains nothing. */
static inline bool subnet_is_set(const struct subnet *subnet)
{
    return subnet->address.address_size > 0;
}

/* Returns whether an address setting is meant as a subnet, valid or not. That is the case if it has
 * a slash and is not a URL. */
bool subnet_is_meant(struct span text);

/* Parses a subnet with an optional port. `port` is left unchanged if there is none. Returns false
 * with the reason in `error`. */
bool subnet_read(struct span text, struct subnet *subnet, uint16_t *port, struct buffer *error);

/* Ignores the port of `address`. */
bool subnet_contains(const struct subnet *subnet, const struct endpoint *address);

/* Formats the subnet without its host bits, as "10.1.0.0/24". `text` must have SUBNET_TEXT_SIZE
 * bytes, and is returned. */
const char *subnet_text(const struct subnet *subnet, char *text);
#define SUBNET_TEXT(subnet) subnet_text(subnet, (char[SUBNET_TEXT_SIZE]){})

#endif
