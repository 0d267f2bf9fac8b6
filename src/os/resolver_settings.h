/* Reads /etc/resolv.conf and its environment variables, as glibc's resolv.conf(5) describes. The
 * last "search" or "domain" line wins, LOCALDOMAIN overrides it, and RES_OPTIONS adds options.
 * Without any search domain, the domain part of the host name is used. */
#ifndef OS_RESOLVER_SETTINGS_H
#define OS_RESOLVER_SETTINGS_H

#include "buffer.h"
#include "endpoint.h"

/* glibc's limits. Further servers are ignored, and larger values are clamped. */
enum {
    RESOLVER_SERVERS_MAX = 3,
    RESOLVER_NDOTS_MAX = 15,
    RESOLVER_TRY_SECONDS_MAX = 30,
    RESOLVER_TRIES_MAX = 5,
};

/* glibc has no limit on search domains. Kubernetes allows 32. */
enum { RESOLVER_DOMAINS_MAX = 256 };

struct resolver_server {
    struct endpoint endpoint;
    uint32_t interface; /* the interface index for a link-local address; otherwise 0 */
};

struct resolver_settings {
    struct resolver_server servers[RESOLVER_SERVERS_MAX];
    size_t server_count;   /* never 0: the default is 127.0.0.1 */
    struct buffer domains; /* the search list, each followed by a space; "." is the root */
    uint32_t ndots;        /* a name with at least this many dots is first tried as it is */
    uint32_t try_seconds;  /* the timeout per query and server; 0 if unset */
    uint32_t tries;        /* rounds over all servers; 0 if unset */
    bool rotate;           /* use the servers in round-robin order */
    bool use_tcp;
    bool single_request; /* send the A and AAAA queries one after the other */
    bool no_ipv6;        /* send no AAAA queries */
    bool no_bare_tld;    /* never query a name without dots as it is */
};

/* Reads the settings. An unreadable file counts as empty. Returns false if memory runs out. Call
 * resolver_settings_fini either way. */
bool resolver_settings_read(struct resolver_settings *settings, const char *path);
void resolver_settings_fini(struct resolver_settings *settings);

/* Appends the fully qualified candidates for `name` ("db.example."), in the order in which to query
 * them, each followed by a space. */
void resolver_settings_names(const struct resolver_settings *settings, struct span name,
                             struct buffer *names);

#endif
