/* The diagnosis rules. One pass over the member list builds a survey, and each find_* function then
 * looks for one kind of problem. A finding is urgent if the cluster is losing members or data. */
#include "diagnose.h"

#include "failure_groups.h"
#include "name_list.h"
#include "network_findings.h"
#include "path_findings.h"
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
    PARTITION_REPORTED_S = 3600, /* afterward, the lost members are only reported as failed */
    BURST_GAP_PROBES = 6,        /* probe intervals between the first two failures of a burst */
    BURST_GAP_GROWTH = 5,        /* later gaps may be up to this many times as long */
    STRAY_PACKETS_MAX = 2, /* unreadable packets from a foreign address that are not reported */
};

/* A peer's clock sample expires after this long. Samples come with each push/pull, which happens at
 * least every few minutes. */
#define CLOCK_AGE_NS (15 * NANOSECONDS_PER_MINUTE)
/* A sample that shows a skew is reported only this long, so the finding ends within a minute of the
 * correction even if the sample is not repeated. */
#define SKEW_AGE_NS (55 * NANOSECONDS_PER_S)
/* The same for a sample from an address that no member advertises, which cannot be repeated. */
#define ANONYMOUS_CLOCK_AGE_NS (30 * NANOSECONDS_PER_S)
/* How long a stall is reported, and the longest that a rejected message is. */
#define RECENT_NS (2 * NANOSECONDS_PER_MINUTE)
/* The shortest time for which a rejected message is reported. Live members gossip far more often. */
#define GOSSIP_NS (20 * NANOSECONDS_PER_S)
/* The same for a failed member, which is heard from only when one side tries to reconnect. */
#define RECONNECTS_NS (70 * NANOSECONDS_PER_S)
/* How long joins must fail to be reported. Members that start together fail at first. */
#define JOIN_GRACE_NS (5 * NANOSECONDS_PER_S)
/* The average timer delay that indicates CPU starvation. A single stall does not reach it. */
#define SLOW_NS (100 * NANOSECONDS_PER_MS)

static const struct finding_members no_members;

/* --- members --- */

/* What one pass over the member list has found. */
struct survey {
    struct findings *findings;
    const struct diagnose_input *input;
    const struct serf *serf;
    uint32_t now; /* Unix time */
    struct grouped_members members;
    uint32_t alive, failed; /* `alive` includes the local member */
    struct name_list flapping;
    uint32_t flapped; /* Unix time of the latest failure of a flapping member */
    uint8_t version_min, version_max;
    uint64_t local_age; /* nanoseconds since this agent started */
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
    if (member->status == STATUS_LEFT)
        return;
    if (span_equal(member->name, survey->input->node_name))
        survey->local_age = member->age;
    const struct member_history_entry *history =
        member_history_find(survey->input->member_history, member->name);
    if (history && history->flaps >= FLAPS_MIN && survey->now - history->failed < FLAP_PERIOD_S) {
        add_name(&survey->flapping, member->name);
        survey->flapped = history->failed > survey->flapped ? history->failed : survey->flapped;
    }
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
    uint8_t version = member->versions[VSN_DELEGATE_CURRENT];
    /* Programs that embed the Serf library, such as Consul and Nomad, speak version 4 for good. It
     * has every feature, so there is no upgrade to finish. */
    if (!member->in_overlay && version >= SERF_SINCE_QUERIES && version < SERF_VERSION_MAX)
        return;
    if (survey->version_min == 0 || version < survey->version_min)
        survey->version_min = version;
    if (version > survey->version_max)
        survey->version_max = version;
}

/* Orders the live members first, and then the failed ones from the newest failure to the oldest. */
static int by_recency(const void *left, const void *right)
{
    const struct grouped_member *a = left, *b = right;
    if (a->failed != b->failed)
        return a->failed - b->failed;
    return a->since != b->since ? (a->since > b->since ? -1 : 1) : span_compare(a->name, b->name);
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
    if (survey->failed > 0)
        qsort(survey->members.members, survey->members.count, sizeof(struct grouped_member),
              by_recency);
    return true;
}

/* --- failures --- */

/* Members that were lost together, and were at least half of the cluster at that time. */
struct partition {
    uint32_t lost;        /* 0 if there is no partition */
    uint32_t survivors;   /* including the local member */
    uint32_t first, last; /* Unix times */
};

