/* Resolves the names that need no DNS: those in /etc/hosts, and localhost. */
#ifndef OS_HOSTS_FILE_H
#define OS_HOSTS_FILE_H

#include "endpoint.h"

#define HOSTS_FILE "/etc/hosts"

typedef void hosts_file_found(void *context, const struct endpoint *address);

/* Calls `found` for each address of `name` in the file, in file order and with port 0. A trailing
 * dot in `name` is ignored. "localhost" and its subdomains resolve to loopback even if the file
 * lacks them (RFC 6761, 6.3). */
void hosts_file_find(const char *path, struct span name, hosts_file_found *found, void *context);

#endif
