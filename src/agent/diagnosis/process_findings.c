/* Crash loops and the file descriptor limit. Failure detection sees neither: a member that restarts
 * within seconds is never declared failed, and one without descriptors still answers over UDP. */
#include "process_findings.h"

#include "descriptor_limit.h"
#include "name_list.h"

#include <errno.h>
#include <inttypes.h>

static bool is_looping(const struct member_history_entry *entry, uint32_t now)
{
    return entry && entry->restarts >= LOOP_RESTARTS_MIN &&
           now - entry->last_restart <= RESTART_PERIOD_S;
}

static void add_loop(const struct diagnose_input *input, const struct span *member,
                     struct findings *findings)
{
    const struct member_history_entry *entry = member_history_find(input->member_history, *member);
    const struct finding_members members = {member, 1, 1};
    uint32_t minutes = (entry->last_restart - entry->first_restart + 59) / 60;
    if (minutes <= 1)
        findings_add(findings, FINDING_RESTARTING, false, entry->first_restart, members,
                     "%.*s restarted %u times in a minute", SPAN_PRINT(*member), entry->restarts);
    else
        findings_add(findings, FINDING_RESTARTING, false, entry->first_restart, members,
                     "%.*s restarted %u times in %u minutes", SPAN_PRINT(*member), entry->restarts,
                     minutes);
}

void find_restart_loops(const struct diagnose_input *input, struct findings *findings)
{
    const struct member_history *history = input->member_history;
    struct name_list looping = {};
    struct member_view member;
    uint32_t first = UINT32_MAX;
    bool any = false;
    for (uint32_t i = 0; i < history->count; i++) /* cheaper than hashing every name */
        any |= is_looping(&history->entries[i], input->now);
    for (uint32_t position = 0; any && serf_next_member(input->serf, &position, &member);) {
        const struct member_history_entry *entry = member_history_find(history, member.name);
        if (member.status == STATUS_LEFT || !is_looping(entry, input->now))
            continue;
        add_name(&looping, member.name);
        first = entry->first_restart < first ? entry->first_restart : first;
    }
    if (looping.total > LOOPS_LISTED_MAX) {
        findings_add(findings, FINDING_RESTARTING, false, first, members_of(&looping),
                     "%u members each restarted %d times or more within minutes", looping.total,
                     LOOP_RESTARTS_MIN);
        return;
    }
    for (size_t i = 0; i < looping.count; i++)
        add_loop(input, &looping.names[i], findings);
}

void find_descriptor_limit(struct findings *findings)
{
    int reason = descriptor_limit_check();
    if (reason == EMFILE)
        findings_add(findings, FINDING_DESCRIPTOR_LIMIT, true, 0, NO_MEMBERS,
                     "This agent has reached its limit of %" PRIu64 " open file descriptors",
                     descriptor_limit());
    if (reason != ENFILE)
        return;
    findings_add(findings, FINDING_DESCRIPTOR_LIMIT, true, 0, NO_MEMBERS,
                 "This machine has reached its limit of open files");
    findings_set_fix(findings, FINDING_DESCRIPTOR_LIMIT,
                     "Find the process that holds them, or raise the sysctl `fs.file-max`.");
}

void blame_descriptor_limit(struct findings *findings)
{
    const char *fix = NULL;
    for (size_t i = 0; i < findings->count; i++)
        if (findings->items[i].kind == FINDING_DESCRIPTOR_LIMIT)
            fix = findings->items[i].fix;
    for (size_t i = 0; fix && i < findings->count; i++)
        if (finding_kind_has(findings->items[i].kind, FINDING_NEEDS_DESCRIPTORS))
            findings->items[i].fix = fix;
}
