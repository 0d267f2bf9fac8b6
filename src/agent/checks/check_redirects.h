/* Decides which redirects one run of an HTTP check follows, and builds the requests for them.
 *
 * Only redirects to the same scheme, host and port are followed, since another server says nothing
 * about this instance. Each request goes to the check's own address, with the check's headers. */
#ifndef CHECKS_CHECK_REDIRECTS_H
#define CHECKS_CHECK_REDIRECTS_H

#include "check_spec.h"
#include "http_response.h"

/* A loop ends at this limit too, because a server may well answer a repeated request differently. */
constexpr unsigned CHECK_REDIRECTS_MAX = 10;

/* Everything is owned. */
struct check_redirects {
    struct check_url server;  /* only its scheme, host and port */
    struct check_url claimed; /* the same, according to Host and X-Forwarded-Proto */
    struct buffer request;    /* the one to send next */
    unsigned count;           /* those to the same server so far, including one beyond the limit */
};

/* Copies what it needs from `spec`. Returns false if memory runs out. Call check_redirects_fini in
 * either case. */
bool check_redirects_init(struct check_redirects *redirects, const struct check_spec *spec);
void check_redirects_fini(struct check_redirects *redirects);

/* If `response` is a redirect to follow, points `request` at its target and returns true. It does not
 * follow more than CHECK_REDIRECTS_MAX redirects, or a method other than GET and HEAD. */
bool check_redirects_follow(struct check_redirects *redirects,
                            const struct http_response *response);

#endif
