/* The diagnosis rules. One pass over the member list builds a survey, and each find_* function then
 * looks for one kind of problem. A finding is urgent if the cluster is losing members or data. */
#include "diagnose.h"

#include "failure_groups.h"
#include "plural.h"
#include "protocol_version.h"
#include "serf_metrics.h"
#include "service_findings.h"
#include "swim_metrics.h"
#include "time_units.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum {
    FLAPS_MIN = 3, /* failures, each within FLAP_PERIOD_S of the last, that make a member flap */
    LONG_QUEUE = 1024, /* queued broadcasts */
    TOGETHER_S = 60,   /* a failure group gets a start time only if it failed within this span */
    PARTITION_S = 600, /* the same for a partition, which takes longer to detect */
    CLOCK_OFF_S = 10,  /* the smallest clock skew that is reported */
    NAMES_MAX = 64,    /* members that one finding lists by name */
};

/* A peer's clock sample expires after this long. Samples come with each push/pull, which happens at
 * least every few minutes. */
#define CLOCK_AGE_NS (15 * NANOSECONDS_PER_MINUTE)
/* How long a rejected message or a stall is reported. */
#define RECENT_NS (2 * NANOSECONDS_PER_MINUTE)
/* The same for a rejected message from a live member, which gossips all the time. */
#define GOSSIP_NS (20 * NANOSECONDS_PER_S)
/* The average timer delay that indicates CPU starvation. A single stall does not reach it. */
#define SLOW_NS (100 * NANOSECONDS_PER_MS)

static const struct finding_members no_members;

/* --- lists of member names --- */

/* The members of a finding. All are counted, but only the first NAMES_MAX are stored. */
struct name_list {
    struct span names[NAMES_MAX];
    size_t count;
    uint32_t total;
};

static struct finding_members members_of(const struct name_list *list)
{
    return (struct finding_members){list->names, list->count, list->total};
}

/* Returns false if the member is already in the list. */
static bool add_name(struct name_list *list, struct span member)
{
    for (size_t i = 0; i < list->count; i++)
        if (span_equal(list->names[i], member))
            return false;
    if (list->count < NAMES_MAX)
        list->names[list->count++] = member;
    list->total++;
    return true;
}

/* Formats the list as "web-1" or "3 members". */
static const char *describe_names(const struct name_list *list, char text[64])
{
    if (list->total == 1)
        snprintf(text, 64, "%.*s", SPAN_PRINT(list->names[0]));
    else
        snprintf(text, 64, "%u members", list->total);
    return text;
}

/* --- members --- */

/* What one pass over the member list has found. */
struct survey {
    struct findings *findings;
    const struct diagnose_input *input;
    const struct serf *serf;
    uint32_t now; /* Unix time */
    struct grouped_members members;
    uint32_t alive, failed; /* `alive` includes the local member */
    struct name_list flapping, only_tcp;
    uint32_t tcp_probes; /* recent probes that succeeded only over TCP */
    uint32_t flapped;    /* Unix time of the latest failure of a flapping member */
    uint8_t version_min, version_max;
};

int64_t unix_time_of(uint64_t time)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return ((int64_t)now.tv_sec * (int64_t)NANOSECONDS_PER_S + now.tv_nsec -
            (int64_t)(loop_now() - time)) /
           (int64_t)NANOSECONDS_PER_S;
}

static bool is_recent(uint64_t time, uint64_t period)
{
    return time > 0 && loop_now() - time <= period;
}

static bool position_of(const void *serf, struct span member, struct coordinate *position)
{
    return serf_coordinate(serf, member, position);
}

static void survey_member(struct survey *survey, const struct member_view *member)
{
    const struct member_history_entry *history =
        member_history_find(survey->input->member_history, member->name);
    if (history && history->flaps >= FLAPS_MIN && survey->now - history->failed < FLAP_PERIOD_S) {
        add_name(&survey->flapping, member->name);
        survey->flapped = history->failed > survey->flapped ? history->failed : survey->flapped;
    }
    if (member->status == STATUS_LEFT)
        return;
    bool failed = member->status == STATUS_FAILED;
    /* The history has the exact time of a failure, but lags behind while the event is being
     * coalesced. Until then, use the member's age. */
    survey->members.members[survey->members.count++] = (struct grouped_member){
        .name = member->name,
        .meta = member->meta,
        .since = history && history->since == history->failed
                     ? history->since
                     : survey->now - (uint32_t)(member->age / NANOSECONDS_PER_S),
        .failed = failed};
    survey->failed += failed;
    survey->alive += !failed;
    if (failed)
        return;
    if (member->only_tcp > 0)
        add_name(&survey->only_tcp, member->name);
    survey->tcp_probes += member->only_tcp;
    uint8_t version = member->versions[VSN_DELEGATE_CURRENT];
    if (survey->version_min == 0 || version < survey->version_min)
        survey->version_min = version;
    if (version > survey->version_max)
        survey->version_max = version;
}

