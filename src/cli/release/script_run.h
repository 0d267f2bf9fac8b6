/* Runs a release script, and watches its output on the way to the journal. */
#ifndef CLI_SCRIPT_RUN_H
#define CLI_SCRIPT_RUN_H

#include "script_output.h"

/* Runs `script version` for up to `timeout` nanoseconds. Both of its outputs go to our standard
 * output and to `output`. Returns false with the reason in `error`, unless it exits with 0. */
bool script_run(const char *script, const char *version, int64_t timeout,
                struct script_output *output, struct buffer *error);

#endif
