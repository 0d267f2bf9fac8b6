/* Notices when the cluster no longer depends on a failed member: each of its services has a healthy
 * instance elsewhere, and each of its jobs a runner.
 *
 * The tags of a failed member are the evidence that a service or job has been lost. A covered member
 * is no such evidence, or a pod that was lost with its node would turn a later, orderly scale to zero
 * into an outage. If its successors fail, they are the evidence themselves. The mark is kept in the
 * core, which hands it to new members together with the failure (failed_members.h). */
#ifndef CENSUS_COVERED_MEMBERS_H
#define CENSUS_COVERED_MEMBERS_H

#include "job_census.h"
#include "service_census.h"

/* Returns whether the member has failed, has no mark yet, and is covered in these censuses. */
bool member_is_newly_covered(const struct member_view *member,
                             const struct service_census *services, const struct job_census *jobs);

#endif
