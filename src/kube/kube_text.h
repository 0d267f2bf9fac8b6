#ifndef KUBE_KUBE_TEXT_H
#define KUBE_KUBE_TEXT_H

#include "buffer.h"
#include "resolver.h"

enum { KUBE_PORT = 443 }; /* by default */

/* What an answer that is no success says, for people: `403 Forbidden: pods is forbidden: User ...`
 * from the `message` of a Status object, or the status alone where the body is none. Cut to the
 * room of `out`, control characters escaped. */
void kube_status_text(unsigned status, struct span body, struct buffer *out);

/* Appends `text` percent-encoded for a path segment or a query value: all but A-Z a-z 0-9 - . _ ~
 */
void kube_append_encoded(struct buffer *out, struct span text);

struct kube_server {
    char host[HOST_NAME_SIZE_MAX + 1]; /* a name, or an address without brackets */
    uint16_t port;
    char text[HOST_NAME_SIZE_MAX + 32]; /* "https://[fd00::1]:443" */
};

/* Where the API server is, from the `server` of struct kube_config. Nothing but https is taken, since a
 * token goes there. False with the reason in `error`. */
bool kube_server_find(struct kube_server *server, const char *url, struct buffer *error);

#endif
