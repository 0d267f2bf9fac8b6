/* The findings about gossip that this agent rejects: a wrong key or label, or a duplicate name. */
#ifndef DIAGNOSIS_REJECTION_FINDINGS_H
#define DIAGNOSIS_REJECTION_FINDINGS_H

#include "diagnose_input.h"

/* Members with the wrong key are declared failed. Returns whether that explains at least half of
 * the failures. */
bool keys_explain_failures(const struct diagnose_input *input);

void find_key_mismatches(const struct diagnose_input *input, struct findings *findings);
void find_label_mismatches(const struct diagnose_input *input, struct findings *findings);
void find_duplicate_names(const struct diagnose_input *input, struct findings *findings);

#endif
