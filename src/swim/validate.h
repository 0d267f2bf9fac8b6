/* Validation of membership messages from peers (memberlist specification, section 11). A message is
 * validated completely before it changes anything. Each function logs why it rejects one. */
#ifndef SWIM_VALIDATE_H
#define SWIM_VALIDATE_H

#include "swim.h"

/* Incarnations start at 1, and grow by one with each refutation and each metadata change. A message
 * with an incarnation near UINT32_MAX would leave its subject no higher number to refute with, so
 * incarnations above these limits are accepted only in steps of at most INCARNATION_JUMP_MAX. The
 * limit for suspect and dead messages is lower, so that the refutation of one is still below the
 * limit for alive messages. */
#define INCARNATION_SUSPECT_MAX UINT32_C(0x7fffffff)
#define INCARNATION_ALIVE_MAX   UINT32_C(0xbfffffff)
enum { INCARNATION_JUMP_MAX = 1024 };

/* Returns whether the incarnation in a suspect or dead message about `name` is plausible. */
bool validate_suspect_incarnation(struct swim *swim, struct span name, uint32_t incarnation);

/* Returns whether an alive message received from `from` is acceptable, and if so sets `address` to
 * the member's address. A message `about_self` is not rejected for incompatible versions, because
 * it has to be refuted. */
bool validate_alive(struct swim *swim, const struct endpoint *from,
                    const struct alive_message *alive, bool about_self, struct endpoint *address);

#endif
