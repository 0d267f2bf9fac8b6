/* The findings about this agent itself: lost events, state files, handlers and CPU time. */
#ifndef DIAGNOSIS_LOCAL_FINDINGS_H
#define DIAGNOSIS_LOCAL_FINDINGS_H

#include "diagnose_input.h"

void find_lost_events(const struct diagnose_input *input, struct findings *findings);
void find_local_problems(const struct diagnose_input *input, struct findings *findings);

#endif
