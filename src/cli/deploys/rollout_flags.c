/* Validates and converts the options of a rollout (see rollout_flags.h). */
#include "rollout_flags.h"

#include <stdlib.h>

/* Returns whether `text` is a valid value of -batch. A number that overflows is merely large. */
static bool parse_batch(const char *text, struct rollout_options *options)
{
    const char *unit = text + strspn(text, "0123456789");
    options->batch = unit > text ? strtoull(text, NULL, 10) : 0;
    options->batch_is_percent = strcmp(unit, "%") == 0;
    return options->batch > 0 && (options->batch_is_percent ? options->batch <= 100 : !*unit);
}

const char *rollout_flags_validate(const struct rollout_flags *flags)
{
    if (flags->batch && !parse_batch(flags->batch, &(struct rollout_options){}))
        return "-batch must be a whole number of at least 1, or a percentage from 1% to 100%";
    if (flags->settle < 0)
        return "-settle must not be negative";
    if (flags->min_healthy < 0)
        return "-min-healthy must not be negative";
    return NULL;
}

struct rollout_options rollout_flags_options(const struct rollout_flags *flags, int64_t timeout)
{
    struct rollout_options options = {
        .timeout = timeout > 0 ? (uint64_t)timeout : ROLLING_TIMEOUT_DEFAULT_NS,
        .settle = (uint64_t)flags->settle,
        .min_healthy = (uint64_t)flags->min_healthy,
        .has_settle = flags->has_settle,
        .has_min_healthy = flags->has_min_healthy,
        .no_skip = flags->no_skip,
    };
    if (flags->batch)
        parse_batch(flags->batch, &options);
    return options;
}
