/* Finds out whether a join would work, before the machine is changed and without joining.
 *
 * It sends a push/pull that lists no members, which any agent answers with its whole state, and then
 * a ping. A real join would not do as a test: it starts a name conflict that the existing member can
 * lose, and it succeeds even if UDP is blocked. */
#ifndef CLI_SEED_PROBE_H
#define CLI_SEED_PROBE_H

#include "buffer.h"
#include "endpoint.h"

enum seed_answer {
    SEED_SILENT,   /* nothing has answered, so there may be no agent yet */
    SEED_REFUSES,  /* the answer was not that of a member with this key */
    SEED_TCP_ONLY, /* it accepts the key, but neither it nor the member behind it has UDP open */
    SEED_ACCEPTS,
};

/* Unless the result is SEED_ACCEPTS, appends the reason to `error`. Sets `*holder` to the address of the
 * live member called `name`, or zeroes it. If the seed node accepts the key, its push/pull message
 * replaces the contents of `members`, which may be NULL. It blocks for up to about 15 seconds. */
enum seed_answer seed_probe(const struct endpoint *seed, struct span key, const char *name,
                            struct endpoint *holder, struct buffer *members, struct buffer *error);

#endif
