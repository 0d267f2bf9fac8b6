/* The order of the diagnosis rules, which are in the *_findings.c files, one for each subject. */
#include "diagnose.h"

#include "address_findings.h"
#include "clock_findings.h"
#include "cron_findings.h"
#include "failure_findings.h"
#include "job_findings.h"
#include "local_findings.h"
#include "member_findings.h"
#include "network_findings.h"
#include "path_findings.h"
#include "process_findings.h"
#include "proxy_findings.h"
#include "rejection_findings.h"
#include "service_findings.h"
#include "tag_findings.h"

void diagnose(const struct diagnose_input *input, struct findings *findings)
{
    bool keys_first = keys_explain_failures(input);
    find_descriptor_limit(findings); /* first, because it causes all kinds of other problems */
    find_restart_loops(input, findings);
    find_wrong_address(input, findings);
    find_rejected_tags(input, findings);
    find_path_problems(input, findings);
    if (keys_first)
        find_key_mismatches(input, findings);
    find_failures(input, findings);
    if (!keys_first)
        find_key_mismatches(input, findings);
    find_separation(input, findings);
    find_label_mismatches(input, findings);
    find_failed_join(input, findings);
    find_refusing_seeds(input, findings);
    find_missing_members(input, findings);
    find_duplicate_names(input, findings);
    find_network_problems(input, findings);
    find_clock_skew(input, findings);
    find_flapping_members(input, findings);
    find_mixed_versions(input, findings);
    find_lost_events(input, findings);
    find_full_tags(input, findings);
    find_proxy_problems(input, findings);
    find_slow_stops(input, findings); /* before the maintenance that has caused them */
    find_service_problems(input, findings);
    find_job_problems(input, findings);
    find_local_problems(input, findings);
    find_cron_failures(input, findings);
    blame_separation(input, findings);
    blame_wrong_address(input, findings);
    blame_descriptor_limit(findings);
}
