/* The rules that turn the agent's state into findings.
 *
 * They keep no state, so a finding disappears as soon as its cause does. They run on each request
 * and every few seconds, so none may cost much more than a pass over the members. */
#ifndef DIAGNOSIS_DIAGNOSE_H
#define DIAGNOSIS_DIAGNOSE_H

#include "diagnose_input.h"

/* Applies every rule and appends the results to `findings`, likely causes before their effects.
 * A finding is urgent if the cluster is losing members, data or a whole service. */
void diagnose(const struct diagnose_input *input, struct findings *findings);

#endif