/* Counts the members that have left, but were still there at `time`. */
static uint32_t count_left_since(const struct survey *survey, uint32_t time)
{
    struct member_view member;
    uint32_t count = 0;
    for (uint32_t position = 0; serf_next_member(survey->serf, &position, &member);)
        count +=
            member.status == STATUS_LEFT && member.age / NANOSECONDS_PER_S + time < survey->now;
    return count;
}

/* Returns the longest pause, in seconds, after which another failure still belongs to a burst of
 * `size` failures. Detection slows down as an agent loses members, most of all if it loses all. */
static uint32_t burst_gap(const struct survey *survey, uint32_t size)
{
    uint64_t interval = survey->input->probe_interval / NANOSECONDS_PER_S;
    uint32_t gap = BURST_GAP_PROBES * (interval > 1 ? (uint32_t)interval : 1);
    if (survey->alive == 1)
        return 2 * BURST_GAP_GROWTH * gap;
    return gap * (size < BURST_GAP_GROWTH ? size : BURST_GAP_GROWTH);
}

/* Splits the failures into bursts, and returns the newest that is a partition. In an even split,
 * both sides see one. Failures that accumulate over time, as with autoscaling, are none. */
static struct partition newest_partition(const struct survey *survey)
{
    const struct grouped_member *failed = survey->members.members + survey->alive;
    struct partition newest = {0};
    for (uint32_t later = survey->failed; later > 0;) {
        struct partition burst = {.lost = 1, .first = failed[--later].since};
        while (later > 0 &&
               failed[later - 1].since - failed[later].since <= burst_gap(survey, burst.lost)) {
            burst.lost++;
            later--;
        }
        burst.last = failed[later].since;
        burst.survivors = survey->alive + later;
        if (burst.lost >= burst.survivors)
            burst.survivors += count_left_since(survey, burst.last);
        if (burst.lost >= burst.survivors &&
            (survey->alive == 1 || burst.last + PARTITION_REPORTED_S >= survey->now))
            newest = burst;
    }
    return newest;
}

/* Detects isolation early. In a large cluster, an isolated agent needs minutes to declare every
 * member failed on its own. */
static bool probes_go_unanswered(const struct survey *survey)
{
    return serf_swim_metrics(survey->serf)->probes_unanswered >= PROBES_UNANSWERED_ISOLATED &&
           survey->alive > 1;
}

static void find_cut_off(const struct survey *survey, const struct partition *partition)
{
    uint32_t others = partition->lost + partition->survivors - 1;
    uint32_t since = partition->last - partition->first <= PARTITION_S ? partition->first : 0;
    const struct finding_members lost = {NULL, 0, partition->lost};
    if (partition->lost > 0 && others == 1)
        findings_add(survey->findings, FINDING_CUT_OFF, true, since, lost,
                     "This agent lost the only other member");
    else if (partition->lost > 0)
        findings_add(survey->findings, FINDING_CUT_OFF, true, since, lost,
                     "This agent lost %u of %u other members", partition->lost, others);
    else if (probes_go_unanswered(survey))
        findings_add(survey->findings, FINDING_CUT_OFF, true, 0, no_members,
                     "None of the last %u probes from this agent had been answered",
                     serf_swim_metrics(survey->serf)->probes_unanswered);
}

