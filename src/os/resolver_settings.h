/* The files that resolvers read. The first is /etc/resolv.conf, with its environment variables, as
 * resolv.conf(5) of glibc describes them: the last of all "search" and "domain" lines counts, LOCALDOMAIN replaces it, and
 * RES_OPTIONS adds to the options. Without any of them the domain is that of the machine's name. */
#ifndef OS_RESOLVER_SETTINGS_H
#define OS_RESOLVER_SETTINGS_H

#include "buffer.h"
#include "endpoint.h"

/* What glibc takes at most; later servers are passed over, and larger numbers are cut. */
enum {
    RESOLVER_SERVERS_MAX = 3,
    RESOLVER_NDOTS_MAX = 15,
    RESOLVER_TRY_SECONDS_MAX = 30,
    RESOLVER_TRIES_MAX = 5,
};

/* glibc has no limit here. Kubernetes takes 32 domains. */
enum { RESOLVER_DOMAINS_MAX = 256 };

struct resolver_server {
    struct endpoint endpoint;
    uint32_t interface; /* the index of a link-local address's interface, else 0 */
};

struct resolver_settings {
    struct resolver_server servers[RESOLVER_SERVERS_MAX];
    size_t server_count;   /* never 0: this machine's own is meant when the file names none */
    struct buffer domains; /* to search, each with a blank behind it; "." is the root */
    uint32_t ndots;        /* names with as many dots are first asked for as they are */
    uint32_t try_seconds;  /* of one question to one server; 0: not set */
    uint32_t tries;        /* rounds over all servers; 0: not set */
    bool rotate;           /* the servers take turns */
    bool use_tcp;
    bool single_request; /* don't ask for IPv4 and IPv6 addresses at the same time */
    bool no_ipv6;        /* don't ask for IPv6 addresses */
    bool no_bare_tld;    /* don't ask for a name without a dot as it is */
};

/* A file that can't be read is an empty one. False when memory is out. resolver_settings_fini is
 * needed in either case. */
bool resolver_settings_read(struct resolver_settings *settings, const char *path);
void resolver_settings_fini(struct resolver_settings *settings);

/* Appends the absolute names ("db.example.") that `name` may stand for, in the order in which they
 * are to be asked for, each with a blank behind it. */
void resolver_settings_names(const struct resolver_settings *settings, struct span name,
                             struct buffer *names);

/* --- names that need no name server: those of /etc/hosts, and localhost --- */

typedef void resolver_host_found(void *context, const struct endpoint *address);

/* Calls `found` for each address that the file has for the name, in the file's order, with port 0.
 * A dot at the end of the name does not count. "localhost" and names below it are this machine
 * even if the file does not have them (RFC 6761, 6.3). */
void resolver_hosts_find(const char *path, struct span name, resolver_host_found *found,
                         void *context);

#endif
