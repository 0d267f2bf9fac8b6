/* The command-line options that `serf deploy` and `serf query -rolling` share. */
#ifndef CLI_ROLLOUT_FLAGS_H
#define CLI_ROLLOUT_FLAGS_H

#include "flags.h"
#include "rollout.h"

#define ROLLING_TIMEOUT_DEFAULT_NS (5 * NANOSECONDS_PER_MINUTE)
#define ROLLING_TIMEOUT_MAX_NS     NANOSECONDS_PER_HOUR

struct rollout_flags {
    const char *batch; /* NULL if not given */
    int64_t settle, min_healthy;
    bool has_settle, has_min_healthy, no_skip;
};

#define ROLLOUT_FLAGS_DEFAULT ((struct rollout_flags){.min_healthy = 1})

/* The rows for a command's array of struct flag. */
enum { ROLLOUT_FLAG_COUNT = 4 };
/* clang-format off */
#define ROLLOUT_FLAGS(flags) \
    {"batch", FLAG_STRING, &(flags)->batch, NULL}, \
    {"settle", FLAG_DURATION, &(flags)->settle, &(flags)->has_settle}, \
    {"min-healthy", FLAG_INTEGER, &(flags)->min_healthy, &(flags)->has_min_healthy}, \
    {"no-skip", FLAG_BOOL, &(flags)->no_skip, NULL}
/* clang-format on */

/* Returns an error message, or NULL. */
const char *rollout_flags_validate(const struct rollout_flags *flags);

/* Converts valid flags. `timeout` is in nanoseconds, or 0 for the default. */
struct rollout_options rollout_flags_options(const struct rollout_flags *flags, int64_t timeout);

#endif
