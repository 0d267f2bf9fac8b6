/* Findings are computed for each request. Nothing is watched in between. */
#include "findings.h"

#include "agent_state.h"
#include "failure_groups.h"
#include "json_reader.h"
#include "plural.h"
#include "swim_metrics.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    JSON_SIZE_MAX = 1024 * 1024,
    FLAPS_MIN = 3,      /* failures of a member within FLAP_PERIOD_S */
    LONG_QUEUE = 1024,  /* messages */
    TOGETHER_S = 60,    /* failures within this time are told as one moment, */
    CUT_OFF_S = 600,    /* those of most members within this one */
    UNANSWERED_MIN = 4, /* probes in a row, which take ten seconds */
    CLOCK_OFF_S = 10,
    NAMES_MAX = 64, /* of members that one finding names */
};

#define CLOCK_AGE_NS UINT64_C(900000000000) /* members exchange states every few minutes at most */
#define RECENT_NS    UINT64_C(120000000000) /* for this long, a refused message or a pause counts, */
#define GOSSIP_NS    UINT64_C(20000000000)  /* and for this, a message of a member that is alive */
#define SLOW_NS      UINT64_C(100000000)    /* a pause is no such delay yet */

const char *const finding_names[FINDING_KINDS] = {
    [FINDING_CUT_OFF] = "cut-off",
    [FINDING_FAILED_TOGETHER] = "failed-together",
    [FINDING_FAILED] = "failed",
    [FINDING_FLAPPING] = "flapping",
    [FINDING_UDP_BLOCKED] = "udp-blocked",
    [FINDING_KEY_DIFFERS] = "key-differs",
    [FINDING_LABEL_DIFFERS] = "label-differs",
    [FINDING_NAME_TAKEN] = "name-taken",
    [FINDING_ADDRESS_TAKEN] = "address-taken",
    [FINDING_FILE_UNSAVED] = "file-unsaved",
    [FINDING_HANDLER_HANGS] = "handler-hangs",
    [FINDING_SLOW] = "slow",
    [FINDING_PAUSED] = "paused",
    [FINDING_QUEUE_LONG] = "queue-long",
    [FINDING_CLOCK_OFF] = "clock-off",
    [FINDING_VERSIONS_MIXED] = "versions-mixed",
    [FINDING_PLAINTEXT_ACCEPTED] = "plaintext-accepted",
    [FINDING_ALONE] = "alone",
};

static const char *const remedies[FINDING_KINDS] = {
    [FINDING_CUT_OFF] =
        "Compare with `serf status` on one of them, and check the network between the two.",
    [FINDING_FAILED_TOGETHER] =
        "Look for what they share, such as power, a switch or a rollout. Agents that still run "
        "return by themselves.",
    [FINDING_FAILED] = "Start the agent there again, or check its network. To remove a member for "
                       "good: `serf force-leave -prune NAME`.",
    [FINDING_FLAPPING] = "Look there for a CPU limit, a busy machine or a bad network.",
    [FINDING_UDP_BLOCKED] = "Open the port of `bind` for UDP, too, in the firewalls on both sides.",
    [FINDING_KEY_DIFFERS] =
        "`serf keys -list` shows the keys of each side. On the smaller one, type `serf keys "
        "-install KEY` and `serf keys -use KEY` with the key of the others, although "
        "they don't answer yet. If one side has no keys, set `keyring_file` there, and restart it.",
    [FINDING_LABEL_DIFFERS] = "If it belongs to this cluster, give it the same `label`.",
    [FINDING_NAME_TAKEN] = "Give one of them another `node_name`, and restart it.",
    [FINDING_ADDRESS_TAKEN] =
        "Correct `advertise` of the member that is not there, and restart it.",
    [FINDING_FILE_UNSAVED] =
        "Make room on the disk, or correct the permissions. Do not restart the "
        "agent before.",
    [FINDING_HANDLER_HANGS] =
        "The log has the command that ends it. `handler_timeout` ends such scripts.",
    [FINDING_SLOW] = "Remove its CPU limit, and check the load of its machine.",
    [FINDING_PAUSED] = "Remove its CPU limit, and check the load of its machine.",
    [FINDING_QUEUE_LONG] = "Send fewer user events and queries, or raise `event_bandwidth`.",
    [FINDING_CLOCK_OFF] = "Synchronize it, for example with chrony or systemd-timesyncd.",
    [FINDING_VERSIONS_MIXED] = "Finish the upgrade, then set the same `protocol` everywhere.",
    [FINDING_PLAINTEXT_ACCEPTED] = "Set `encrypt_verify_incoming` when all members encrypt.",
    [FINDING_ALONE] =
        "Join one: `serf join ADDRESS`. `serf monitor` shows why a search finds none.",
};

