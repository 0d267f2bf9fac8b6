/* Displays the agent's findings, which are its own diagnosis of what is wrong (docs/monitoring.md).
 *
 * HashiCorp Serf has no findings. For those agents the functions fall back on the member
 * counts, and status_next_steps supplies the recommendations. */
#ifndef CLI_STATUS_FINDINGS_H
#define CLI_STATUS_FINDINGS_H

#include "finding_kinds.h"
#include "status_report.h"

/* Returns whether a finding of this kind names the member. */
bool status_finding_names(const struct status_report *report, enum finding_kind kind,
                          struct span member);
/* Selects the members that a "flapping" finding names. */
status_filter status_is_flapping;

/* Writes "the run of 03:00 " in local time, or "the run of 2027-01-08 03:00 " if that is not today.
 * Writes nothing if `utc` is NULL or no time. */
void status_write_run(const char *utc, enum text_style style, struct styled_text *text);

/* Writes what one finding says and its time. */
void status_write_what(const json_t *finding, struct styled_text *text);
/* The same, and ends the line. */
void status_write_title(const json_t *finding, struct styled_text *text);
/* Writes up to `shown` members of a finding as a line. Scripts may read that line, so a label such
 * as "failing:" goes above it. */
void status_write_members(const json_t *finding, size_t column, size_t shown,
                          struct styled_text *text);
/* Continues the finding's sentence with its members, if it is about at least `fewest`. Its text
 * names a single one. Accepts NULL. */
void status_write_culprits(const json_t *finding, size_t fewest, struct styled_text *text);
/* Writes one line: the most urgent finding and its members, or the summary if there is none. */
void status_write_headline(const struct status_report *report, struct styled_text *text);
/* Writes every finding with its members and its fix. Unless one is urgent, the member count comes
 * first. Unless `verbose` is set, findings that say the same about many services share an entry. */
void status_write_findings(const struct status_report *report, bool verbose,
                           struct styled_text *text);

/* Writes at most `shown` strings of the array `names`, and how many of `count` remain, as in "a, b
 * and 7 more". */
void status_write_names(const json_t *names, size_t shown, size_t count, struct styled_text *text);

#endif
