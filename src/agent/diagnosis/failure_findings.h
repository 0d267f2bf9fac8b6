/* The findings about failed members and network partitions. */
#ifndef DIAGNOSIS_FAILURE_FINDINGS_H
#define DIAGNOSIS_FAILURE_FINDINGS_H

#include "diagnose_input.h"

/* Appends them, the newest failure first. */
void find_failures(const struct diagnose_input *input, struct findings *findings);

#endif
