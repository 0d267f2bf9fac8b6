/* Packs overlay messages into packets, and charges what is sent to the rate limit. Regular rounds
 * (overlay.h) and retransmissions (overlay_repair.h) share both. */
#ifndef SERF_OVERLAY_PACKET_H
#define SERF_OVERLAY_PACKET_H

#include "span.h"

struct serf;

/* Appends a message to the packet under construction, which will go to `copies` members. Returns
 * false if the packet is full. An empty packet accepts a message of any size. */
bool overlay_append(struct serf *serf, struct span message, uint32_t copies);

/* Counts `bytes` against event_bandwidth. */
void overlay_charge(struct serf *serf, uint64_t bytes);

#endif
