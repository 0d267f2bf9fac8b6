#ifndef CLI_STATUS_TEXT_H
#define CLI_STATUS_TEXT_H

#include "status_report.h"

/* "3s", "5m", "2h5m", "4d3h"; a time in the future is "0s". */
enum { AGE_SIZE = 32 };
const char *status_age(uint64_t since, uint64_t now, char text[AGE_SIZE]);

/* The agent, the counts, health, encryption and files: a line each. */
void status_write_summary(const struct status_report *report, const struct status_context *context,
                          struct styled_text *text);
/* Then lists of failed and flapping members, and what to do. */
void status_write_problems(const struct status_report *report, const struct status_context *context,
                           struct styled_text *text);

#endif