static void find_group(const struct survey *survey, const struct failure_group *group)
{
    const struct finding_members failed = {group->names, group->name_count, group->failed};
    uint32_t since = group->last - group->first <= TOGETHER_S ? group->first : 0;
    if (!group->what[0] && group->failed == 1)
        findings_add(survey->findings, FINDING_FAILED, true, since, failed, "%.*s failed",
                     SPAN_PRINT(group->names[0]));
    else if (group->spread[0])
        findings_add(survey->findings, FINDING_FAILED, true, since, failed, "%u members failed, %s",
                     group->failed, group->spread);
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

/* Groups the latest failures apart from those before a pause, which would otherwise hide them, and
 * returns the number of groups. They are ordered from new to old. */
static size_t group_failures(struct survey *survey,
                             struct failure_group groups[2 * FAILURE_GROUPS_MAX])
{
    struct grouped_member *failed = survey->members.members + survey->alive;
    struct grouped_members latest = survey->members;
    uint32_t size = survey->failed > 0, gap = burst_gap(survey, BURST_GAP_GROWTH);
    while (size < survey->failed &&
           failed[size - 1].since - failed[size].since <= (gap > TOGETHER_S ? gap : TOGETHER_S))
        size++;
    latest.count = survey->alive + size;
    size_t count = failure_groups_find(&latest, groups);
    for (uint32_t i = 0; i < size; i++) /* they were alive when the others failed */
        failed[i].failed = failed[i].grouped = false;
    count += failure_groups_find(&survey->members, groups + count);
    for (uint32_t i = 0; i < size; i++)
        failed[i].failed = true;
    for (size_t i = 1; i < count; i++) /* groups that overlap in time keep their order */
        for (size_t j = i; j > 0 && groups[j].first > groups[j - 1].last; j--) {
            struct failure_group newer = groups[j];
            groups[j] = groups[j - 1];
            groups[j - 1] = newer;
        }
    return count;
}

/* The newest failure comes first. A partition precedes its own failures only if this agent is
 * isolated or they have nothing in common: "rack=b" says more than "lost 12 of 23". */
static void find_failures(struct survey *survey)
{
    struct failure_group groups[2 * FAILURE_GROUPS_MAX];
    const struct partition partition = newest_partition(survey);
    bool isolated = survey->alive == 1 || probes_go_unanswered(survey);
    size_t count = group_failures(survey, groups), next = 0;
    while (!isolated && next < count && groups[next].last >= partition.first &&
           (groups[next].first > partition.last || groups[next].what[0] || groups[next].spread[0]))
        find_group(survey, &groups[next++]);
    find_cut_off(survey, &partition);
    while (next < count)
        find_group(survey, &groups[next++]);
    if (isolated || partition.lost > 0)
        findings_set_fix(survey->findings, FINDING_FAILED,
                         "Check the network of this agent first: a member that it cannot reach may "
                         "be healthy. Otherwise restart the failed agent.");
}

static void find_member_problems(const struct survey *survey)
{
    char text[64];
    if (survey->flapping.total > 0)
        findings_add(survey->findings, FINDING_FLAPPING, false, survey->flapped,
                     members_of(&survey->flapping), "%s failed and returned several times",
                     describe_names(&survey->flapping, text));
    if (survey->version_min < survey->version_max)
        findings_add(survey->findings, FINDING_VERSIONS_MIXED, false, 0, no_members,
                     "Members speak different protocol versions: %u to %u", survey->version_min,
                     survey->version_max);
}

/* --- addresses --- */

/* Looks up the member at `at`, where port 0 matches any port. Addresses are reused, so a live
 * member is preferred, and then the one that departed last. Its status is STATUS_NONE if there is
 * none. */
static struct member_view member_at_address(const struct serf *serf, const struct endpoint *at)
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

/* The senders whose gossip was rejected for one reason. */
struct rejected {
    struct name_list senders;
    char texts[REJECTIONS_MAX][ENDPOINT_TEXT_SIZE];
    uint64_t first;
    /* Senders that are known members. Only they make the finding urgent, since any foreign node can
     * send gossip that we reject. */
    uint32_t members;
};

/* Returns how long a sender must be silent before it counts as gone or corrected. A foreign node
 * retries at its own pace, so it may miss one attempt. */
static uint64_t silence_that_ends(const struct rejection *rejection, enum member_status sender)
{
    uint64_t shortest = sender == STATUS_FAILED ? RECONNECTS_NS : GOSSIP_NS;
    uint64_t usual = sender == STATUS_ALIVE ? 0 : rejection->longest_pause * 5 / 2;
    return usual > shortest ? usual : shortest;
}

/* Returns whether a recent rejection still indicates a problem with `sender`. */
static bool is_rejection_current(const struct rejection *rejection,
                                 const struct member_view *sender)
{
    if (!is_recent(rejection->last, silence_that_ends(rejection, sender->status)))
        return false;
    /* A member that has joined or left since then has been understood. */
    if ((sender->status == STATUS_ALIVE || sender->status == STATUS_LEFT) &&
        !is_recent(rejection->last, sender->age))
        return false;
    return sender->status == STATUS_ALIVE || sender->status == STATUS_FAILED ||
           rejection->confirmed || rejection->count > STRAY_PACKETS_MAX;
}

static void collect_rejected(const struct survey *survey, enum rejection_reason trouble,
                             struct rejected *rejected)
{
    const struct rejection *sources = serf_swim_metrics(survey->serf)->rejections[trouble];
    *rejected = (struct rejected){.first = UINT64_MAX};
    for (int i = 0; i < REJECTIONS_MAX; i++) {
        if (!is_recent(sources[i].last, RECENT_NS))
            continue;
        struct member_view member = member_at_address(survey->serf, &sources[i].from);
        if (!is_rejection_current(&sources[i], &member))
            continue;
        bool is_member = member.status != STATUS_NONE && member.status != STATUS_LEFT;
        const struct endpoint *at = &sources[i].from;
        struct span from = is_member ? member.name
                           : at->port == 0
                               ? span_text(endpoint_address_text(at, rejected->texts[i]))
                               : span_text(endpoint_text(at, rejected->texts[i]));
        rejected->members += add_name(&rejected->senders, from) && is_member;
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

/* A member that restarts at a new address also causes rejections, until the old address is found to
 * be silent. Those are never confirmed. The core removes an entry when the duplicate is gone. */
static void find_duplicate_names(const struct survey *survey)
{
    const struct rejection *sources = serf_swim_metrics(survey->serf)->rejections[REJECTED_NAME];
    char address[ENDPOINT_TEXT_SIZE];
    for (int i = 0; i < REJECTIONS_MAX; i++) {
        if (!sources[i].confirmed || !is_recent(sources[i].last, RECENT_NS))
            continue;
        struct member_view holder = member_at_address(survey->serf, &sources[i].member);
        if (holder.status == STATUS_ALIVE)
            findings_add(survey->findings, FINDING_NAME_TAKEN, true, unix_time_of(sources[i].first),
                         (struct finding_members){&holder.name, 1, 1},
                         "Two agents are called %.*s: at %s and at %s", SPAN_PRINT(holder.name),
                         endpoint_text(&sources[i].member, address),
                         ENDPOINT_TEXT(&sources[i].from));
    }
}

/* --- clocks --- */

struct clock_skew {
    struct span name;
    int64_t ahead; /* how far the peer is ahead of us, in seconds */
    bool is_fresh; /* the sample is at most SKEW_AGE_NS old */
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

static int64_t seconds_ahead(const struct peer_clock *sample)
{
    return (int64_t)sample->time - unix_time_of(sample->at);
}

/* Returns whether the sample is recent and belongs to a live member, which it stores. */
static bool is_sample_current(const struct serf *serf, const struct peer_clock *sample,
                              struct member_view *member)
{
    if (!is_recent(sample->at, CLOCK_AGE_NS))
        return false;
    *member = member_at_address(serf, &sample->peer);
    return member->status == STATUS_ALIVE;
}

static bool is_skewed(const struct peer_clock *sample)
{
    return is_recent(sample->at, CLOCK_AGE_NS) && llabs(seconds_ahead(sample)) >= CLOCK_OFF_S;
}

size_t diagnose_doubtful_clocks(const struct serf *serf, bool is_watcher,
                                struct endpoint members[PEER_CLOCKS])
{
    const struct peer_clock *samples = serf_metrics(serf)->peer_clocks;
    size_t count = 0, current = 0;
    bool any_skewed = false;
    struct member_view view;
    for (int i = 0; i < PEER_CLOCKS; i++)
        any_skewed |= is_skewed(&samples[i]);
    for (int i = 0; any_skewed && i < PEER_CLOCKS; i++) {
        if (!is_sample_current(serf, &samples[i], &view))
            continue;
        current++;
        if (is_skewed(&samples[i]))
            members[count++] = view.endpoint;
    }
    bool is_outvoted = 2 * count > current + 1;
    return is_watcher || is_outvoted ? count : 0;
}

/* A delay can make a clock seem to be behind, but never ahead. */
static bool is_trustworthy(const struct peer_clock *sample)
{
    return sample->verified || seconds_ahead(sample) > -CLOCK_OFF_S;
}

/* The skews that can be trusted, in ascending order. The local clock is one of them. */
struct clock_skews {
    struct clock_skew items[PEER_CLOCKS + 1];
    size_t count;
    char address[ENDPOINT_TEXT_SIZE]; /* the name of an item that belongs to no member */
};

/* A member behind NAT or with several interfaces connects from an address that it does not
 * advertise. Such a sample is used only if no member's clock is known to differ, since it would
 * probably count that member twice. */
static void collect_skews(const struct serf *serf, struct clock_skews *skews)
{
    const struct peer_clock *samples = serf_metrics(serf)->peer_clocks, *anonymous = NULL;
    bool any_skewed = false, member_skewed = false;
    *skews = (struct clock_skews){.count = 1};
    for (int i = 0; i < PEER_CLOCKS; i++)
        any_skewed |= is_skewed(&samples[i]) && is_recent(samples[i].at, SKEW_AGE_NS);
    for (int i = 0; any_skewed && i < PEER_CLOCKS; i++) {
        struct member_view member = {0};
        if (!is_recent(samples[i].at, CLOCK_AGE_NS) || !is_trustworthy(&samples[i]))
            continue;
        if (is_sample_current(serf, &samples[i], &member)) {
            skews->items[skews->count++] = (struct clock_skew){
                member.name, seconds_ahead(&samples[i]), is_recent(samples[i].at, SKEW_AGE_NS)};
            member_skewed |= is_skewed(&samples[i]);
        } else if (member.status == STATUS_NONE && is_skewed(&samples[i]) &&
                   is_recent(samples[i].at, ANONYMOUS_CLOCK_AGE_NS)) {
            anonymous = &samples[i];
        }
    }
    if (anonymous && !member_skewed)
        skews->items[skews->count++] =
            (struct clock_skew){span_text(endpoint_address_text(&anonymous->peer, skews->address)),
                                seconds_ahead(anonymous), true};
    qsort(skews->items, skews->count, sizeof *skews->items, by_skew);
}

/* Assumes that the majority has the correct time. Without a majority, neither side is blamed. */
static void find_clock_skew(const struct survey *survey)
{
    struct clock_skews skews;
    char text[32];
    collect_skews(survey->serf, &skews);
    const struct clock_skew *clocks = skews.items;
    size_t count = skews.count, agreeing = 0;
    int64_t median = clocks[count / 2].ahead;
    if (median <= -CLOCK_OFF_S || clocks[(count - 1) / 2].ahead >= CLOCK_OFF_S) {
        findings_add(survey->findings, FINDING_CLOCK_OFF, false, 0, no_members,
                     "The clock of this machine is %s %s", format_skew(median, text),
                     median < 0 ? "ahead" : "behind");
        return;
    }
    for (size_t i = 0; i < count; i++)
        agreeing += llabs(clocks[i].ahead) < CLOCK_OFF_S;
    for (size_t i = 0; i < count; i++) {
        if (llabs(clocks[i].ahead) < CLOCK_OFF_S || !clocks[i].is_fresh)
            continue;
        const struct finding_members member = {&clocks[i].name, 1, 1};
        format_skew(clocks[i].ahead, text);
        if (2 * agreeing <= count)
            findings_add(survey->findings, FINDING_CLOCK_OFF, false, 0, member,
                         "The clocks of this machine and of %.*s differ by %s",
                         SPAN_PRINT(clocks[i].name), text);
        else
            findings_add(survey->findings, FINDING_CLOCK_OFF, false, 0, member,
                         "The clock of %.*s is %s %s", SPAN_PRINT(clocks[i].name), text,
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
                     "This agent is not getting enough CPU time");
    if (is_recent(node->last_stall, RECENT_NS))
        findings_add(findings, FINDING_PAUSED, false, unix_time_of(node->last_stall), no_members,
                     "This agent stalled for %.1f s",
                     (double)node->stalls.recent[(node->stalls.count - 1) % MEASUREMENTS_KEPT] /
                         (double)NANOSECONDS_PER_S);
    if (waiting > LONG_QUEUE)
        findings_add(findings, FINDING_QUEUE_LONG, false, 0, no_members,
                     "%u messages wait to be sent", waiting);
    if (local->accepts_plaintext)
        findings_add(findings, FINDING_PLAINTEXT_ACCEPTED, false, 0, no_members,
                     "This agent accepts gossip that is not encrypted");
}

/* Being the only member is fine, unless the agent is meant to be part of a cluster. */
static void find_failed_join(const struct survey *survey)
{
    if (!survey->input->local.not_joined)
        return;
    uint64_t since;
    const char *failure = serf_join_failure(survey->serf, &since);
    if (failure && !is_recent(since, JOIN_GRACE_NS))
        findings_add(survey->findings, FINDING_ALONE, true, unix_time_of(since), no_members,
                     "This agent cannot join its cluster: %s", failure);
    else if (serf_is_rejoining(survey->serf) && survey->local_age >= JOIN_GRACE_NS)
        findings_add(survey->findings, FINDING_ALONE, false, 0, no_members,
                     "This agent has not found any member that its snapshot lists");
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
    find_path_problems(input, findings);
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
    find_failed_join(&survey);
    find_duplicate_names(&survey);
    find_network_problems(input, findings);
    find_clock_skew(&survey);
    find_member_problems(&survey);
    find_lost_events(&survey);
    find_service_problems(input, findings);
    find_local_problems(&survey);
    free(survey.members.members);
}
