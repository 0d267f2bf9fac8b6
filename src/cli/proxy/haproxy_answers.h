/* Parses what HAProxy answers on its stats socket (its management guide, sections 9.1 and 9.3).
 * Fields are looked up by name, because each version has more of them. Nothing here does I/O. */
#ifndef CLI_HAPROXY_ANSWERS_H
#define CLI_HAPROXY_ANSWERS_H

#include "endpoint.h"

#define HAPROXY_VERSION_MIN "2.6" /* that accepts haproxy.cfg.in */

enum { HAPROXY_CONNECT_TIMEOUT_MS = 250 }; /* as in haproxy.cfg.in */

/* Returns the value in the line "NAME: VALUE" of `show info` or `show ssl cert`, or an empty span. */
struct span haproxy_field(struct span answer, const char *name);

/* Parses such a value as a time, like "Dec 12 21:20:24 2019 GMT". Returns false if it is none. */
bool haproxy_time(struct span text, int64_t *unix_time);

/* Parses the output of `haproxy -v`. Returns the version, such as "2.4.22", if it is older than
 * HAPROXY_VERSION_MIN. Returns an empty span if it is not, or if the output has no version. */
struct span haproxy_unsupported_version(struct span output);

enum server_state {
    SERVER_UP,
    SERVER_DOWN,      /* HAProxy cannot connect to it, or not in time */
    SERVER_PENDING,   /* its first check since the reload has not finished */
    SERVER_UNCHECKED, /* HAProxy does not check it, as with -tcp */
};

struct haproxy_server {
    struct endpoint address;
    enum server_state state;
    uint64_t failures; /* connection attempts that have failed since the reload */
};

/* Removes the next server from `rows`, the answer to `show stat` after its line `header`. It skips
 * backups, which are known to be unhealthy, and servers without an IP address. Returns false at the
 * end. */
bool haproxy_next_server(struct span header, struct span *rows, struct haproxy_server *server);

/* Returns whether connections to the relay of `service` have failed since the reload, and it has
 * never responded. */
bool haproxy_relay_is_unreachable(struct span header, struct span rows, const char *service);

#endif
