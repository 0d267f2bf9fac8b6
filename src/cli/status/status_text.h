/* The text output of `serf status`, apart from the findings. */
#ifndef CLI_STATUS_TEXT_H
#define CLI_STATUS_TEXT_H

#include "status_report.h"

/* Formats the time from `since` to `now`, both Unix times, as "3s", "5m", "2h5m" or "4d3h". A time
 * in the future gives "0s". Returns `text`. */
enum { AGE_SIZE = 32 };
const char *status_age(uint64_t since, uint64_t now, char text[AGE_SIZE]);

/* Writes one line each for the agent, the member counts, health, encryption and state files. */
void status_write_summary(const struct status_report *report, const struct status_context *context,
                          struct styled_text *text);
/* Writes the lists of services, jobs, and failed and flapping members, and the next steps. */
void status_write_problems(const struct status_report *report, const struct status_context *context,
                           struct styled_text *text);

#endif
