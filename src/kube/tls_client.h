/* The client side of one TLS connection (1.2 or newer), without I/O: the caller owns the socket,
 * passes in the bytes it receives and sends the bytes it gets back.
 *
 * The server's certificate must match the host and chain to one of the given certificates. The
 * system's trust store is not used. */
#ifndef KUBE_TLS_CLIENT_H
#define KUBE_TLS_CLIENT_H

#include "buffer.h"

struct tls_client;

/* `authorities` holds one or more PEM certificates. `host` is a name, or an IP address without
 * brackets. Returns NULL with the reason in `error`. */
struct tls_client *tls_client_new(struct span authorities, const char *host, struct buffer *error);
void tls_client_free(struct tls_client *client); /* accepts NULL */

enum tls_progress {
    TLS_OK,
    TLS_ENDED, /* the peer sent close_notify */
    TLS_FAILED,
};

/* Advances the handshake, and after it decrypts. Call this once with empty `received` to start, and
 * then with each chunk from the socket. Appends decrypted data to `plain`; it is an error if that
 * is full. Appends the bytes to send to `outgoing`, even on TLS_FAILED, when they are an alert and
 * the reason is in `error`. */
enum tls_progress tls_client_step(struct tls_client *client, struct span received,
                                  struct buffer *plain, struct buffer *outgoing,
                                  struct buffer *error);

/* Returns true once the handshake is complete and tls_client_write may be called. */
bool tls_client_is_open(const struct tls_client *client);

/* Encrypts `bytes`; the next step returns the result. Returns false with the reason in `error`. */
bool tls_client_write(struct tls_client *client, struct span bytes, struct buffer *error);

/* Appends a close_notify to `outgoing`. */
void tls_client_end(struct tls_client *client, struct buffer *outgoing);

#endif