static bool survey_members(struct survey *survey)
{
    struct serf_stats stats;
    struct member_view member;
    serf_stats(survey->serf, &stats);
    survey->members =
        (struct grouped_members){.members = calloc(stats.members, sizeof(struct grouped_member)),
                                 .position = position_of,
                                 .context = survey->serf};
    if (!survey->members.members)
        return false;
    for (uint32_t position = 0; serf_next_member(survey->serf, &position, &member);)
        survey_member(survey, &member);
    return true;
}

/* Detects isolation early. In a large cluster, an isolated agent needs minutes to declare every
 * member failed on its own. */
static void find_isolation(const struct survey *survey)
{
    uint32_t unanswered = serf_swim_metrics(survey->serf)->probes_unanswered;
    if (unanswered >= PROBES_UNANSWERED_ISOLATED && survey->alive > 1)
        findings_add(survey->findings, FINDING_CUT_OFF, true, 0, no_members,
                     "None of the last %u members that this agent probed has answered", unanswered);
}

/* Reports a network partition if at least half of the members have failed. In an even split, both
 * sides report it. */
static void find_partition(const struct survey *survey)
{
    uint32_t others = survey->alive + survey->failed - 1, first = UINT32_MAX, last = 0;
    if (survey->failed == 0 || survey->failed < survey->alive) {
        find_isolation(survey);
        return;
    }
    for (size_t i = 0; i < survey->members.count; i++)
        if (survey->members.members[i].failed) {
            uint32_t since = survey->members.members[i].since;
            first = since < first ? since : first;
            last = since > last ? since : last;
        }
    uint32_t since = last - first <= PARTITION_S ? first : 0;
    const struct finding_members lost = {NULL, 0, survey->failed};
    if (others == 1)
        findings_add(survey->findings, FINDING_CUT_OFF, true, since, lost,
                     "This agent lost the only other member");
    else
        findings_add(survey->findings, FINDING_CUT_OFF, true, since, lost,
                     "This agent lost %u of %u other members", survey->failed, others);
}

static void find_group(const struct survey *survey, const struct failure_group *group)
{
    const struct finding_members failed = {group->names, group->name_count, group->failed};
    uint32_t since = group->last - group->first <= TOGETHER_S ? group->first : 0;
    if (!group->what[0] && group->failed == 1)
        findings_add(survey->findings, FINDING_FAILED, true, since, failed, "%.*s failed",
                     SPAN_PRINT(group->names[0]));
    else if (!group->what[0])
        findings_add(survey->findings, FINDING_FAILED, true, since, failed, "%u members failed",
                     group->failed);
    else if (group->failed == 2 && group->members == 2)
        findings_add(survey->findings, FINDING_FAILED_TOGETHER, true, since, failed,
                     "%s: both members failed", group->what);
    else if (group->failed == group->members)
        findings_add(survey->findings, FINDING_FAILED_TOGETHER, true, since, failed,
                     "%s: all %u members failed", group->what, group->members);
    else
        findings_add(survey->findings, FINDING_FAILED_TOGETHER, true, since, failed,
                     "%s: %u of %u members failed", group->what, group->failed, group->members);
}

static void find_failures(struct survey *survey)
{
    struct failure_group groups[FAILURE_GROUPS_MAX];
    find_partition(survey);
    size_t count = failure_groups_find(&survey->members, groups);
    for (size_t i = 0; i < count; i++)
        find_group(survey, &groups[i]);
}

