/* The list of findings, with the name and the suggested fix of each kind. */
#include "findings.h"

#include "array.h"
#include "utf8.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    WHAT_SIZE_MAX = 1024,
    BRIEF_WHAT_SIZE_MAX = 240,
    BRIEF_NAMES_MAX = 5,
    BRIEF_FINDINGS_MAX = 32
};

const char *const finding_names[FINDING_KINDS] = {
    [FINDING_CUT_OFF] = "cut-off",
    [FINDING_FAILED_TOGETHER] = "failed-together",
    [FINDING_FAILED] = "failed",
    [FINDING_FLAPPING] = "flapping",
    [FINDING_RESTARTING] = "restarting",
    [FINDING_DESCRIPTOR_LIMIT] = "descriptor-limit",
    [FINDING_UDP_BLOCKED] = "udp-blocked",
    [FINDING_TCP_BLOCKED] = "tcp-blocked",
    [FINDING_MTU_BLACK_HOLE] = "mtu-black-hole",
    [FINDING_INDIRECT_ONLY] = "indirect-only",
    [FINDING_PACKET_LOSS] = "packet-loss",
    [FINDING_ADVERTISE_UNREACHABLE] = "advertise-unreachable",
    [FINDING_ADDRESS_FAMILY] = "address-family",
    [FINDING_NOT_LISTED] = "not-listed",
    [FINDING_KEY_DIFFERS] = "key-differs",
    [FINDING_LABEL_DIFFERS] = "label-differs",
    [FINDING_NAME_TAKEN] = "name-taken",
    [FINDING_ADDRESS_TAKEN] = "address-taken",
    [FINDING_FOREIGN_SEED] = "foreign-seed",
    [FINDING_FILE_UNSAVED] = "file-unsaved",
    [FINDING_HANDLER_HANGS] = "handler-hangs",
    [FINDING_EVENTS_MISSED] = "events-missed",
    [FINDING_EVENTS_DROPPED] = "events-dropped",
    [FINDING_SLOW] = "slow",
    [FINDING_PAUSED] = "paused",
    [FINDING_QUEUE_LONG] = "queue-long",
    [FINDING_CLOCK_OFF] = "clock-off",
    [FINDING_VERSIONS_MIXED] = "versions-mixed",
    [FINDING_PLAINTEXT_ACCEPTED] = "plaintext-accepted",
    [FINDING_ALONE] = "alone",
    [FINDING_CHECK_FAILING] = "check-failing",
    [FINDING_SERVICE_FAILING] = "service-failing",
    [FINDING_MAINTENANCE] = "maintenance",
};

