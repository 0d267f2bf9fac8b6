/* The routes alone prove nothing, because the other members may well reach both networks. An
 * answered probe shows that they do, since acks are sent to the advertised address. After that, no
 * failure of another member is blamed on the address. */
#include "address_findings.h"

#include "serf_metrics.h"
#include "swim_metrics.h"

static bool is_known_unreachable(const struct diagnose_input *input)
{
    const struct path_problems *paths = &serf_swim_metrics(input->serf)->paths;
    for (uint32_t i = 0; i < paths->count; i++)
        if (paths->items[i].fault == PATH_UNREACHABLE && paths->items[i].is_local)
            return true;
    return false;
}

static bool is_address_wrong(const struct diagnose_input *input)
{
    if (input->local.address.kind == ADDRESS_DOUBT_NONE)
        return false;
    struct member_view member;
    bool is_answered = serf_swim_metrics(input->serf)->round_trip_sum > 0;
    uint32_t members = 0;
    for (uint32_t position = 0; serf_next_member(input->serf, &position, &member);) {
        is_answered |= member.answered; /* also by an ack that came too late to be measured */
        members += member.status != STATUS_LEFT;
    }
    return (!is_answered && members > 1 && serf_metrics(input->serf)->failed > 0) ||
           is_known_unreachable(input);
}

static const char *fix_for(const struct address_doubt *doubt)
{
    if (doubt->kind == ADDRESS_DOUBT_LOOPBACK)
        return "Change or remove that setting, and restart the agent. `serf agent -check-config` "
               "shows which file it comes from.";
    return "Set `bind` on every machine with several networks, and restart the agents. "
           "See \"Choose the address\" in docs/joining.md.";
}

void find_wrong_address(const struct diagnose_input *input, struct findings *findings)
{
    const struct address_doubt *doubt = &input->local.address;
    const struct finding_members self = {&input->node_name, 1, 1};
    if (!is_address_wrong(input))
        return;
    if (doubt->kind == ADDRESS_DOUBT_LOOPBACK)
        findings_add(findings, FINDING_ADVERTISE_UNREACHABLE, true, 0, self,
                     "%.*s is unreachable: `%s` selects the loopback address %s, but the seed node "
                     "%s is on another machine",
                     SPAN_PRINT(input->node_name), doubt->setting, ADDRESS_TEXT(&doubt->address),
                     ADDRESS_TEXT(&doubt->seed));
    else
        findings_add(findings, FINDING_ADVERTISE_UNREACHABLE, true, 0, self,
                     "%.*s seems unreachable: it advertises %s, but its route to the seed node %s "
                     "leaves from %s (set `bind` to %s)",
                     SPAN_PRINT(input->node_name), ADDRESS_TEXT(&doubt->address),
                     ADDRESS_TEXT(&doubt->seed), ADDRESS_TEXT(&doubt->source), doubt->bind);
    findings_set_fix(findings, FINDING_ADVERTISE_UNREACHABLE, fix_for(doubt));
}

void blame_wrong_address(const struct diagnose_input *input, struct findings *findings)
{
    static const enum finding_kind symptoms[] = {FINDING_CUT_OFF, FINDING_FAILED,
                                                 FINDING_FAILED_TOGETHER, FINDING_FLAPPING};
    if (!is_address_wrong(input))
        return;
    for (size_t i = 0; i < sizeof symptoms / sizeof *symptoms; i++)
        findings_set_fix(findings, symptoms[i], "Correct the address of this agent first.");
}
