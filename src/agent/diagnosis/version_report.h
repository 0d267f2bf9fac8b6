/* The versions and the running deploys of a service, as `serf status` and the web UI show them. */
#ifndef DIAGNOSIS_VERSION_REPORT_H
#define DIAGNOSIS_VERSION_REPORT_H

#include "catch_up_warning.h"
#include "json_writer.h"
#include "service_census.h"

enum { VERSIONS_REPORTED_MAX = 8 }; /* of one service; the instances with others share an entry */
enum { MEMBERS_NAMED_MAX = 20 };    /* whose instance is outdated, or whose tags are full */

/* Adds the fields about versions (docs/protocol/agent.md) to the open object of a service. Most
 * are left out if no instance has a version or is outdated, and no deploy is running. */
void version_report_write(const struct service_census *census, const struct service_count *service,
                          struct json_writer *json);

/* Like catch_up_warning_append, but gives no warning while the service is being deployed. */
bool version_report_append_warning(struct buffer *out, const struct service_census *census,
                                   const struct service_count *service);

#endif
