/* The findings `job-failing` and `job-stopping`, and the "jobs" of the findings report, which `serf status` and the web
 * UI display. */
#ifndef DIAGNOSIS_JOB_FINDINGS_H
#define DIAGNOSIS_JOB_FINDINGS_H

#include "diagnose_input.h"
#include "status_level.h"

void find_job_problems(const struct diagnose_input *input, struct findings *findings);
void find_slow_stops(const struct diagnose_input *input, struct findings *findings);

/* The job's own level (verdict.h), and a sentence about a job for which that is not healthy. */
enum status_level job_level(const struct job_count *job);
void job_append_trouble(struct buffer *text, const struct job_count *job);

/* Writes an array with an object for each job (docs/jobs.md), the worst first. No job gets a better
 * level than `best`. */
void job_report_write(const struct job_census *census, enum status_level best,
                      struct json_writer *json);

#endif