/* --- writing --- */

/* Those that a finding is about. The first few are named. */
struct members {
    const struct span *names;
    size_t named;
    uint32_t count;
};

static const struct members nobody;

static void report(struct findings *findings, enum finding_kind kind, bool urgent, int64_t since,
                   struct members members, const char *format, ...)
    __attribute__((format(printf, 6, 7)));

/* Appends a finding: one sentence without its full stop. `since` is 0 where it is not known. */
static void report(struct findings *findings, enum finding_kind kind, bool urgent, int64_t since,
                   struct members members, const char *format, ...)
{
    struct buffer *json = urgent ? &findings->json : &findings->others;
    char what[1024];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(what, sizeof what, format, arguments);
    va_end(arguments);
    findings->counts[kind]++;
    buffer_printf(json, "%s{\"kind\":\"%s\",\"urgent\":%s,\"since\":", json->size > 0 ? "," : "",
                  finding_names[kind], urgent ? "true" : "false");
    if (since > 0)
        time_json_append(json, since);
    else
        buffer_append_text(json, "null");
    buffer_append_text(json, ",\"what\":");
    json_append_string(json, span_text(what));
    buffer_append_text(json, ",\"members\":[");
    for (size_t i = 0; i < members.named; i++) {
        buffer_append_text(json, i > 0 ? "," : "");
        json_append_string(json, members.names[i]);
    }
    buffer_printf(json, "],\"count\":%u,\"remedy\":", members.count);
    json_append_string(json, span_text(remedies[kind]));
    buffer_append_u8(json, '}');
}

/* Collects members for a finding. */
struct named {
    struct span names[NAMES_MAX];
    size_t count;
    uint32_t all;
};

static struct members members_of(const struct named *named)
{
    return (struct members){named->names, named->count, named->all};
}

/* False: it is there already. */
static bool name(struct named *named, struct span member)
{
    for (size_t i = 0; i < named->count; i++)
        if (span_equal(named->names[i], member))
            return false;
    if (named->count < NAMES_MAX)
        named->names[named->count++] = member;
    named->all++;
    return true;
}

/* "web-1", or "3 members". */
static const char *some(const struct named *named, char text[64])
{
    if (named->all == 1)
        snprintf(text, 64, "%.*s", SPAN_PRINT(named->names[0]));
    else
        snprintf(text, 64, "%u members", named->all);
    return text;
}

/* --- members --- */

struct look {
    struct findings *findings;
    const struct agent *agent;
    const struct serf *serf;
    uint32_t now; /* seconds since 1970 */
    struct grouped_members members;
    uint32_t alive, failed; /* alive with this one */
    struct named flapping, only_tcp;
    uint32_t tcp_probes; /* that only TCP answered */
    uint32_t flapped;    /* when a flapping member failed last */
    uint8_t version_min, version_max;
};

/* Converts a time of the core's clock to seconds since 1970, without a jitter of one second. */
static int64_t time_of(uint64_t time)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return ((int64_t)now.tv_sec * 1000000000 + now.tv_nsec - (int64_t)(loop_now() - time)) /
           1000000000;
}

