/* One HTTP request and its response, on a connection of its own, with or without TLS. The client of
 * the Kubernetes API and the health checks both use it. Redirects are not followed. */
#ifndef HTTP_CLIENT_HTTP_EXCHANGE_H
#define HTTP_CLIENT_HTTP_EXCHANGE_H

#include "http_response.h"
#include "loop.h"
#include "tls_client.h"

struct http_exchange;

struct http_exchange_config {
    const char *host; /* a name, or an IP address without brackets */
    uint16_t port;
    uint64_t timeout;       /* nanoseconds, from the lookup to the end of the response */
    struct tls_client *tls; /* NULL for plain HTTP */
    struct span request; /* serialized; if it is empty, the exchange ends once it has connected */
    size_t body_max;     /* see http_response_init */
    /* Accepts what curl accepts (see http_response_make_lenient), including a body that ends with
     * the connection although TLS was not shut down, and so may have been truncated. */
    bool lenient;
    bool head_request; /* needs `lenient` */
};

/* Called once, from the loop. `error` is NULL if the response is complete. Otherwise `response` has
 * what arrived before the failure. Both are borrowed. The exchange frees itself afterward, so the
 * callback must not cancel it. */
typedef void http_exchange_done(void *context, const struct http_response *response,
                                const char *error);

/* Starts an exchange. It takes over `config->tls`, even on failure, and copies the rest. Returns
 * NULL if memory runs out, and `done` is then never called. */
struct http_exchange *http_exchange_start(struct loop *loop,
                                          const struct http_exchange_config *config,
                                          http_exchange_done *done, void *context);

/* Frees an exchange without calling back. Accepts NULL. */
void http_exchange_cancel(struct http_exchange *exchange);

#endif
