/* Words the problems of network paths. */
#include "path_findings.h"

#include "descriptor_limit.h"
#include "name_list.h"
#include "tag_findings.h"
#include "swim_metrics.h"

/* What one pass over the member list adds to the core's problems. */
struct path_survey {
    const struct path_problems *problems;
    struct findings *findings;
    struct member_view local;
    struct member_view peers[PATH_CHECKS_MAX]; /* of each problem; STATUS_NONE if it is gone */
    uint32_t same_family, other_family;        /* members that have not left, and the local one */
    struct name_list across; /* members in the other family that cannot be reached directly */
};

static bool is_silence(enum path_fault fault)
{
    return fault == PATH_ONLY_TCP || fault == PATH_ONLY_INDIRECT || fault == PATH_UNREACHABLE;
}

/* Clusters with both families work if every machine has both. So the family is named only for a
 * member that has never answered a direct probe. */
static bool is_across_families(const struct path_survey *survey, const struct member_view *member)
{
    return member->endpoint.address_size != survey->local.endpoint.address_size &&
           !member->answered;
}

static void survey_member(struct path_survey *survey, const struct member_view *member)
{
    const struct path_problems *problems = survey->problems;
    if (member->status != STATUS_ALIVE && member->status != STATUS_FAILED)
        return;
    bool is_same = member->endpoint.address_size == survey->local.endpoint.address_size;
    survey->same_family += is_same;
    survey->other_family += !is_same;
    bool is_unreached = member->status == STATUS_FAILED && problems->other_family_unusable;
    for (uint32_t i = 0; i < problems->count; i++) {
        const struct path_problem *problem = &problems->items[i];
        if (!span_equal(problem->name, member->name) ||
            !endpoint_equal(&problem->address, &member->endpoint) ||
            (member->status == STATUS_FAILED && problem->fault != PATH_UNREACHABLE))
            continue;
        if (is_silence(problem->fault) && is_across_families(survey, member))
            is_unreached = true;
        else
            survey->peers[i] = *member;
    }
    if (is_unreached && is_across_families(survey, member))
        add_name(&survey->across, member->name);
}

/* The subject is the side with the less common family, or with IPv6 in a tie. */
static void find_mixed_families(const struct path_survey *survey)
{
    if (survey->across.total == 0)
        return;
    bool local_is_ipv6 = survey->local.endpoint.address_size == 16;
    bool is_local = survey->same_family == survey->other_family
                        ? local_is_ipv6
                        : survey->same_family < survey->other_family;
    struct name_list local = {.names = {survey->local.name}, .count = 1, .total = 1};
    const struct name_list *subject = is_local ? &local : &survey->across;
    const char *family = is_local == local_is_ipv6 ? "IPv6" : "IPv4";
    const char *others = is_local == local_is_ipv6 ? "IPv4" : "IPv6";
    char names[64], other_names[64];
    findings_add(survey->findings, FINDING_ADDRESS_FAMILY, true, 0, members_of(subject),
                 "%s %s %s, and other members %s: no direct probe to or from %s has been answered",
                 describe_names(subject, names), subject->total == 1 ? "advertises" : "advertise",
                 family, others, describe_names(is_local ? &survey->across : &local, other_names));
}

static void find_refusal(const struct path_survey *survey)
{
    const struct path_problems *problems = survey->problems;
    if (problems->unlisted_since == 0)
        return;
    findings_add(
        survey->findings, FINDING_NOT_LISTED, true, unix_time_of(problems->unlisted_since),
        (struct finding_members){&survey->local.name, 1, 1},
        "%s lists %.*s: the peer at %s gets its state, but leaves it out of the member list%s",
        problems->unlisted_by_all ? "No other member" : "Not every member",
        SPAN_PRINT(survey->local.name), ENDPOINT_TEXT(&problems->unlisted_by),
        problems->unlisted_by_all ? ", and no member probes it" : "");
}

static void report_unreachable(const struct path_survey *survey, const struct path_problem *problem,
                               struct finding_members subject)
{
    char detail[128] = "nothing arrives there, although its outgoing connections work";
    if (!problem->is_local)
        snprintf(detail, sizeof detail, "its packets come from %s",
                 ENDPOINT_TEXT(&problem->source));
    findings_add(
        survey->findings, FINDING_ADVERTISE_UNREACHABLE, true, unix_time_of(problem->since),
        subject, "%.*s is unreachable: it advertises %s, but %s", SPAN_PRINT(subject.names[0]),
        ENDPOINT_TEXT(problem->is_local ? &survey->local.endpoint : &problem->address), detail);
}

static void report_indirect(const struct path_survey *survey, const struct path_problem *problem,
                            struct finding_members subject)
{
    findings_add(survey->findings, FINDING_INDIRECT_ONLY, false, unix_time_of(problem->since),
                 subject,
                 "%.*s is reachable only through other members: direct %sprobes from %.*s go "
                 "unanswered%s",
                 SPAN_PRINT(subject.names[0]), problem->tcp_works ? "UDP " : "",
                 SPAN_PRINT(survey->local.name),
                 problem->is_heard ? ", although its packets arrive there" : "");
}

