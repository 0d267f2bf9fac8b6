/* A connected UDP socket that only sends, as for statsd metrics. */
#ifndef OS_DATAGRAM_SENDER_H
#define OS_DATAGRAM_SENDER_H

#include "buffer.h"
#include "endpoint.h"

/* Returns a descriptor that the caller closes. On failure, returns -1 and appends an error such as
 * "dial udp 10.0.0.1:8125: connect: network is unreachable". */
int datagram_sender_open(const struct endpoint *to, struct buffer *error);

/* Sends the datagram, or drops it if sending would block. Returns 0, or an errno if it could not be
 * sent. ECONNREFUSED means that the previous datagram was not received either. */
int datagram_sender_send(int descriptor, struct span datagram);

/* Returns the errno of an ICMP error that has arrived since the last call, or 0. A closed port
 * reports one immediately, and an unreachable host after about three seconds. */
int datagram_sender_error(int descriptor);

#endif