static void find_member_problems(const struct survey *survey)
{
    char text[64];
    if (survey->flapping.total > 0)
        findings_add(survey->findings, FINDING_FLAPPING, false, survey->flapped,
                     members_of(&survey->flapping), "%s failed and returned several times",
                     describe_names(&survey->flapping, text));
    if (survey->tcp_probes > 1) /* a single one may be ordinary packet loss */
        findings_add(survey->findings, FINDING_UDP_BLOCKED, false, 0, members_of(&survey->only_tcp),
                     "UDP to %s is blocked; TCP works", describe_names(&survey->only_tcp, text));
    if (survey->version_min < survey->version_max)
        findings_add(survey->findings, FINDING_VERSIONS_MIXED, false, 0, no_members,
                     "Members speak different protocol versions: %u to %u", survey->version_min,
                     survey->version_max);
}

/* --- addresses --- */

struct addressed {
    struct endpoint endpoint;
    struct span name;
};

static int by_endpoint(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct endpoint));
}

static void find_shared_addresses(const struct survey *survey)
{
    struct addressed *list = calloc(survey->members.count, sizeof *list);
    struct member_view member;
    size_t count = 0;
    for (uint32_t position = 0; list && serf_next_member(survey->serf, &position, &member);)
        if (member.status == STATUS_ALIVE) {
            list[count].endpoint = member.endpoint;
            list[count++].name = member.name;
        }
    if (count > 0)
        qsort(list, count, sizeof *list, by_endpoint);
    for (size_t i = 1; i < count; i++)
        if (endpoint_equal(&list[i].endpoint, &list[i - 1].endpoint)) {
            const struct span names[] = {list[i - 1].name, list[i].name};
            findings_add(survey->findings, FINDING_ADDRESS_TAKEN, true, 0,
                         (struct finding_members){names, 2, 2},
                         "%.*s and %.*s advertise the same address, %s", SPAN_PRINT(names[0]),
                         SPAN_PRINT(names[1]), ENDPOINT_TEXT(&list[i].endpoint));
            break; /* one example is enough */
        }
    free(list);
}

/* Returns the name of the member at `at`, or else the address, formatted in `text`. Port 0 matches
 * any port. If a member is found and `status` is not NULL, stores its status. */
static struct span name_at(const struct survey *survey, const struct endpoint *at, char *text,
                           enum member_status *status)
{
    struct member_view member;
    for (uint32_t position = 0; serf_next_member(survey->serf, &position, &member);)
        if (endpoint_address_equal(&member.endpoint, at) &&
            (at->port == 0 || at->port == member.endpoint.port)) {
            if (status)
                *status = member.status;
            return member.name;
        }
    return span_text(at->port == 0 ? endpoint_address_text(at, text) : endpoint_text(at, text));
}

/* The senders whose gossip was rejected for one reason. */
struct rejected {
    struct name_list senders;
    char texts[REJECTIONS_MAX][ENDPOINT_TEXT_SIZE];
    uint64_t first;
    /* Senders that are known members. Only they make the finding urgent, since any foreign node can
     * send gossip that we reject. */
    uint32_t members;
};

static void collect_rejected(const struct survey *survey, enum rejection_reason trouble,
                             struct rejected *rejected)
{
    const struct rejection *sources = serf_swim_metrics(survey->serf)->rejections[trouble];
    *rejected = (struct rejected){.first = UINT64_MAX};
    for (int i = 0; i < REJECTIONS_MAX; i++) {
        enum member_status status = STATUS_NONE;
        if (!is_recent(sources[i].last, RECENT_NS))
            continue;
        struct span from = name_at(survey, &sources[i].from, rejected->texts[i], &status);
        if (status == STATUS_ALIVE && !is_recent(sources[i].last, GOSSIP_NS))
            continue; /* it gossips constantly, so the problem is over */
        rejected->members += add_name(&rejected->senders, from) && status != STATUS_NONE;
        rejected->first = sources[i].first < rejected->first ? sources[i].first : rejected->first;
    }
}

static void find_rejected_gossip(const struct survey *survey, const struct rejected *rejected,
                                 enum finding_kind kind, const char *reason)
{
    char subject[64];
    if (rejected->senders.total > 0)
        findings_add(survey->findings, kind, rejected->members > 0, unix_time_of(rejected->first),
                     members_of(&rejected->senders), "Gossip with %s %s",
                     describe_names(&rejected->senders, subject), reason);
}