static const char *const fixes[FINDING_KINDS] = {
    [FINDING_CUT_OFF] = "Run `serf status` on one of the lost members, and check the network "
                        "between the two sides.",
    [FINDING_FAILED_TOGETHER] = "Look for what they share, such as power, a switch or a rollout. "
                                "Agents that are still running rejoin once they are reachable.",
    [FINDING_FAILED] = "Restart the failed agent, or check its network. To remove it permanently, "
                       "run `serf force-leave -prune NAME`.",
    [FINDING_FLAPPING] = "Look for CPU throttling, high load or packet loss on that machine.",
    [FINDING_UDP_BLOCKED] = "Check that firewalls and port mappings pass the gossip port for UDP "
                            "as well as TCP, in both directions.",
    [FINDING_TCP_BLOCKED] =
        "Allow the gossip port for TCP as well as UDP, in both directions. Until then, push/pull "
        "fails, and the member cannot rejoin after a restart.",
    [FINDING_MTU_BLACK_HOLE] =
        "Compare the MTU of its interface with that of the path, including tunnels, and allow ICMP "
        "and IP fragments. Until then, large events and gossip are lost.",
    [FINDING_INDIRECT_ONLY] =
        "Check the firewall rules and routes between the two members, in both directions.",
    [FINDING_PACKET_LOSS] = "Look for dropped packets on its link (`ip -s link`), in its UDP "
                            "receive buffer and in the connection tracking table.",
    [FINDING_ADVERTISE_UNREACHABLE] =
        "Set `advertise` there to an address that the other members can reach, and restart the "
        "agent. If the address is correct, check its port mapping and firewall.",
    [FINDING_ADDRESS_FAMILY] = "Use one address family for `bind` and `advertise` on all members, "
                               "or give every machine both and bind to `[::]`.",
    [FINDING_NOT_LISTED] = "Look for the reason in the log of that peer. Programs that embed Serf, "
                           "such as Nomad and Consul, can refuse members that are not their own.",
    [FINDING_KEY_DIFFERS] =
        "Compare `serf keys -list` on both sides. On the smaller side, run `serf keys -install "
        "KEY` and `serf keys -use KEY` with the other side's key, and ignore the members that do "
        "not answer. If one side has no keys, set `keyring_file` there, and restart it.",
    [FINDING_RESTARTING] = "Check the agent's log there, and look for out-of-memory kills or a "
                           "failing liveness probe.",
    [FINDING_DESCRIPTOR_LIMIT] = "Raise the limit (`LimitNOFILE` in the systemd unit, or `ulimit "
                                 "-n`), and look for clients that leave connections open.",
    [FINDING_LABEL_DIFFERS] = "If it belongs to this cluster, give it the same `label`.",
    [FINDING_NAME_TAKEN] = "Give one of them another `node_name`, and restart it.",
    [FINDING_ADDRESS_TAKEN] =
        "Correct `advertise` on the member that does not own the address, and restart it.",
    [FINDING_FOREIGN_SEED] =
        "If that agent belongs to this cluster, run `serf join ADDRESS`. Otherwise remove the "
        "address from `retry_join` or `start_join`, before a restart joins its cluster.",
    [FINDING_FILE_UNSAVED] = "Free disk space or correct the permissions. Do not restart the agent "
                             "until the file has been saved.",
    [FINDING_HANDLER_HANGS] = "The log shows the command that kills it. Set `handler_timeout` to "
                              "kill stuck handlers automatically.",
    [FINDING_EVENTS_MISSED] = "They cannot be recovered. Send the events that matter again, or "
                              "bring this machine up to date by hand.",
    [FINDING_EVENTS_DROPPED] =
        "Send the events that matter again. Make the handlers faster, or set "
        "`handler_timeout` or `handler_concurrency`.",
    [FINDING_SLOW] = "Remove its CPU limit, and check the load of its machine.",
    [FINDING_PAUSED] = "Remove its CPU limit, and check the load of its machine.",
    [FINDING_QUEUE_LONG] = "Send fewer user events and queries, or raise `event_bandwidth`.",
    [FINDING_CLOCK_OFF] = "Synchronize it, for example with chrony or systemd-timesyncd.",
    [FINDING_VERSIONS_MIXED] = "Finish the upgrade, then set the same `protocol` everywhere.",
    [FINDING_PLAINTEXT_ACCEPTED] = "Set `encrypt_verify_incoming` when all members encrypt.",
    [FINDING_ALONE] =
        "Check the seed addresses, and that their agents run and can be reached over TCP. To "
        "join another one: `serf join ADDRESS`.",
    [FINDING_CHECK_FAILING] =
        "Fix the reported problem, or correct the check and reload the agent.",
    [FINDING_SERVICE_FAILING] = "`serf status -all` shows why each check fails.",
    [FINDING_MAINTENANCE] = "When the work is done, run `serf maint -disable` there, with "
                            "`-service=NAME` for a service.",
};

/* Copies the spans and their bytes into one allocation. Returns NULL if memory runs out. */
static struct span *copy_names(const struct span *names, size_t count)
{
    size_t size = (count + 1) * sizeof *names;
    for (size_t i = 0; i < count; i++)
        size += names[i].size;
    struct span *copies = malloc(size);
    if (!copies)
        return NULL;
    uint8_t *bytes = (uint8_t *)(copies + count);
    for (size_t i = 0; i < count; i++) {
        if (names[i].size > 0)
            memcpy(bytes, names[i].data, names[i].size);
        copies[i] = span_make(bytes, names[i].size);
        bytes += names[i].size;
    }
    return copies;
}

