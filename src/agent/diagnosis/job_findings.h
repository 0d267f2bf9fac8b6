/* The finding `job-failing`, and the "jobs" of the findings report, which `serf status` and the web
 * UI display. */
#ifndef DIAGNOSIS_JOB_FINDINGS_H
#define DIAGNOSIS_JOB_FINDINGS_H

#include "diagnose_input.h"

void find_job_problems(const struct diagnose_input *input, struct findings *findings);

/* Writes an array with an object for each job (docs/jobs.md), the worst first. */
void job_report_write(const struct job_census *census, struct json_writer *json);

#endif