static void find_duplicate_names(const struct survey *survey)
{
    const struct rejection *sources = serf_swim_metrics(survey->serf)->rejections[REJECTED_NAME];
    char member[ENDPOINT_TEXT_SIZE], unused[ENDPOINT_TEXT_SIZE];
    for (int i = 0; i < REJECTIONS_MAX; i++)
        if (is_recent(sources[i].last, RECENT_NS)) {
            struct span shared = name_at(survey, &sources[i].member, unused, NULL);
            findings_add(survey->findings, FINDING_NAME_TAKEN, true, unix_time_of(sources[i].first),
                         (struct finding_members){&shared, 1, 1},
                         "Two agents are called %.*s: at %s and at %s", SPAN_PRINT(shared),
                         endpoint_text(&sources[i].member, member),
                         ENDPOINT_TEXT(&sources[i].from));
        }
}

static void find_foreign_seeds(const struct survey *survey)
{
    struct foreign_seed seed;
    for (uint32_t position = 0; serf_next_foreign_seed(survey->serf, &position, &seed);)
        findings_add(
            survey->findings, FINDING_FOREIGN_SEED, false, unix_time_of(seed.since), no_members,
            "An agent outside this cluster answers at the seed address %s, in place of %.*s",
            ENDPOINT_TEXT(&seed.address), SPAN_PRINT(seed.expected));
}

/* --- clocks --- */

struct clock_skew {
    const struct endpoint *peer;
    int64_t ahead; /* how far the peer is ahead of us, in seconds */
};

static int by_skew(const void *a, const void *b)
{
    int64_t x = ((const struct clock_skew *)a)->ahead, y = ((const struct clock_skew *)b)->ahead;
    return x < y ? -1 : x > y;
}

/* Formats the magnitude of a skew, such as "3 min". */
static const char *format_skew(int64_t ahead, char text[32])
{
    uint64_t size = (uint64_t)llabs(ahead);
    const char *unit = size < 120 ? "s" : size < 7200 ? "min" : size < 172800 ? "h" : "days";
    uint64_t seconds = size < 120 ? 1 : size < 7200 ? 60 : size < 172800 ? 3600 : 86400;
    snprintf(text, 32, "%" PRIu64 " %s", size / seconds, unit);
    return text;
}

/* Assumes that the majority has the correct time. If the median peer differs from us, our clock is
 * wrong. Otherwise each outlier is. */
static void find_clock_skew(const struct survey *survey)
{
    const struct peer_clock *known = serf_metrics(survey->serf)->peer_clocks;
    struct clock_skew clocks[PEER_CLOCKS];
    char text[32], address[ENDPOINT_TEXT_SIZE];
    size_t count = 0;
    for (int i = 0; i < PEER_CLOCKS; i++)
        if (known[i].at > 0 && loop_now() - known[i].at < CLOCK_AGE_NS)
            clocks[count++] = (struct clock_skew){&known[i].peer, (int64_t)known[i].time -
                                                                      unix_time_of(known[i].at)};
    if (count == 0)
        return;
    qsort(clocks, count, sizeof *clocks, by_skew);
    int64_t median = clocks[count / 2].ahead;
    if (count > 1 && llabs(median) >= CLOCK_OFF_S) {
        findings_add(survey->findings, FINDING_CLOCK_OFF, false, 0, no_members,
                     "The clock of this machine is %s %s", format_skew(median, text),
                     median < 0 ? "ahead" : "behind");
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (llabs(clocks[i].ahead) < CLOCK_OFF_S)
            continue;
        struct span name = name_at(survey, clocks[i].peer, address, NULL);
        const struct finding_members member = {&name, 1, 1};
        format_skew(clocks[i].ahead, text);
        if (count == 1)
            findings_add(survey->findings, FINDING_CLOCK_OFF, false, 0, member,
                         "The clocks of this machine and of %.*s differ by %s", SPAN_PRINT(name),
                         text);
        else
            findings_add(survey->findings, FINDING_CLOCK_OFF, false, 0, member,
                         "The clock of %.*s is %s %s", SPAN_PRINT(name), text,
                         clocks[i].ahead < 0 ? "behind" : "ahead");
    }
}

/* --- this agent --- */

static void find_unsaved(const struct survey *survey, const char *file, const char *problem)
{
    if (problem)
        findings_add(survey->findings, FINDING_FILE_UNSAVED, true, 0, no_members,
                     "The %s lacks changes: %s", file, problem);
}

void event_loss_add(struct event_loss *loss, uint64_t count, uint64_t now)
{
    if (loss->last == 0 || now - loss->last > EVENT_LOSS_REPORTED_NS)
        *loss = (struct event_loss){.first = now};
    loss->count += count;
    loss->last = now;
}

