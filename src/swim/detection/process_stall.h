/* Notices that the local process did not run for a while, because of CPU starvation, SIGSTOP, a
 * blocked system call or a suspended machine. Two durations matter, for different reasons:
 *
 * - A stall of more than half of probe_timeout can make a healthy member look silent. The failure
 *   detector checks for it with process_stall_delayed before it blames the target.
 * - A pause of more than gossip_to_the_dead_time makes the member list stale, because the other
 *   members may already have reaped members that died meanwhile. swim_report_pause handles it.
 *
 * Delays that keep recurring are the subject of starvation.h.
 *
 * After a pause, a member advertises no other member until a peer has confirmed it. That does not
 * fully protect a process that was stopped while its machine kept running: a peer's state may have
 * waited in its sockets since then, and counts as a confirmation. A member that crashed meanwhile
 * can thus be listed as alive until it fails a second time. A leave or a failure that has waited in
 * the sockets is applied but not gossiped, because that member may have returned. */
#ifndef SWIM_PROCESS_STALL_H
#define SWIM_PROCESS_STALL_H

#include "swim.h"

/* Returns whether a timer that has just expired was delayed by a stall. */
bool process_stall_delayed(const struct swim *swim, const struct timer *timer);

#endif
