/* The flags and ages of this machine's IPv6 addresses, which getifaddrs omits. */
#ifndef OS_IPV6_DETAILS_H
#define OS_IPV6_DETAILS_H

#include "interfaces.h"

/* Sets `is_transient` and `created` in the table's IPv6 entries. An entry that the kernel does not
 * report stays as it is. */
void ipv6_details_read(struct interface_table *table);

#endif
