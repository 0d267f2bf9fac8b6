/* The findings about services, health checks and maintenance. */
#ifndef DIAGNOSIS_SERVICE_FINDINGS_H
#define DIAGNOSIS_SERVICE_FINDINGS_H

#include "diagnose_input.h"
#include "status_level.h"

/* How long a service may have no healthy instance, or fewer than expected, as during a restart or a
 * failover, before that is a finding even though no check fails. */
#define SERVICE_DOWN_NS (30 * NANOSECONDS_PER_S)

/* The service's own level (verdict.h). It is urgent exactly if the service has an urgent finding. */
enum status_level service_level(const struct service_census *census,
                                const struct service_count *service);

/* Appends the failing checks of this agent with their reasons, and then what the census shows:
 * services that fail, are gone or have too few instances, failing machines, and maintenance. */
void find_service_problems(const struct diagnose_input *input, struct findings *findings);

/* Writes an array of sentences with the reasons for this agent's maintenance, for as long as the
 * buffer stays within `size_max` bytes. A finding about several members has no reasons. */
void write_maintenance_reasons(const struct local_services *local, size_t size_max,
                               struct json_writer *json);

/* Appends why a check fails, for a place that names only a service, as in `machine check "health":
 * exit status 1`. */
void check_append_reason(struct buffer *text, const struct check_status *check);

#endif
