/* The findings about the network paths to other members. The core gathers the evidence
 * (path_problem.h), and this module words it.
 *
 * A finding names the member at the faulty end, even if that is the local one, and the text before
 * the colon is the same on every observer. `serf status -all` can then show the problem once. */
#ifndef DIAGNOSIS_PATH_FINDINGS_H
#define DIAGNOSIS_PATH_FINDINGS_H

#include "diagnose_input.h"

/* Appends them. They can be the reason why a member has failed, so they should precede failures. */
void find_path_problems(const struct diagnose_input *input, struct findings *findings);

#endif
