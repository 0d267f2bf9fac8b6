/* Only this agent can see these problems, so `serf status -all` collects them from each member. */
#include "local_findings.h"

#include "plural.h"

#include <inttypes.h>

enum { LONG_QUEUE = 1024 }; /* queued broadcasts */

#define STALL_REPORTED_NS (2 * NANOSECONDS_PER_MINUTE)
/* The average timer delay that indicates CPU starvation. A single stall does not reach it. */
#define SLOW_NS (100 * NANOSECONDS_PER_MS)

static void find_interrupted_runs(const struct interrupted_runs *interrupted,
                                  struct findings *findings)
{
    const struct event_loss *runs = &interrupted->runs;
    if (!is_recent(runs->last, EVENT_LOSS_REPORTED_NS))
        return;
    struct finding *finding = findings_add(
        findings, FINDING_HANDLER_INTERRUPTED, true, unix_time_of(runs->first), NO_MEMBERS,
        "%" PRIu64 " %s interrupted and will not be repeated (event %s)", runs->count,
        plural(runs->count, "handler run was", "handler runs were"), interrupted->event);
    finding_set_subject(finding, span_text(interrupted->event));
}

void find_lost_events(const struct diagnose_input *input, struct findings *findings)
{
    const struct event_loss *missed = &input->missed, *dropped = &input->dropped;
    find_interrupted_runs(&input->interrupted, findings);
    if (is_recent(missed->last, EVENT_LOSS_REPORTED_NS))
        findings_add(findings, FINDING_EVENTS_MISSED, true, unix_time_of(missed->first), NO_MEMBERS,
                     "This agent missed at least %" PRIu64 " user %s", missed->count,
                     plural(missed->count, "event", "events"));
    if (is_recent(dropped->last, EVENT_LOSS_REPORTED_NS))
        findings_add(findings, FINDING_EVENTS_DROPPED, true, unix_time_of(dropped->first),
                     NO_MEMBERS, "Event handlers fell behind and missed %" PRIu64 " user %s",
                     dropped->count, plural(dropped->count, "event", "events"));
}

static void find_unsaved_files(const struct unsaved_files *unsaved, struct findings *findings)
{
    for (enum state_file_kind kind = 0; kind < STATE_FILE_KINDS; kind++) {
        const struct state_file_kind_info *file = state_file_kind_info(kind);
        const char *reason = unsaved->reasons[kind];
        if (!reason)
            continue;
        struct finding *finding =
            findings_add(findings, FINDING_FILE_UNSAVED, true, 0, NO_MEMBERS,
                         "The %s could not be saved: %s", file->title, reason);
        finding_set_subject(finding, span_text(file->name));
        finding_set_reason(finding, span_text(reason));
    }
}

static void find_stale_keyring_source(const char *reason, struct findings *findings)
{
    if (!reason)
        return;
    struct finding *finding =
        findings_add(findings, FINDING_STALE_KEYRING_SOURCE, true, 0, NO_MEMBERS,
                     "A member that starts from keyring_source could not join: %s", reason);
    finding_set_reason(finding, span_text(reason));
}

static void find_missing_socket(const char *reason, struct findings *findings)
{
    if (!reason)
        return;
    struct finding *finding = findings_add(findings, FINDING_SOCKET_MISSING, true, 0, NO_MEMBERS,
                                           "The RPC socket could not be created: %s", reason);
    finding_set_reason(finding, span_text(reason));
}

void find_local_problems(const struct diagnose_input *input, struct findings *findings)
{
    const struct local_health *local = &input->local;
    const struct node_metrics *node = input->node_metrics;
    struct serf_stats stats;
    serf_stats(input->serf, &stats);
    uint32_t waiting = stats.intent_queue + stats.event_queue + stats.query_queue;
    size_t blocked = local->blocked_handler_runs;
    find_unsaved_files(&local->unsaved, findings);
    find_stale_keyring_source(local->keyring_source_problem, findings);
    find_missing_socket(local->socket_problem, findings);
    if (blocked > 0)
        findings_add(findings, FINDING_HANDLER_HANGS, true, 0, NO_MEMBERS,
                     "An event handler hangs, and holds up %zu %s", blocked,
                     plural(blocked, "run", "runs"));
    /* This uses the timer delay rather than Lifeguard's health score, which also rises when other
     * members are unreachable. */
    if (node->delay >= SLOW_NS)
        findings_add(findings, FINDING_SLOW, false, 0, NO_MEMBERS,
                     "This agent is not getting enough CPU time");
    if (is_recent(node->last_stall, STALL_REPORTED_NS))
        findings_add(findings, FINDING_PAUSED, false, unix_time_of(node->last_stall), NO_MEMBERS,
                     "This agent stalled for %.1f s",
                     (double)node->stalls.recent[(node->stalls.count - 1) % MEASUREMENTS_KEPT] /
                         (double)NANOSECONDS_PER_S);
    if (waiting > LONG_QUEUE)
        findings_add(findings, FINDING_QUEUE_LONG, false, 0, NO_MEMBERS,
                     "%u messages wait to be sent", waiting);
    if (local->accepts_plaintext)
        findings_add(findings, FINDING_PLAINTEXT_ACCEPTED, false, 0, NO_MEMBERS,
                     "This agent accepts gossip that is not encrypted");
}
