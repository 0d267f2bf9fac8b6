/* Follows findings from one evaluation to the next, to tell when each begins and ends.
 *
 * The rules keep no state, and the wording of a finding changes while its problem lasts: "web-1
 * failed" becomes "rack=b: all 12 members failed". Findings are therefore matched by their kind and
 * their members, so that the history never says that a problem has ended when it has only grown. */
#ifndef DIAGNOSIS_FINDING_CHANGES_H
#define DIAGNOSIS_FINDING_CHANGES_H

#include "findings.h"
#include "history.h"

/* `change` is HISTORY_FINDING_START, _UPDATE or _END. An update means other members or another
 * severity, not just another number in the text. An end has the finding's last wording. */
typedef void finding_change_callback(void *context, enum history_kind change,
                                     const struct finding *finding);

/* Reports the differences, and sets `first_seen` in `after`: to `now` for a new finding, and
 * otherwise to that of the finding that it continues. */
void finding_changes_compare(const struct findings *before, struct findings *after, uint32_t now,
                             finding_change_callback *report, void *context);

/* Gives each finding whose rule knows no start the time at which it first named any of its current
 * members. `offset` converts that to Unix time. Failures that are spread over time keep none. */
void finding_changes_set_since(struct findings *findings, int64_t offset);

/* Returns the subject or the single member that a finding is about, or an empty span. */
struct span finding_subject(const struct finding *finding);

/* Returns a finding that explains why the member was declared failed, or NULL. */
const struct finding *finding_cause_of_failure(const struct findings *findings, struct span member);

#endif
