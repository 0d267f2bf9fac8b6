/* The findings about addresses that the wrong agent uses. */
#ifndef DIAGNOSIS_NETWORK_FINDINGS_H
#define DIAGNOSIS_NETWORK_FINDINGS_H

#include "diagnose_input.h"

/* Appends them, likely causes before their effects. */
void find_network_problems(const struct diagnose_input *input, struct findings *findings);

#endif
