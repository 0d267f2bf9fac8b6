/* The core remembers the latest senders of rejected gossip. This module decides which of them still
 * indicate a problem. */
#include "rejection_findings.h"

#include "name_list.h"
#include "swim_metrics.h"

/* The number of unreadable packets from a foreign address that are not reported. */
enum { STRAY_PACKETS_MAX = 2 };

/* The longest time for which a rejected message is reported. */
#define RECENT_NS (2 * NANOSECONDS_PER_MINUTE)
/* The shortest time for which a rejected message is reported. Live members gossip far more often. */
#define GOSSIP_NS (20 * NANOSECONDS_PER_S)
/* The same for a failed member, which is heard from only when one side tries to reconnect. */
#define RECONNECTS_NS (70 * NANOSECONDS_PER_S)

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

/* Returns whether a sender that is known only by its IP address, from an incoming stream, is also
 * reported with a port. */
static bool is_reported_with_port(const struct rejection *sources, const struct endpoint *sender)
{
    const struct member_view foreign = {.status = STATUS_NONE};
    for (int i = 0; i < REJECTIONS_MAX; i++)
        if (sources[i].from.port != 0 && endpoint_address_equal(&sources[i].from, sender) &&
            is_recent(sources[i].last, RECENT_NS) && is_rejection_current(&sources[i], &foreign))
            return true;
    return false;
}

static void collect_rejected(const struct diagnose_input *input, enum rejection_reason reason,
                             struct rejected *rejected)
{
    const struct rejection *sources = serf_swim_metrics(input->serf)->rejections[reason];
    *rejected = (struct rejected){.first = UINT64_MAX};
    for (int i = 0; i < REJECTIONS_MAX; i++) {
        if (!is_recent(sources[i].last, RECENT_NS))
            continue;
        struct member_view member = member_at_address(input->serf, &sources[i].from);
        if (!is_rejection_current(&sources[i], &member))
            continue;
        bool is_member = member.status != STATUS_NONE && member.status != STATUS_LEFT;
        const struct endpoint *at = &sources[i].from;
        if (!is_member && at->port == 0 && is_reported_with_port(sources, at))
            continue;
        struct span from = is_member ? member.name
                           : at->port == 0
                               ? span_text(endpoint_address_text(at, rejected->texts[i]))
                               : span_text(endpoint_text(at, rejected->texts[i]));
        rejected->members += add_name(&rejected->senders, from) && is_member;
        rejected->first = sources[i].first < rejected->first ? sources[i].first : rejected->first;
    }
}

static void find_rejected_gossip(const struct diagnose_input *input, enum rejection_reason reason,
                                 enum finding_kind kind, const char *problem,
                                 struct findings *findings)
{
    struct rejected rejected;
    char senders[64];
    collect_rejected(input, reason, &rejected);
    if (rejected.senders.total > 0)
        findings_add(findings, kind, rejected.members > 0, unix_time_of(rejected.first),
                     members_of(&rejected.senders), "Gossip with %s %s",
                     describe_names(&rejected.senders, senders), problem);
}

bool keys_explain_failures(const struct diagnose_input *input)
{
    struct rejected keys;
    struct serf_stats stats;
    serf_stats(input->serf, &stats);
    collect_rejected(input, REJECTED_KEY, &keys);
    return 2 * keys.members >= (stats.failed < REJECTIONS_MAX ? stats.failed : REJECTIONS_MAX);
}

void find_key_mismatches(const struct diagnose_input *input, struct findings *findings)
{
    find_rejected_gossip(input, REJECTED_KEY, FINDING_KEY_DIFFERS, "can't be decrypted", findings);
}

void find_label_mismatches(const struct diagnose_input *input, struct findings *findings)
{
    find_rejected_gossip(input, REJECTED_LABEL, FINDING_LABEL_DIFFERS,
                         "has no label or that of another cluster", findings);
}

/* A member that restarts at a new address also causes rejections, until the old address is found to
 * be silent. Those are never confirmed. The core removes an entry when the duplicate is gone. */
void find_duplicate_names(const struct diagnose_input *input, struct findings *findings)
{
    const struct rejection *sources = serf_swim_metrics(input->serf)->rejections[REJECTED_NAME];
    char address[ENDPOINT_TEXT_SIZE];
    for (int i = 0; i < REJECTIONS_MAX; i++) {
        if (!sources[i].confirmed || !is_recent(sources[i].last, RECENT_NS))
            continue;
        struct member_view holder = member_at_address(input->serf, &sources[i].member);
        if (holder.status == STATUS_ALIVE)
            findings_add(findings, FINDING_NAME_TAKEN, true, unix_time_of(sources[i].first),
                         (struct finding_members){&holder.name, 1, 1},
                         "Two agents are called %.*s: at %s and at %s", SPAN_PRINT(holder.name),
                         endpoint_text(&sources[i].member, address),
                         ENDPOINT_TEXT(&sources[i].from));
    }
}
