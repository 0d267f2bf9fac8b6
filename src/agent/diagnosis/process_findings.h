/* The findings about agent processes: crash loops, and the file descriptor limit. */
#ifndef DIAGNOSIS_PROCESS_FINDINGS_H
#define DIAGNOSIS_PROCESS_FINDINGS_H

#include "diagnose_input.h"

enum {
    LOOP_RESTARTS_MIN = 5, /* restarts, each within RESTART_PERIOD_S of the last, that are a loop */
    LOOPS_LISTED_MAX = 3,  /* more members than this share one finding */
};

/* Appends the members that keep restarting, whether or not they are ever declared failed. */
void find_restart_loops(const struct diagnose_input *input, struct findings *findings);

/* Appends a finding if this agent is out of file descriptors, or recently was. */
void find_descriptor_limit(struct findings *findings);

/* If that finding is in the list, gives its fix to the findings that it explains. */
void blame_descriptor_limit(struct findings *findings);

#endif
