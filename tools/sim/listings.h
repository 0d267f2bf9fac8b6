/* Checks the member lists themselves, as `serf members` would print them. The checker follows member
 * events, and the status "leaving" has none, although it takes a member out of service discovery.
 *
 *   stale leaving  No member lists a running member as leaving for longer than two spreads
 *                  (bounds.h): one for the intent to reach its subject, and one for the refutation.
 *                  The settling bound applies instead if either can have been lost, or if the
 *                  listing is that of a previous address.
 *   return         With `expect returns within D`, every member that was running when another one
 *                  restarted lists it as alive, at its current address, D later. */
#ifndef SIM_LISTINGS_H
#define SIM_LISTINGS_H

#include "simulation.h"

/* Call after each call into a member's core. It reads the list at most ten times a second. */
void listings_check(struct simulation *simulation, struct machine *viewer);

/* Call when a member's process has ended. */
void listings_forget(struct machine *viewer);

/* Call `deadline` after a member has restarted. Does nothing if that instance has stopped since. */
void listings_check_return(struct simulation *simulation, uint32_t member, uint64_t deadline);

#endif