static void find_lost_events(const struct survey *survey)
{
    const struct event_loss *missed = &survey->input->missed, *dropped = &survey->input->dropped;
    if (is_recent(missed->last, EVENT_LOSS_REPORTED_NS))
        findings_add(survey->findings, FINDING_EVENTS_MISSED, true, unix_time_of(missed->first),
                     no_members, "This agent missed at least %" PRIu64 " user %s", missed->count,
                     plural(missed->count, "event", "events"));
    if (is_recent(dropped->last, EVENT_LOSS_REPORTED_NS))
        findings_add(survey->findings, FINDING_EVENTS_DROPPED, true, unix_time_of(dropped->first),
                     no_members, "Event handlers fell behind and missed %" PRIu64 " user %s",
                     dropped->count, plural(dropped->count, "event", "events"));
}

static void find_local_problems(const struct survey *survey)
{
    struct findings *findings = survey->findings;
    const struct local_health *local = &survey->input->local;
    const struct node_metrics *node = survey->input->node_metrics;
    struct serf_stats stats;
    serf_stats(survey->serf, &stats);
    uint32_t waiting = stats.intent_queue + stats.event_queue + stats.query_queue;
    size_t blocked = local->blocked_handler_runs;
    find_unsaved(survey, "keyring file", local->unsaved_keyring);
    find_unsaved(survey, "tags file", local->unsaved_tags);
    find_unsaved(survey, "snapshot", local->unsaved_snapshot);
    find_unsaved(survey, "maintenance file", local->unsaved_maintenance);
    if (blocked > 0)
        findings_add(findings, FINDING_HANDLER_HANGS, true, 0, no_members,
                     "An event handler hangs, and holds up %zu %s", blocked,
                     plural(blocked, "run", "runs"));
    /* This uses the timer delay rather than Lifeguard's health score, which also rises when other
     * members are unreachable. */
    if (node->delay >= SLOW_NS)
        findings_add(findings, FINDING_SLOW, false, 0, no_members,
                     "This agent gets too little CPU time");
    if (is_recent(node->last_stall, RECENT_NS))
        findings_add(findings, FINDING_PAUSED, false, unix_time_of(node->last_stall), no_members,
                     "This agent stood still for %.1f s",
                     (double)node->stalls.recent[(node->stalls.count - 1) % MEASUREMENTS_KEPT] /
                         (double)NANOSECONDS_PER_S);
    if (waiting > LONG_QUEUE)
        findings_add(findings, FINDING_QUEUE_LONG, false, 0, no_members,
                     "%u messages wait to be sent", waiting);
    if (local->accepts_plaintext)
        findings_add(findings, FINDING_PLAINTEXT_ACCEPTED, false, 0, no_members,
                     "This agent accepts gossip that is not encrypted");
    if (survey->alive + survey->failed == 1)
        findings_add(findings, FINDING_ALONE, false, 0, no_members,
                     "This agent has no other members");
}

void diagnose(const struct diagnose_input *input, struct findings *findings)
{
    struct survey survey = {
        .findings = findings, .input = input, .serf = input->serf, .now = input->now};
    struct rejected keys, labels;
    if (!survey_members(&survey)) {
        findings->incomplete = true;
        return;
    }
    collect_rejected(&survey, REJECTED_KEY, &keys);
    collect_rejected(&survey, REJECTED_LABEL, &labels);
    /* Members with the wrong key are declared failed. If that explains at least half of the
     * failures, report the key mismatch first. */
    bool keys_explain_failures =
        2 * keys.members >= (survey.failed < REJECTIONS_MAX ? survey.failed : REJECTIONS_MAX);
    if (!keys_explain_failures)
        find_failures(&survey);
    find_rejected_gossip(&survey, &keys, FINDING_KEY_DIFFERS, "can't be decrypted");
    if (keys_explain_failures)
        find_failures(&survey);
    find_rejected_gossip(&survey, &labels, FINDING_LABEL_DIFFERS,
                         "has no label or that of another cluster");
    find_duplicate_names(&survey);
    find_shared_addresses(&survey);
    find_foreign_seeds(&survey);
    find_clock_skew(&survey);
    find_member_problems(&survey);
    find_lost_events(&survey);
    find_service_problems(input, findings);
    find_local_problems(&survey);
    free(survey.members.members);
}
