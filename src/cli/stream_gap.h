/* Reports gaps in the streams of `serf watch` and `serf monitor`.
 *
 * A command that sets `gaps` in its stream request gets a gap record wherever records are missing.
 * A command that rereads the members after any record needs nothing more. One that prints the
 * records passes each of them here first. */
#ifndef CLI_STREAM_GAP_H
#define CLI_STREAM_GAP_H

#include "span.h"

/* Returns false if `record` is not a gap record. Otherwise reports the gap: with `json` as a line on
 * standard output, and else on standard error, which keeps the text output as scripts know it.
 * `unit` is what the stream carries, in the singular, such as "event". */
bool stream_gap_report(struct span record, const char *unit, bool json);

#endif
