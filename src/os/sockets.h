/* Opens sockets: bound ones for listeners and UDP, and senders of datagrams. */
#ifndef OS_SOCKETS_H
#define OS_SOCKETS_H

#include "buffer.h"
#include "endpoint.h"

#include <netinet/in.h>
#include <sys/socket.h>

/* Opens and binds a non-blocking socket of `type` (SOCK_STREAM or SOCK_DGRAM). An address that is
 * unset, 0.0.0.0 or :: binds every address of both families, or of IPv4 alone where the kernel has
 * no IPv6. Returns the descriptor and its family, or -1 with "listen udp 127.0.0.1:7946: bind:
 * address already in use" in `error`. */
int bound_socket_open(int type, const struct endpoint *address, int *family, struct buffer *error);

/* Whether only another process can be in the way of listening at the address: it is one of this
 * machine's, the port needs no privilege that is missing, and no earlier check was for the same.
 * Binds it with any free port, and lets go. `error` is that of bound_socket_open for the address. */
bool bound_socket_check(const struct endpoint *address, struct buffer *error);

/* Where the kernel bound it. */
struct endpoint bound_socket_endpoint(int descriptor);

/* Small messages leave at once. If the other machine is gone without a word, reading and writing fail
 * after some minutes: who only listens would never know. */
void tcp_set_options(int descriptor);

/* --- a UDP socket that sends datagrams to one receiver, and expects no answer: metrics --- */

/* A descriptor that the caller closes, or -1 with the reason in `error`, as in
 * "dial udp 10.0.0.1:8125: connect: network is unreachable". */
int datagram_sender_open(const struct endpoint *to, struct buffer *error);

/* Sends, or drops what the system would make us wait for. 0, or an error number: the datagram was
 * not sent, and with ECONNREFUSED the one before was not received either. */
int datagram_sender_send(int descriptor, struct span datagram);

/* What the receiver's machine or a router has answered since the last call: 0, or an error number.
 * A closed port answers immediately, a host that is away after about three seconds. */
int datagram_sender_error(int descriptor);

/* --- texts of errors and addresses ---
 *
 * Addresses for the kernel, and errors of the network in the words that the reference's users know
 * (those of Go's net package, as the specifications quote them). */

union socket_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* For a socket of this family: an IPv4 endpoint becomes IPv4-mapped on AF_INET6. Returns the
 * length, or 0 when the endpoint can't be written in that family. */
socklen_t socket_address_make(union socket_address *address, int family,
                              const struct endpoint *endpoint);

/* An IPv4-mapped address becomes an IPv4 endpoint. False for other families. */
bool socket_address_read(struct endpoint *endpoint, const union socket_address *address);

/* 0.0.0.0 or ::, or no address at all. */
bool endpoint_is_any(const struct endpoint *endpoint);

/* "connection refused" for ECONNREFUSED; never NULL. Valid until the next call. */
const char *system_error_text(int error_number);

/* Each returns `error` as text, cut at its maximum:
 *   listen_error_text  "listen tcp 127.0.0.1:7373: bind: address already in use"
 *   dial_error_text    "dial tcp 127.0.0.77:7946: connect: connection refused"; ETIME stands for
 *                      our own deadline: "dial tcp 10.0.0.1:7946: i/o timeout"
 *   stream_error_text  "read tcp LOCAL->REMOTE: read: connection reset by peer"; ETIME:
 *                      "read tcp LOCAL->REMOTE: i/o timeout"
 * `step` is the system call's name; an endpoint without an address prints as ":port". */
void listen_error_text(struct buffer *error, const char *network, const struct endpoint *address,
                       const char *step, int error_number);
void dial_error_text(struct buffer *error, const char *network, const struct endpoint *remote,
                     const char *step, int error_number);
void stream_error_text(struct buffer *error, const char *operation, const struct endpoint *local,
                       const struct endpoint *remote, int error_number);

#endif
