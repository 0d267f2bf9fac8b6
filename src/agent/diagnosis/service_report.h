/* The "services" of the findings report, which `serf status` and the web UI display. */
#ifndef DIAGNOSIS_SERVICE_REPORT_H
#define DIAGNOSIS_SERVICE_REPORT_H

#include "json_writer.h"
#include "service_census.h"
#include "status_level.h"

/* Appends a sentence about a service that is not healthy. */
void service_append_trouble(struct buffer *text, const struct service_count *service);

/* Writes an array of the services (docs/protocol/agent.md), the worst first. No service gets a
 * better level than `best`. */
void service_report_write(const struct service_census *census, enum status_level best,
                          struct json_writer *json);

#endif
