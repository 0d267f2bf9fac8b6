/* Validation of the Host header, which protects a loopback listener from DNS rebinding.
 *
 * A web page can point its own domain at 127.0.0.1 and then read from local servers, because the
 * browser still sees the same origin. Such a request carries the attacker's domain as its Host. So
 * the agent accepts only hosts that an outsider cannot control. */
#ifndef HTTP_HOST_CHECK_H
#define HTTP_HOST_CHECK_H

#include "buffer.h"
#include "flags.h"
#include "text_map.h"

/* Limits the names taken from /etc/hosts, which on some machines is a very long block list. */
enum { LOCAL_NAMES_MAX = 256 };

/* Appends the machine's own names to `names`:
 *
 * - `host_name`;
 * - `host_name` and "localhost" in each search domain of `resolv_conf`;
 * - the names on each line of `hosts` that has a loopback address or lists `host_name`.
 *
 * `resolv_conf` and `hosts` are the contents of those files. Returns false if memory runs out. */
bool local_names_collect(struct text_list *names, struct span host_name, struct span resolv_conf,
                         struct span hosts);

/* Calls local_names_collect with this machine's host name and files. A missing file is empty. */
bool local_names_read(struct text_list *names);

/* Returns whether a Host header, which may be empty or have a port, is one of these:
 *
 * - an IP address, or a name without a dot;
 * - "localhost" followed by one label, as in "localhost.localdomain", or a name under ".localhost";
 * - a name in `local_names` or `configured`.
 *
 * Case and a trailing dot are ignored. "localhost.evil.example" is refused, since the owner of any
 * domain can create such a name. */
bool host_is_allowed(struct span host, const struct text_list *local_names,
                     const struct text_list *configured);

#endif
