/* Routes timers, messages from peers and reports from the SWIM layer to the module that handles
 * them.
 *
 * The SWIM layer does not call into this layer when something changes. It queues a report
 * (EFFECT_SWIM_*) in the outbox, and the report is handled after the SWIM layer has returned. So no
 * module runs while the member table is half updated. */
#ifndef SERF_DISPATCH_H
#define SERF_DISPATCH_H

#include "timer_heap.h"

struct serf;

/* Handles every queued report, including those that the handlers cause. Each entry point in serf.c
 * ends with this call. */
void dispatch_reports(struct serf *serf);

/* Runs an expired timer of either layer. The handler may free the object that contains it. */
void dispatch_timer(struct serf *serf, struct timer *timer);

#endif
