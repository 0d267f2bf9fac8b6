/* The HAProxy configuration that `serf setup proxy` runs, as a template for `serf render`.
 *
 * It is generated from the user's few facts whenever the proxy's renderer starts, so an upgrade of
 * cserf also upgrades every proxy. */
#ifndef CLI_PROXY_TEMPLATE_H
#define CLI_PROXY_TEMPLATE_H

#include "buffer.h"
#include "endpoint.h"

struct proxy_spec {
    const char *service;     /* a valid name, in lower case */
    struct endpoint listen;  /* has a port; without an address, it means all addresses */
    const char *certificate; /* an absolute path that needs no quoting, or NULL */
    bool tcp;                /* never together with a certificate */
};

/* Appends the template. On failure, out->failed is set. */
void proxy_template_write(const struct proxy_spec *spec, struct buffer *out);

#endif
