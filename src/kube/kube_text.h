/* Text handling for the Kubernetes client: the server's URL, percent-encoding, and error responses.
 * Nothing here does network I/O. */
#ifndef KUBE_KUBE_TEXT_H
#define KUBE_KUBE_TEXT_H

#include "buffer.h"
#include "resolver.h"

enum { KUBE_PORT = 443 }; /* the default port of the API server */

/* Appends a description of an error response, as in `403 Forbidden: pods is forbidden: User ...`.
 * The last part is the `message` of the Status object in `body`, if there is one, truncated and
 * with control characters escaped. */
void kube_status_text(unsigned status, struct span body, struct buffer *out);

/* Appends `text` percent-encoded, for a path segment or a query value. Only A-Z, a-z, 0-9 and
 * "-._~" are left as they are. */
void kube_append_encoded(struct buffer *out, struct span text);

struct kube_server {
    char host[HOST_NAME_SIZE_MAX + 1]; /* a name, or an address without brackets */
    uint16_t port;
    char text[HOST_NAME_SIZE_MAX + 32]; /* "https://[fd00::1]:443" */
};

/* Parses `url`, or reads the environment if it is NULL; see `server` in struct kube_config. Only
 * https is accepted, because the token is sent there. Returns false with the reason in `error`. */
bool kube_server_find(struct kube_server *server, const char *url, struct buffer *error);

#endif
