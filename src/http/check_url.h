/* Parses the URL of a health check, "tcp://HOST:PORT" or "http[s]://[USER:PASSWORD@]HOST[:PORT]
 * [/PATH][?QUERY]", the way curl does. */
#ifndef HTTP_CHECK_URL_H
#define HTTP_CHECK_URL_H

#include "buffer.h"
#include "resolver.h"

enum { CHECK_URL_SIZE_MAX = 8192 };

enum check_kind { CHECK_COMMAND, CHECK_TCP, CHECK_HTTP, CHECK_HTTPS };

struct check_url {
    enum check_kind kind;
    char host[HOST_NAME_SIZE_MAX + 1]; /* without brackets or an IPv6 zone */
    uint16_t port;
    /* These point into the URL and are not decoded. Each may be empty. */
    struct span userinfo, path, query; /* the query includes its "?" */
};

/* Returns whether a check that is given as a plain string is meant to be a URL, not a command. That
 * includes what check_url_parse rejects, such as "localhost:5432" and "postgres://db". */
bool check_looks_like_url(struct span text);

/* Does not resolve the host. Returns false with the reason and a suggested fix in `error`, which
 * quotes neither credentials nor the query. */
bool check_url_parse(struct span text, struct check_url *url, struct buffer *error);

/* Appends the request target: the path without dot segments, and the query. */
void check_url_append_target(const struct check_url *url, struct buffer *out);
/* Appends the value of the Host header, which omits the scheme's default port. */
void check_url_append_authority(const struct check_url *url, struct buffer *out);
/* Appends "USER:PASSWORD", percent-decoded, as basic authentication needs it. */
void check_url_append_credentials(const struct check_url *url, struct buffer *out);

#endif
