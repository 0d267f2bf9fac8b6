/* The "services" of the findings report, which `serf status` and the web UI display. */
#ifndef DIAGNOSIS_SERVICE_REPORT_H
#define DIAGNOSIS_SERVICE_REPORT_H

#include "json_writer.h"
#include "service_census.h"

/* Writes an array of the services (docs/monitoring-reference.md), the worst first. */
void service_report_write(const struct service_census *census, struct json_writer *json);

#endif
