/* The versions and the running deploys of a service, as `serf status` and the web UI show them. */
#ifndef DIAGNOSIS_VERSION_REPORT_H
#define DIAGNOSIS_VERSION_REPORT_H

#include "json_writer.h"
#include "service_census.h"

enum { VERSIONS_REPORTED_MAX = 8 }; /* of one service; the instances with others share an entry */

/* Returns whether the live instances differ although no deploy is running. An instance without a
 * version differs from one that has one. */
bool has_mixed_versions(const struct service_census *census, const struct service_count *service);

/* Adds the fields about versions (docs/monitoring-reference.md) to the open object of a service,
 * unless no instance has a version and no deploy is running. */
void version_report_write(const struct service_census *census, const struct service_count *service,
                          struct json_writer *json);

#endif
