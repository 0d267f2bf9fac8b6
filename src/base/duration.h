/* Durations in Go's notation, such as "30s", "1.5h2m" and "100ms" (agent specification, 3.1). */
#ifndef BASE_DURATION_H
#define BASE_DURATION_H

#include "buffer.h"

#include <stdint.h>

enum { DURATION_TEXT_SIZE = 32 };

/* Parses an optional sign and one or more decimal numbers, each with a unit (ns, us, µs, ms, s, m,
 * h, d for 24 hours, or w for 7 days). A plain "0" needs no unit. Returns false if the text is
 * malformed or the result overflows. */
bool duration_parse(const char *text, int64_t *nanoseconds);

/* Formats a duration as Go does: "1m30s", "1h0m0s", "100ms", "1.5s" or "0s". `text` must have
 * DURATION_TEXT_SIZE bytes, and is returned. */
const char *duration_text(int64_t nanoseconds, char *text);

/* Like duration_text, with a temporary that lives until the end of the enclosing block. */
#define DURATION_TEXT(nanoseconds) duration_text(nanoseconds, (char[DURATION_TEXT_SIZE]){})

/* Returns whether the setting `name` is within its range or is 0, which means off or the default.
 * Otherwise, appends the reason to `error`. */
bool duration_check_range(const char *name, int64_t value, int64_t smallest, int64_t largest,
                          struct buffer *error);

#endif
