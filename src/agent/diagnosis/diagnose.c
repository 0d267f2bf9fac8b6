/* The order of the diagnosis rules, and the helpers that they share. The rules themselves are in the
 * *_findings.c files, one for each subject. */
#include "diagnose.h"

#include "clock_findings.h"
#include "failure_findings.h"
#include "job_findings.h"
#include "local_findings.h"
#include "member_findings.h"
#include "network_findings.h"
#include "path_findings.h"
#include "process_findings.h"
#include "rejection_findings.h"
#include "service_findings.h"

#include <time.h>

int64_t unix_time_of(uint64_t time)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return ((int64_t)now.tv_sec * (int64_t)NANOSECONDS_PER_S + now.tv_nsec -
            (int64_t)(loop_now() - time)) /
           (int64_t)NANOSECONDS_PER_S;
}

bool is_recent(uint64_t time, uint64_t period)
{
    return time > 0 && loop_now() - time <= period;
}

struct member_view member_at_address(const struct serf *serf, const struct endpoint *at)
{
    struct member_view member, found = {.status = STATUS_NONE};
    for (uint32_t position = 0; serf_next_member(serf, &position, &member);) {
        if (!endpoint_address_equal(&member.endpoint, at) ||
            (at->port != 0 && at->port != member.endpoint.port))
            continue;
        if (member.status == STATUS_ALIVE)
            return member;
        if (found.status == STATUS_NONE || member.age < found.age)
            found = member;
    }
    return found;
}

void diagnose(const struct diagnose_input *input, struct findings *findings)
{
    bool keys_first = keys_explain_failures(input);
    find_descriptor_limit(findings); /* first, because it causes all kinds of other problems */
    find_restart_loops(input, findings);
    find_path_problems(input, findings);
    if (keys_first)
        find_key_mismatches(input, findings);
    find_failures(input, findings);
    if (!keys_first)
        find_key_mismatches(input, findings);
    find_label_mismatches(input, findings);
    find_failed_join(input, findings);
    find_missing_members(input, findings);
    find_duplicate_names(input, findings);
    find_network_problems(input, findings);
    find_clock_skew(input, findings);
    find_flapping_members(input, findings);
    find_mixed_versions(input, findings);
    find_lost_events(input, findings);
    find_service_problems(input, findings);
    find_job_problems(input, findings);
    find_local_problems(input, findings);
    blame_descriptor_limit(findings);
}
