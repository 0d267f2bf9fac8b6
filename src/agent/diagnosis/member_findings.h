/* The findings about membership other than failures: joining, missing and flapping members, and
 * protocol versions. */
#ifndef DIAGNOSIS_MEMBER_FINDINGS_H
#define DIAGNOSIS_MEMBER_FINDINGS_H

#include "diagnose_input.h"

/* Appends a finding if this agent is meant to be part of a cluster, but has not joined. */
void find_failed_join(const struct diagnose_input *input, struct findings *findings);

/* Appends a finding if this agent is apart from its cluster. Call it after find_failures. */
void find_separation(const struct diagnose_input *input, struct findings *findings);

/* Gives the findings about jobs the fix for that. If a cut is only presumed, because the API server
 * was unreachable anyway, they and the finding about the cut say how to resume. */
void blame_separation(const struct diagnose_input *input, struct findings *findings);

/* Call it after find_failed_join, whose finding already names the seed nodes of a lone agent. */
void find_refusing_seeds(const struct diagnose_input *input, struct findings *findings);

/* Appends the members that have not returned after a restart of the whole cluster. No member has
 * seen them fail, so only the snapshot knows of them. */
void find_missing_members(const struct diagnose_input *input, struct findings *findings);

void find_flapping_members(const struct diagnose_input *input, struct findings *findings);
void find_mixed_versions(const struct diagnose_input *input, struct findings *findings);

#endif
