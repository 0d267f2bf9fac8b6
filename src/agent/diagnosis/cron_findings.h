/* The finding `cron-failed`, and the "cron_jobs" of the findings report, which `serf status` and the
 * web UI display. */
#ifndef DIAGNOSIS_CRON_FINDINGS_H
#define DIAGNOSIS_CRON_FINDINGS_H

#include "diagnose_input.h"
#include "status_level.h"

void find_cron_failures(const struct diagnose_input *input, struct findings *findings);

/* Writes an array with an object for each cron job (docs/protocol/agent.md), those that have failed first. No
 * job gets a better level than `best`. */
void cron_report_write(const struct cron_view *jobs, enum status_level best,
                       struct json_writer *json);

#endif
