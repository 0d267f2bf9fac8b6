/* Merges the findings of all members for `serf status -all`, so that each problem appears once, no
 * matter how many members observe it. */
#ifndef CLI_MERGED_FINDINGS_H
#define CLI_MERGED_FINDINGS_H

#include "styled_text.h"

#include <jansson.h>

enum { STATUS_ALL_VALUE_COLUMN = 16 };

/* Returns a new object for the two functions below. `members` is the result of status_all_fetch. */
json_t *merged_findings_new(json_t *members);

/* Writes each problem with its members, its start and its fix, the urgent kinds first. Returns the
 * number of kinds. */
size_t merged_findings_write(json_t *merged, struct styled_text *text);

/* Writes one line about the worst problem, which names the members that have it. Returns false if no
 * member has described one. */
bool merged_findings_write_worst(json_t *merged, struct styled_text *text);

/* Writes a line of advice under the values. */
void status_all_write_fix(const char *fix, struct styled_text *text);

#endif