static void report_no_tcp(struct findings *findings, const struct path_problem *problem,
                          struct finding_members subject, const char *path)
{
    if (descriptor_limit_check() != 0) /* it explains the failures, and is a finding itself */
        return;
    size_t index = findings->count;
    findings_add(findings, FINDING_TCP_BLOCKED, false, unix_time_of(problem->since), subject,
                 "UDP works for %.*s, but TCP does not: connections %s %s (%s)",
                 SPAN_PRINT(subject.names[0]), path,
                 problem->tcp_connects ? "are accepted, but get no answer" : "fail",
                 problem->tcp_error);
    if (problem->tcp_connects && findings->count > index)
        findings->items[index].fix = "Check whether that agent is out of file descriptors (`serf "
                                     "status` there), and whether "
                                     "a proxy or another program answers on its TCP port.";
}

/* A local fault shows on several paths, and is reported with their average. */
static uint32_t loss_percent(const struct path_problems *problems, const struct path_problem *one)
{
    uint32_t sum = 0, count = 0;
    for (uint32_t i = 0; i < problems->count && one->is_local; i++)
        if (problems->items[i].fault == PATH_LOSSY) {
            sum += problems->items[i].loss_percent;
            count++;
        }
    return count > 0 ? sum / count : one->loss_percent;
}

static void report_problem(const struct path_survey *survey, const struct path_problem *problem)
{
    struct findings *findings = survey->findings;
    struct span name = problem->is_local ? survey->local.name : problem->name;
    const struct finding_members subject = {&name, 1, 1};
    int64_t since = unix_time_of(problem->since);
    char path[MEMBER_NAME_SIZE_MAX + 16] = "to other members";
    if (!problem->is_local)
        snprintf(path, sizeof path, "from %.*s", SPAN_PRINT(survey->local.name));
    switch (problem->fault) {
    case PATH_ONLY_TCP:
        findings_add(findings, FINDING_UDP_BLOCKED, false, since, subject,
                     "%.*s is reachable over TCP, but not over UDP: no UDP probe %s is answered",
                     SPAN_PRINT(name), path);
        break;
    case PATH_ONLY_INDIRECT:
        report_indirect(survey, problem, subject);
        break;
    case PATH_UNREACHABLE:
        report_unreachable(survey, problem, subject);
        break;
    case PATH_LOSSY:
        findings_add(findings, FINDING_PACKET_LOSS, false, since, subject,
                     "%.*s loses %u%% of probes %s", SPAN_PRINT(name),
                     loss_percent(survey->problems, problem), path);
        break;
    case PATH_NO_TCP:
        report_no_tcp(findings, problem, subject, path);
        break;
    case PATH_NO_LARGE_UDP:
        findings_add(findings, FINDING_MTU_BLACK_HOLE, false, since, subject,
                     "%.*s loses large packets, but not small ones: datagrams of %u bytes %s are "
                     "not answered",
                     SPAN_PRINT(name), problem->large_size, path);
        break;
    case PATH_NO_LARGE_TCP:
        findings_add(findings, FINDING_MTU_BLACK_HOLE, false, since, subject,
                     "%.*s loses large packets, but not small ones: full TCP segments %s are not "
                     "answered",
                     SPAN_PRINT(name), path);
        break;
    }
}

void find_path_problems(const struct diagnose_input *input, struct findings *findings)
{
    const struct path_problems *problems = &serf_swim_metrics(input->serf)->paths;
    if (problems->count == 0 && !problems->other_family_unusable && problems->unlisted_since == 0)
        return;
    struct path_survey survey = {.problems = problems, .findings = findings};
    struct member_view member;
    for (uint32_t position = 0; serf_next_member(input->serf, &position, &member);)
        if (span_equal(member.name, input->node_name))
            survey.local = member;
    for (uint32_t position = 0; serf_next_member(input->serf, &position, &member);)
        survey_member(&survey, &member);
    find_mixed_families(&survey);
    if (!large_tags_explain_omission(input))
        find_refusal(&survey);
    /* A bit set of enum path_fault. find_wrong_address may have reported one, with its cause. */
    uint32_t reported_locally =
        findings->counts[FINDING_ADVERTISE_UNREACHABLE] > 0 ? 1U << PATH_UNREACHABLE : 0;
    for (uint32_t i = 0; i < problems->count; i++) {
        const struct path_problem *problem = &problems->items[i];
        uint32_t fault = problem->is_local ? 1U << problem->fault : 0;
        if (survey.peers[i].status == STATUS_NONE || (reported_locally & fault))
            continue;
        reported_locally |= fault;
        report_problem(&survey, problem);
    }
}
