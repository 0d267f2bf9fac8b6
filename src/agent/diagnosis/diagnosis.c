/* The agent's history and findings as JSON, for HTTP (/v1/history, /v1/findings) and RPC. */
#include "agent_state.h"

#include "findings.h"
#include "json_reader.h"
#include "serf_message.h"

#include <inttypes.h>

static void append_tags(struct buffer *out, struct span meta)
{
    struct tag_reader reader;
    struct span key, value;
    const char *separator = "";
    buffer_append_text(out, ",\"tags\":{");
    if (tag_reader_open(&reader, meta))
        for (; tag_reader_next(&reader, &key, &value); separator = ",") {
            buffer_append_text(out, separator);
            json_append_string(out, key);
            buffer_append_u8(out, ':');
            json_append_string(out, value);
        }
    buffer_append_u8(out, '}');
}

void member_json_append(struct buffer *out, const struct member_view *member)
{
    buffer_append_text(out, "\"name\":");
    json_append_string(out, member->name);
    buffer_append_text(out, ",\"addr\":");
    json_append_string(out, span_text(ENDPOINT_TEXT(&member->endpoint)));
    buffer_printf(out, ",\"port\":%u", member->endpoint.port);
    append_tags(out, member->meta);
    buffer_printf(out, ",\"status\":\"%s\"", member_status_name(member->status));
}

void time_json_append(struct buffer *out, time_t time)
{
    char text[32];
    struct tm parts;
    if (gmtime_r(&time, &parts))
        buffer_append(out, text, strftime(text, sizeof text, "\"%Y-%m-%dT%H:%M:%SZ\"", &parts));
    else
        buffer_append_text(out, "null");
}

/* --- the history --- */

/* Seconds on the monotonic clock; the members' history knows its distance from the time of day. */
static uint32_t running_time(struct agent *agent)
{
    return (uint32_t)(agent_metrics_time(&agent->metrics) - agent->metrics.members.offset);
}

static void remember(struct agent *agent, enum history_kind kind, struct span name)
{
    uint32_t now = running_time(agent);
    if (!agent->history) {
        agent->history = history_new();
        agent->remembers_since = now;
    }
    if (agent->history)
        history_add(agent->history, kind, name, now);
    agent->remembered++;
}

void agent_remember(struct agent *agent, const struct effect *event)
{
    if (event->kind == EFFECT_USER_EVENT)
        remember(agent, HISTORY_USER_EVENT, event->user.name);
    else if (event->kind == EFFECT_QUERY)
        remember(agent, HISTORY_QUERY, event->query.name);
    else
        for (size_t i = 0; i < event->members.count; i++)
            remember(agent, (enum history_kind)event->members.type, event->members.members[i].name);
}

/* --- reports --- */

static void begin_report(struct agent *agent, struct buffer *out, const char *list)
{
    buffer_append_text(out, "{\"since\":");
    time_json_append(out, agent->remembers_since + agent->metrics.members.offset);
    buffer_printf(out, ",\"%s\":[", list);
}

static void write_history(struct agent *agent, uint64_t seconds, struct buffer *out)
{
    struct history_walk walk;
    struct history_entry entry;
    uint32_t now = running_time(agent);
    const char *separator = "";
    begin_report(agent, out, "history");
    if (agent->history) {
        history_walk_begin(&walk, agent->history, seconds < now ? now - (uint32_t)seconds : 0);
        for (; history_walk_next(&walk, &entry); separator = ",") {
            buffer_printf(out, "%s{\"time\":", separator);
            time_json_append(out, entry.time + agent->metrics.members.offset);
            buffer_printf(out, ",\"event\":\"%s\",\"name\":",
                          entry.kind == HISTORY_USER_EVENT ? "user"
                          : entry.kind == HISTORY_QUERY
                              ? "query"
                              : member_event_name((enum member_event_type)entry.kind));
            json_append_string(out, entry.name);
            buffer_append_u8(out, '}');
        }
    }
    buffer_append_text(out, "]}\n");
}

/* With the agent's name, and a number that changes whenever the members or the history do. */
static void write_findings(struct agent *agent, struct buffer *out)
{
    struct findings findings;
    struct serf_stats stats;
    serf_stats(node_serf(agent->node), &stats);
    findings_init(&findings, agent);
    begin_report(agent, out, "findings");
    buffer_append_span(out, buffer_span(&findings.json));
    buffer_append_text(out, "],\"name\":");
    json_append_string(out, span_text(agent->config.node_name));
    buffer_printf(out, ",\"revision\":%" PRIu64 "}\n", stats.revision + agent->remembered);
    out->failed |= findings.json.failed;
    findings_fini(&findings);
}

bool agent_report(void *context, struct span name, uint64_t seconds, struct buffer *out)
{
    bool history = span_equal_text(name, "history");
    if (history)
        write_history(context, seconds, out);
    else if (span_equal_text(name, "findings"))
        write_findings(context, out);
    else
        return false;
    return true;
}

/* A small JSON text: responses are limited, and a thousand members may answer. */
void agent_answer_status(struct agent *agent, uint32_t query)
{
    struct findings findings;
    struct serf_stats stats;
    char fingerprint[KEY_FINGERPRINT_SIZE] = "";
    const char *separator = "";
    BUFFER(json, 1024);
    serf_stats(node_serf(agent->node), &stats);
    if (keyring_count(agent->keyring) > 0)
        key_fingerprint(keyring_key(agent->keyring, 0), fingerprint);
    buffer_printf(&json,
                  "{\"version\":\"" CSERF_VERSION "\",\"time\":%" PRIu64 ",\"alive\":%u,"
                  "\"failed\":%u,\"key\":\"%s\",\"findings\":[",
                  (uint64_t)time(NULL), stats.members - stats.failed - stats.left, stats.failed,
                  fingerprint);
    findings_init(&findings, agent);
    for (int kind = 0; kind < FINDING_KINDS; kind++)
        if (findings.counts[kind] > 0) {
            buffer_printf(&json, "%s\"%s\"", separator, finding_names[kind]);
            separator = ",";
        }
    findings_fini(&findings);
    buffer_append_text(&json, "]}");
    serf_respond(node_core(agent->node), loop_now(), query, buffer_span(&json), IGNORED_ERROR);
}