struct finding *findings_add(struct findings *findings, enum finding_kind kind, bool urgent,
                             int64_t since, struct finding_members members, const char *format, ...)
{
    char what[WHAT_SIZE_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(what, sizeof what, format, arguments);
    va_end(arguments);
    struct span *names = copy_names(members.names, members.name_count);
    members.names = names;
    const struct finding finding = {.kind = kind,
                                    .urgent = urgent,
                                    .since = since,
                                    .what = strdup(what),
                                    .members = members,
                                    .name_storage = names,
                                    .fix = fixes[kind]};
    findings->counts[kind]++;
    if (names && finding.what &&
        array_append(&findings->items, &findings->count, &finding, sizeof finding))
        return &findings->items[findings->count - 1];
    free(finding.what);
    free(names);
    findings->incomplete = true;
    return NULL;
}

void findings_set_fix(struct findings *findings, enum finding_kind kind, const char *fix)
{
    for (size_t i = 0; i < findings->count; i++)
        if (findings->items[i].kind == kind)
            findings->items[i].fix = fix;
}

void findings_fini(struct findings *findings)
{
    for (size_t i = 0; i < findings->count; i++) {
        free(findings->items[i].what);
        free(findings->items[i].name_storage);
    }
    free(findings->items);
    *findings = (struct findings){0};
}

static void write_finding(const struct finding *finding, struct json_writer *json)
{
    json_begin_object(json);
    json_field_text(json, "kind", finding_names[finding->kind]);
    json_field_bool(json, "urgent", finding->urgent);
    if (finding->since > 0)
        json_field_time(json, "since", finding->since);
    else
        json_field_null(json, "since");
    json_field_text(json, "what", finding->what);
    json_key(json, "members");
    json_begin_array(json);
    for (size_t i = 0; i < finding->members.name_count; i++)
        json_write_string(json, finding->members.names[i]);
    json_end_array(json);
    json_field_uint(json, "count", finding->members.count);
    json_field_text(json, "remedy", finding->fix);
    json_end_object(json);
}

void findings_write_json(const struct findings *findings, struct json_writer *json)
{
    json_begin_array(json);
    for (size_t i = 0; i < findings->count; i++)
        if (findings->items[i].urgent)
            write_finding(&findings->items[i], json);
    for (size_t i = 0; i < findings->count; i++)
        if (!findings->items[i].urgent)
            write_finding(&findings->items[i], json);
    json_end_array(json);
    json->out->failed |= findings->incomplete;
}

static void write_brief_finding(const struct finding *finding, bool with_fix,
                                struct json_writer *json)
{
    json_begin_object(json);
    json_field_text(json, "kind", finding_names[finding->kind]);
    json_field_bool(json, "urgent", finding->urgent);
    if (finding->since > 0)
        json_field_time(json, "since", finding->since);
    json_field_string(json, "what", utf8_prefix(finding_public_text(finding), BRIEF_WHAT_SIZE_MAX));
    if (finding->service[0])
        json_field_text(json, "service", finding->service);
    if (finding->members.name_count > 0 && !finding->check[0]) {
        json_key(json, "members");
        json_begin_array(json);
        for (size_t i = 0; i < finding->members.name_count && i < BRIEF_NAMES_MAX; i++)
            json_write_string(json, finding->members.names[i]);
        json_end_array(json);
        json_field_uint(json, "count", finding->members.count);
    }
    if (with_fix)
        json_field_text(json, "remedy", finding->fix);
    json_end_object(json);
}

/* The findings that have been selected for a response. */
struct brief {
    struct {
        const struct finding *finding;
        bool with_fix;
    } items[BRIEF_FINDINGS_MAX];
    size_t count;
    size_t space;                /* bytes that remain */
    bool has_fix[FINDING_KINDS]; /* once for each kind is enough */
};

/* Includes a comma. Returns SIZE_MAX if memory runs out. */
static size_t brief_size(const struct finding *finding, bool with_fix)
{
    BUFFER(item, 4 * WHAT_SIZE_MAX);
    struct json_writer json = json_writer_make(&item, JSON_STYLE_COMPACT);
    write_brief_finding(finding, with_fix, &json);
    return item.failed ? SIZE_MAX : item.size + 1;
}

static bool take_space(struct brief *brief, size_t size)
{
    if (size > brief->space)
        return false;
    brief->space -= size;
    return true;
}

static void select_finding(struct brief *brief, const struct finding *finding)
{
    if (brief->count < BRIEF_FINDINGS_MAX && take_space(brief, brief_size(finding, false)))
        brief->items[brief->count++].finding = finding;
}

/* Returns whether the finding is about the reporter and unknown to others. A failing service is not,
 * because every member sees it in the tags. */
static bool is_own(const struct finding *finding, struct span reporter)
{
    if (finding->kind == FINDING_SERVICE_FAILING)
        return false;
    return finding->members.name_count == 0 ||
           (finding->members.count == 1 && finding_names_member(finding, reporter));
}

/* Adds the fixes that fit, of either the reporter's own findings or the others. */
static void select_fixes(struct brief *brief, struct span reporter, bool own)
{
    for (size_t i = 0; i < brief->count; i++) {
        const struct finding *finding = brief->items[i].finding;
        if (is_own(finding, reporter) == own && !brief->has_fix[finding->kind] &&
            take_space(brief, brief_size(finding, true) - brief_size(finding, false)))
            brief->items[i].with_fix = brief->has_fix[finding->kind] = true;
    }
}

/* The order in which findings get space. The reporter's own come early, because no other member can
 * report them. But if all members have some, the first urgent problem must still get through. */
enum brief_rank { OWN_URGENT, FIRST_SHARED_URGENT, OWN_WARNING, SHARED_URGENT, SHARED_WARNING };

static void select_rank(struct brief *brief, const struct findings *findings, struct span reporter,
                        enum brief_rank wanted)
{
    size_t shared_urgent = 0;
    for (size_t i = 0; i < findings->count; i++) {
        const struct finding *finding = &findings->items[i];
        enum brief_rank rank = SHARED_WARNING;
        if (is_own(finding, reporter))
            rank = finding->urgent ? OWN_URGENT : OWN_WARNING;
        else if (finding->urgent)
            rank = shared_urgent++ == 0 ? FIRST_SHARED_URGENT : SHARED_URGENT;
        if (rank == wanted)
            select_finding(brief, finding);
    }
}

size_t findings_write_brief_json(const struct findings *findings, struct span reporter,
                                 size_t size_max, struct json_writer *json)
{
    size_t used = json->out->size + sizeof "[]";
    struct brief brief = {.space = used < size_max ? size_max - used : 0};
    select_rank(&brief, findings, reporter, OWN_URGENT);
    select_rank(&brief, findings, reporter, FIRST_SHARED_URGENT);
    select_rank(&brief, findings, reporter, OWN_WARNING);
    select_fixes(&brief, reporter, true);
    select_rank(&brief, findings, reporter, SHARED_URGENT);
    select_rank(&brief, findings, reporter, SHARED_WARNING);
    select_fixes(&brief, reporter, false); /* last, because the client's own agent knows them too */
    json_begin_array(json);
    for (size_t i = 0; i < brief.count; i++)
        write_brief_finding(brief.items[i].finding, brief.items[i].with_fix, json);
    json_end_array(json);
    return findings->count - brief.count;
}

struct span finding_public_text(const struct finding *finding)
{
    return span_make(finding->what, strlen(finding->what) - finding->private_size);
}

bool finding_names_member(const struct finding *finding, struct span member)
{
    for (size_t i = 0; i < finding->members.name_count; i++)
        if (span_equal(finding->members.names[i], member))
            return true;
    return false;
}

bool findings_any_urgent(const struct findings *findings)
{
    for (size_t i = 0; i < findings->count; i++)
        if (findings->items[i].urgent)
            return true;
    return false;
}