static bool is_recent(uint64_t time, uint64_t period)
{
    return time > 0 && loop_now() - time <= period;
}

static bool position_of(const void *serf, struct span member, struct coordinate *position)
{
    return serf_coordinate(serf, member, position);
}

static void look_at_member(struct look *look, const struct member_view *member)
{
    const struct member_history_entry *past =
        member_history_find(&look->agent->metrics.members, member->name);
    if (past && past->flaps >= FLAPS_MIN && look->now - past->failed < FLAP_PERIOD_S) {
        name(&look->flapping, member->name);
        look->flapped = past->failed > look->flapped ? past->failed : look->flapped;
    }
    if (member->status == STATUS_LEFT)
        return;
    bool failed = member->status == STATUS_FAILED;
    look->members.members[look->members.count++] = (struct grouped_member){
        .name = member->name,
        .meta = member->meta,
        .since = past && past->since == past->failed /* the event may be late */
                     ? past->since
                     : look->now - (uint32_t)(member->age / 1000000000),
        .failed = failed};
    look->failed += failed;
    look->alive += !failed;
    if (failed)
        return;
    if (member->only_tcp > 0)
        name(&look->only_tcp, member->name);
    look->tcp_probes += member->only_tcp;
    uint8_t version = member->versions[5]; /* that Serf speaks now */
    if (look->version_min == 0 || version < look->version_min)
        look->version_min = version;
    if (version > look->version_max)
        look->version_max = version;
}

static bool look_at_members(struct look *look)
{
    struct serf_stats stats;
    struct member_view member;
    serf_stats(look->serf, &stats);
    look->members =
        (struct grouped_members){.members = calloc(stats.members, sizeof(struct grouped_member)),
                                 .position = position_of,
                                 .context = look->serf};
    if (!look->members.members)
        return false;
    for (uint32_t position = 0; serf_next_member(look->serf, &position, &member);)
        look_at_member(look, &member);
    return true;
}

/* The members of a large cluster count as alive for minutes after an agent has lost them all. */
static void find_silence(const struct look *look)
{
    uint32_t unanswered = serf_swim_metrics(look->serf)->probes_unanswered;
    if (unanswered >= UNANSWERED_MIN && look->alive > 1)
        report(look->findings, FINDING_CUT_OFF, true, 0, nobody,
               "None of the last %u members that this agent probed has answered", unanswered);
}

static void find_cut_off(const struct look *look)
{
    uint32_t others = look->alive + look->failed - 1, first = UINT32_MAX, last = 0;
    if (look->failed == 0 || look->failed < look->alive) {
        find_silence(look);
        return;
    }
    for (size_t i = 0; i < look->members.count; i++)
        if (look->members.members[i].failed) {
            uint32_t since = look->members.members[i].since;
            first = since < first ? since : first;
            last = since > last ? since : last;
        }
    uint32_t since = last - first <= CUT_OFF_S ? first : 0;
    const struct members lost = {NULL, 0, look->failed};
    if (others == 1)
        report(look->findings, FINDING_CUT_OFF, true, since, lost,
               "This agent lost the only other member");
    else
        report(look->findings, FINDING_CUT_OFF, true, since, lost,
               "This agent lost %u of %u other members", look->failed, others);
}

static void find_group(const struct look *look, const struct failure_group *group)
{
    const struct members failed = {group->names, group->name_count, group->failed};
    uint32_t since = group->last - group->first <= TOGETHER_S ? group->first : 0;
    if (!group->what[0] && group->failed == 1)
        report(look->findings, FINDING_FAILED, true, since, failed, "%.*s failed",
               SPAN_PRINT(group->names[0]));
    else if (!group->what[0])
        report(look->findings, FINDING_FAILED, true, since, failed, "%u members failed",
               group->failed);
    else if (group->failed == 2 && group->members == 2)
        report(look->findings, FINDING_FAILED_TOGETHER, true, since, failed,
               "%s: both members failed", group->what);
    else if (group->failed == group->members)
        report(look->findings, FINDING_FAILED_TOGETHER, true, since, failed,
               "%s: all %u members failed", group->what, group->members);
    else
        report(look->findings, FINDING_FAILED_TOGETHER, true, since, failed,
               "%s: %u of %u members failed", group->what, group->failed, group->members);
}

