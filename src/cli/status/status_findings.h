#ifndef CLI_STATUS_FINDINGS_H
#define CLI_STATUS_FINDINGS_H

#include "status_report.h"

/* For scripts: 0 when nothing is wrong, 2 when something is urgent, else 1. */
int status_check(const struct status_report *report);

/* Flapping */
status_filter status_is_flapping;

/* One line: the most urgent finding, or that all is well. */
void status_write_headline(const struct status_report *report, struct styled_text *text);
/* All findings with their remedies; first, if none is urgent, that all members are alive. */
void status_write_findings(const struct status_report *report, struct styled_text *text);

/* "a, b and 7 more": the first `shown` names, and how many of `count` are left out. */
void status_write_names(const json_t *names, size_t shown, size_t count, struct styled_text *text);

#endif
