/* The finding that this agent's own address is wrong, and that a setting corrects it. */
#ifndef DIAGNOSIS_ADDRESS_FINDINGS_H
#define DIAGNOSIS_ADDRESS_FINDINGS_H

#include "diagnose_input.h"

/* Reports the doubt about the address (address_doubt.h), once the cluster shows its symptoms. */
void find_wrong_address(const struct diagnose_input *input, struct findings *findings);

/* If there is such a finding, replaces the fix of those that it explains. Call it after the other
 * rules. */
void blame_wrong_address(const struct diagnose_input *input, struct findings *findings);

#endif