static void find_failures(struct look *look)
{
    struct failure_group groups[FAILURE_GROUPS_MAX];
    find_cut_off(look);
    size_t count = failure_groups_find(&look->members, groups);
    for (size_t i = 0; i < count; i++)
        find_group(look, &groups[i]);
}

static void find_member_troubles(const struct look *look)
{
    char text[64];
    if (look->flapping.all > 0)
        report(look->findings, FINDING_FLAPPING, false, look->flapped, members_of(&look->flapping),
               "%s failed and returned several times", some(&look->flapping, text));
    if (look->tcp_probes > 1) /* a single one may be an accident */
        report(look->findings, FINDING_UDP_BLOCKED, false, 0, members_of(&look->only_tcp),
               "UDP to %s is blocked; TCP works", some(&look->only_tcp, text));
    if (look->version_min < look->version_max)
        report(look->findings, FINDING_VERSIONS_MIXED, false, 0, nobody,
               "Members speak different protocol versions: %u to %u", look->version_min,
               look->version_max);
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

static void find_shared_addresses(const struct look *look)
{
    struct addressed *list = calloc(look->members.count, sizeof *list);
    struct member_view member;
    size_t count = 0;
    for (uint32_t position = 0; list && serf_next_member(look->serf, &position, &member);)
        if (member.status == STATUS_ALIVE) {
            list[count].endpoint = member.endpoint;
            list[count++].name = member.name;
        }
    if (count > 0)
        qsort(list, count, sizeof *list, by_endpoint);
    for (size_t i = 1; i < count; i++)
        if (endpoint_equal(&list[i].endpoint, &list[i - 1].endpoint)) {
            const struct span names[] = {list[i - 1].name, list[i].name};
            report(look->findings, FINDING_ADDRESS_TAKEN, true, 0, (struct members){names, 2, 2},
                   "%.*s and %.*s advertise the same address, %s", SPAN_PRINT(names[0]),
                   SPAN_PRINT(names[1]), ENDPOINT_TEXT(&list[i].endpoint));
            break; /* one example is enough */
        }
    free(list);
}

/* The member at this address, or else the address. `status` may be NULL. */
static struct span name_at(const struct look *look, const struct endpoint *at, char *text,
                           enum member_status *status)
{
    struct member_view member;
    for (uint32_t position = 0; serf_next_member(look->serf, &position, &member);)
        if (endpoint_address_equal(&member.endpoint, at) &&
            (at->port == 0 || at->port == member.endpoint.port)) {
            if (status)
                *status = member.status;
            return member.name;
        }
    return span_text(at->port == 0 ? endpoint_address_text(at, text) : endpoint_text(at, text));
}

/* Whose gossip is refused. */
struct refused {
    struct named named;
    char texts[TROUBLE_PLACES][ENDPOINT_TEXT_SIZE];
    uint64_t first;
    uint32_t members; /* among them; only these are urgent, since anybody can send such gossip */
};

static void look_at_refused(const struct look *look, enum trouble_kind trouble,
                            struct refused *refused)
{
    const struct trouble *places = serf_swim_metrics(look->serf)->troubles[trouble];
    *refused = (struct refused){.first = UINT64_MAX};
    for (int i = 0; i < TROUBLE_PLACES; i++) {
        enum member_status status = STATUS_NONE;
        if (!is_recent(places[i].last, RECENT_NS))
            continue;
        struct span from = name_at(look, &places[i].from, refused->texts[i], &status);
        if (status == STATUS_ALIVE && !is_recent(places[i].last, GOSSIP_NS))
            continue; /* it gossips all the time, so the trouble is over */
        refused->members += name(&refused->named, from) && status != STATUS_NONE;
        refused->first = places[i].first < refused->first ? places[i].first : refused->first;
    }
}

static void find_refused(const struct look *look, const struct refused *refused,
                         enum finding_kind kind, const char *reason)
{
    char who[64];
    if (refused->named.all > 0)
        report(look->findings, kind, refused->members > 0, time_of(refused->first),
               members_of(&refused->named), "Gossip with %s %s", some(&refused->named, who),
               reason);
}

static void find_taken_names(const struct look *look)
{
    const struct trouble *places = serf_swim_metrics(look->serf)->troubles[TROUBLE_NAME];
    char member[ENDPOINT_TEXT_SIZE], unused[ENDPOINT_TEXT_SIZE];
    for (int i = 0; i < TROUBLE_PLACES; i++)
        if (is_recent(places[i].last, RECENT_NS)) {
            struct span shared = name_at(look, &places[i].member, unused, NULL);
            report(look->findings, FINDING_NAME_TAKEN, true, time_of(places[i].first),
                   (struct members){&shared, 1, 1}, "Two agents are called %.*s: at %s and at %s",
                   SPAN_PRINT(shared), endpoint_text(&places[i].member, member),
                   ENDPOINT_TEXT(&places[i].from));
        }
}

/* --- clocks --- */

struct lead {
    const struct endpoint *peer;
    int64_t ahead; /* seconds */
};

static int by_lead(const void *a, const void *b)
{
    int64_t x = ((const struct lead *)a)->ahead, y = ((const struct lead *)b)->ahead;
    return x < y ? -1 : x > y;
}

/* "3 min" */
static const char *difference(int64_t ahead, char text[32])
{
    uint64_t size = (uint64_t)llabs(ahead);
    const char *unit = size < 120 ? "s" : size < 7200 ? "min" : size < 172800 ? "h" : "days";
    uint64_t seconds = size < 120 ? 1 : size < 7200 ? 60 : size < 172800 ? 3600 : 86400;
    snprintf(text, 32, "%" PRIu64 " %s", size / seconds, unit);
    return text;
}

/* What most members have is right: this machine's clock is wrong if it differs from their median. */
static void find_clocks(const struct look *look)
{
    const struct peer_clock *known = serf_metrics(look->serf)->peer_clocks;
    struct lead clocks[PEER_CLOCKS];
    char text[32], address[ENDPOINT_TEXT_SIZE];
    size_t count = 0;
    for (int i = 0; i < PEER_CLOCKS; i++)
        if (known[i].at > 0 && loop_now() - known[i].at < CLOCK_AGE_NS)
            clocks[count++] =
                (struct lead){&known[i].peer, (int64_t)known[i].time - time_of(known[i].at)};
    if (count == 0)
        return;
    qsort(clocks, count, sizeof *clocks, by_lead);
    int64_t median = clocks[count / 2].ahead;
    if (count > 1 && llabs(median) >= CLOCK_OFF_S) {
        report(look->findings, FINDING_CLOCK_OFF, false, 0, nobody,
               "The clock of this machine is %s %s", difference(median, text),
               median < 0 ? "ahead" : "behind");
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (llabs(clocks[i].ahead) < CLOCK_OFF_S)
            continue;
        struct span name = name_at(look, clocks[i].peer, address, NULL);
        const struct members member = {&name, 1, 1};
        difference(clocks[i].ahead, text);
        if (count == 1)
            report(look->findings, FINDING_CLOCK_OFF, false, 0, member,
                   "The clocks of this machine and of %.*s differ by %s", SPAN_PRINT(name), text);
        else
            report(look->findings, FINDING_CLOCK_OFF, false, 0, member,
                   "The clock of %.*s is %s %s", SPAN_PRINT(name), text,
                   clocks[i].ahead < 0 ? "behind" : "ahead");
    }
}

/* --- this agent --- */

static void find_unsaved(const struct look *look, const char *file, const char *problem)
{
    if (problem)
        report(look->findings, FINDING_FILE_UNSAVED, true, 0, nobody, "The %s lacks changes: %s",
               file, problem);
}

static void find_own_troubles(const struct look *look)
{
    struct findings *findings = look->findings;
    const struct agent *agent = look->agent;
    const struct node_metrics *node = node_metrics(agent->node);
    struct serf_stats stats;
    serf_stats(look->serf, &stats);
    uint32_t waiting = stats.intent_queue + stats.event_queue + stats.query_queue;
    size_t held_up = event_handlers_blocked(agent->handlers);
    find_unsaved(look, "keyring file", state_file_problem(agent->keyring_keeper));
    find_unsaved(look, "tags file", state_file_problem(agent->tags_keeper));
    find_unsaved(look, "snapshot", node_snapshot_problem(agent->node));
    if (held_up > 0)
        report(findings, FINDING_HANDLER_HANGS, true, 0, nobody,
               "An event handler hangs, and holds up %zu %s", held_up,
               plural(held_up, "run", "runs"));
    /* The health score would rise, too, while others can't be reached. */
    if (node->delay >= SLOW_NS)
        report(findings, FINDING_SLOW, false, 0, nobody, "This agent gets too little CPU time");
    if (is_recent(node->last_stall, RECENT_NS))
        report(findings, FINDING_PAUSED, false, time_of(node->last_stall), nobody,
               "This agent stood still for %.1f s",
               (double)node->stalls.recent[(node->stalls.count - 1) % MEASUREMENTS_KEPT] / 1e9);
    if (waiting > LONG_QUEUE)
        report(findings, FINDING_QUEUE_LONG, false, 0, nobody, "%u messages wait to be sent",
               waiting);
    if (stats.encrypted && !agent->config.encrypt_verify_incoming)
        report(findings, FINDING_PLAINTEXT_ACCEPTED, false, 0, nobody,
               "This agent accepts gossip that is not encrypted");
    if (look->alive + look->failed == 1)
        report(findings, FINDING_ALONE, false, 0, nobody, "This agent has no other members");
}

void findings_init(struct findings *findings, struct agent *agent)
{
    struct look look = {.findings = findings,
                        .agent = agent,
                        .serf = node_serf(agent->node),
                        .now = agent_metrics_time(&agent->metrics)};
    struct refused keys, labels;
    *findings = (struct findings){0};
    buffer_init(&findings->json, JSON_SIZE_MAX);
    buffer_init(&findings->others, JSON_SIZE_MAX);
    if (!look_at_members(&look)) {
        findings->json.failed = true;
        return;
    }
    look_at_refused(&look, TROUBLE_KEY, &keys);
    look_at_refused(&look, TROUBLE_LABEL, &labels);
    /* Members with an old key fail: the cause comes first. */
    bool explained =
        2 * keys.members >= (look.failed < TROUBLE_PLACES ? look.failed : TROUBLE_PLACES);
    if (!explained)
        find_failures(&look);
    find_refused(&look, &keys, FINDING_KEY_DIFFERS, "can't be decrypted");
    if (explained)
        find_failures(&look);
    find_refused(&look, &labels, FINDING_LABEL_DIFFERS, "has no label or that of another cluster");
    find_taken_names(&look);
    find_shared_addresses(&look);
    find_clocks(&look);
    find_member_troubles(&look);
    find_own_troubles(&look);
    free(look.members.members);
    if (findings->json.size > 0 && findings->others.size > 0)
        buffer_append_u8(&findings->json, ',');
    buffer_append_span(&findings->json, buffer_span(&findings->others));
    findings->json.failed |= findings->others.failed;
}

void findings_fini(struct findings *findings)
{
    buffer_fini(&findings->json);
    buffer_fini(&findings->others);
}
