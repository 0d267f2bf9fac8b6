/* One HTTP request and its response, on a connection of its own, with or without TLS. The client of
 * the Kubernetes API and the health checks both use it. Redirects are not followed. */
#ifndef HTTP_CLIENT_HTTP_CALL_H
#define HTTP_CLIENT_HTTP_CALL_H

#include "endpoint.h"
#include "http_response.h"
#include "loop.h"
#include "tls_client.h"

struct http_call;

struct http_call_config {
    const char *host; /* a name, or an IP address without brackets */
    uint16_t port;
    uint64_t timeout;       /* nanoseconds, from the lookup to the end of the response */
    uint64_t elapsed;       /* the part of the timeout that earlier calls have used up */
    struct tls_client *tls; /* NULL for plain HTTP */
    struct span request;    /* serialized; if it is empty, the call ends once it has connected */
    size_t body_max;        /* see http_response_init */
    /* Accepts what curl accepts (see http_response_make_lenient), including a body that ends with
     * the connection although TLS was not shut down, and so may have been truncated. */
    bool lenient;
    bool head_request; /* needs `lenient` */
    /* Optional. Lets repeated calls to one host outlast an outage of DNS. It starts zeroed, must
     * outlive the call, and receives the address that accepts the connection. A call tries that
     * address if DNS fails, or has not answered after half the timeout. Any answer without that
     * address, including NXDOMAIN, clears it. */
    struct endpoint *last_address;
};

/* Called once, from the loop. `error` is NULL if the response is complete. Otherwise `response` has
 * what arrived before the failure. Both are borrowed. The call frees itself afterward, so the
 * callback must not cancel it. */
typedef void http_call_done(void *context, const struct http_response *response, const char *error);

/* Starts a call. It takes over `config->tls`, even on failure, and copies the rest. Returns
 * NULL if memory runs out, and `done` is then never called. */
struct http_call *http_call_start(struct loop *loop, const struct http_call_config *config,
                                  http_call_done *done, void *context);

/* Frees a call without calling back. Accepts NULL. */
void http_call_cancel(struct http_call *call);

#endif
