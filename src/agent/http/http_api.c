#include "agent_state.h"
#include "sockets.h"
#include "coordinate.h"
#include "duration.h"
#include "findings.h"
#include "host_check.h"
#include "http_server.h"
#include "json_reader.h"
#include "metrics.h"
#include "msgpack.h"
#include "web_ui.h"
#include "metric_page.h"

#include <stdlib.h>

enum {
    PART_SIZE = 16 * 1024, /* a list's part ends when it has become this long */
    STATS_SIZE_MAX = 1024 * 1024,
    READY_SIZE_MAX = 64 * 1024, /* paths are long */
    REPORT_SIZE_MAX = 8 * 1024 * 1024,
};

#define JSON_TYPE "application/json"
#define TEXT_TYPE "text/plain; charset=utf-8"

/* One or more lines; the last newline is added. */
static void answer_text(struct http_exchange *exchange, unsigned status, const char *text)
{
    BUFFER(line, READY_SIZE_MAX);
    buffer_printf(&line, "%s\n", text);
    http_respond(exchange, status, TEXT_TYPE, buffer_span(&line));
}

/* --- /v1/events --- */

/* One message for each changed member, so that a slow client loses whole messages. */

enum { MESSAGE_SIZE_MAX = 256 * 1024 }; /* a datagram's name and payload, each byte escaped */

static void on_dropped(void *context, const char *client)
{
    struct agent *agent = context;
    agent_log_printf(agent->log, LOG_LEVEL_WARN,
                     "agent: Closing HTTP client %s: it is too slow for /v1/events", client);
}

static bool start_events(struct agent *agent, struct buffer *error)
{
    struct http_streams_config config = {
        .loop = agent->loop, .heartbeat = ":\n\n", .context = agent, .dropped = on_dropped};
    agent->event_streams = http_streams_new(&config);
    return agent->event_streams || buffer_refuse(error, "out of memory");
}

static void answer_events(struct agent *agent, struct http_exchange *exchange)
{
    if (!http_streams_subscribe(agent->event_streams, exchange, "text/event-stream",
                                span_text(":\n\n")))
        answer_text(exchange, 503, "too many clients read the events of this agent");
}

static void begin(struct buffer *out, const char *event)
{
    buffer_init(out, MESSAGE_SIZE_MAX);
    buffer_append_text(out, "data: {\"time\":");
    time_json_append(out, time(NULL));
    buffer_printf(out, ",\"event\":\"%s\",", event);
}

static void end(struct agent *agent, struct buffer *out)
{
    buffer_append_text(out, "}\n\n");
    if (!out->failed)
        http_streams_write(agent->event_streams, buffer_span(out));
    buffer_fini(out);
}

static void append_named(const struct agent *agent, struct buffer *out, uint64_t ltime,
                         struct span name, struct span payload)
{
    buffer_append_text(out, "\"name\":");
    json_append_string(out, name);
    buffer_printf(out, ",\"ltime\":%llu", (unsigned long long)ltime);
    if (agent->config.http_event_payloads)
        json_append_payload(out, payload);
}

void agent_events_send(struct agent *agent, const struct effect *event)
{
    struct buffer message;
    if (!agent->event_streams || http_streams_count(agent->event_streams) == 0)
        return;
    for (size_t i = 0; event->kind == EFFECT_MEMBER_EVENT && i < event->members.count; i++) {
        begin(&message, member_event_name(event->members.type));
        member_json_append(&message, &event->members.members[i]);
        end(agent, &message);
    }
    if (event->kind == EFFECT_USER_EVENT) {
        begin(&message, "user");
        append_named(agent, &message, event->user.ltime, event->user.name, event->user.payload);
        buffer_printf(&message, ",\"coalesce\":%s", event->user.coalesce ? "true" : "false");
        end(agent, &message);
    } else if (event->kind == EFFECT_QUERY) {
        begin(&message, "query");
        append_named(agent, &message, event->query.ltime, event->query.name, event->query.payload);
        end(agent, &message);
    }
}

/* --- health --- */

/* Whether the search for other members has ended and found none. A failed search does not count: in
 * an outage of the name service, a rollout would replace a cluster by single members. */
static bool is_the_first(const struct agent *agent)
{
    if (agent->config.retry_join.count > 0)
        return serf_found_only_self(node_serf(agent->node));
    return !agent->mdns || mdns_found_nobody_else(agent->mdns);
}

/* NULL if the member is ready, as it is once it has met others, even if it then loses them. */
static const char *unready_reason(struct agent *agent)
{
    if (agent->phase == AGENT_LEAVING || agent->phase == AGENT_STOPPING ||
        serf_state(node_serf(agent->node)) != SERF_ALIVE)
        return "leaving";
    if (node_has_others(agent->node)) /* known before the events, which are coalesced */
        agent->met_cluster = true;
    else if (!agent->met_cluster && agent->phase == AGENT_RUNNING)
        agent->met_cluster = is_the_first(agent);
    return agent->met_cluster ? NULL : "not joined yet";
}

void agent_http_met(struct agent *agent, const struct member_view *members, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!span_equal_text(members[i].name, agent->config.node_name))
            agent->met_cluster = true;
}

static void answer_live(struct agent *agent, struct http_exchange *exchange)
{
    (void)agent;
    answer_text(exchange, 200, "live");
}

/* A line for each file that lacks changes: the member works, but its next start would not. */
static void describe_unsaved(struct agent *agent, struct buffer *out)
{
    const struct {
        const char *name, *problem;
    } files[] = {
        {"keyring file", state_file_problem(agent->keyring_keeper)},
        {"tags file", state_file_problem(agent->tags_keeper)},
        {"snapshot", node_snapshot_problem(agent->node)},
    };
    for (size_t i = 0; i < sizeof files / sizeof *files; i++)
        if (files[i].problem)
            buffer_printf(out, "\nthe %s lacks changes: %s", files[i].name, files[i].problem);
}

static void answer_ready(struct agent *agent, struct http_exchange *exchange)
{
    const char *reason = unready_reason(agent);
    BUFFER(text, READY_SIZE_MAX);
    buffer_append_text(&text, reason ? reason : "ready");
    describe_unsaved(agent, &text);
    answer_text(exchange, reason ? 503 : 200, buffer_text(&text));
}

/* --- metrics and stats --- */

static void answer_metrics(struct agent *agent, struct http_exchange *exchange)
{
    struct metric_sources sources;
    struct findings findings;
    agent_metric_sources(agent, &sources);
    BUFFER(page, METRIC_PAGE_SIZE_MAX);
    findings_init(&findings, agent);
    sources.finding_kinds = finding_names;
    sources.finding_counts = findings.counts;
    sources.finding_count = FINDING_KINDS;
    metric_page_write(&sources, &page);
    findings_fini(&findings);
    if (page.failed)
        answer_text(exchange, 500, "out of memory");
    else
        http_respond(exchange, 200, METRIC_PAGE_TYPE, buffer_span(&page));
}

/* Writes a section. That of event handlers is left out, because scripts may contain secrets. */
static void write_section(struct msgpack_reader *reader, struct span name, struct buffer *out)
{
    struct span text;
    uint32_t pairs = 0;
    size_t before = out->size;
    buffer_append_text(out, out->size > 1 ? "," : "");
    json_append_string(out, name);
    buffer_append_text(out, ":{");
    msgpack_read_map(reader, &pairs);
    for (uint32_t i = 0; i < 2 * pairs && msgpack_read_bytes(reader, &text) == MSGPACK_OK; i++) {
        buffer_append_text(out, i % 2 > 0 ? ":" : i > 0 ? "," : "");
        json_append_string(out, text);
    }
    buffer_append_u8(out, '}');
    if (span_equal_text(name, "event_handlers") && !out->failed)
        buffer_truncate(out, before);
}

/* A map of maps of strings, as agent_stats makes it. */
static void write_stats(struct msgpack_reader *reader, struct buffer *out)
{
    uint32_t sections = 0;
    struct span name;
    buffer_append_u8(out, '{');
    msgpack_read_map(reader, &sections);
    for (; sections > 0 && msgpack_read_bytes(reader, &name) == MSGPACK_OK; sections--)
        write_section(reader, name, out);
    buffer_append_text(out, "}\n");
}

static void answer_stats(struct agent *agent, struct http_exchange *exchange)
{
    BUFFER(stats, STATS_SIZE_MAX);
    BUFFER(json, 4 * STATS_SIZE_MAX);
    agent_stats(agent, &stats);
    struct msgpack_reader reader = msgpack_reader_of(buffer_span(&stats));
    write_stats(&reader, &json);
    if (stats.failed || json.failed)
        answer_text(exchange, 500, "out of memory");
    else
        http_respond(exchange, 200, JSON_TYPE, buffer_span(&json));
}

/* --- lists --- */

struct list {
    const struct agent *agent;
    const char *name;
    /* Appends one member's object; false: it has none. */
    bool (*write)(const struct agent *agent, const struct member_view *member, struct buffer *out);
    uint32_t position;
    bool begun, some;
};

static bool write_list(void *state, struct buffer *out)
{
    struct list *list = state;
    struct member_view member;
    if (!list->begun)
        buffer_printf(out, "{\"%s\":[", list->name);
    list->begun = true;
    while (serf_next_member(node_serf(list->agent->node), &list->position, &member)) {
        size_t before = out->size;
        if (list->some)
            buffer_append_u8(out, ',');
        if (list->write(list->agent, &member, out))
            list->some = true;
        else
            buffer_truncate(out, before);
        if (out->size >= PART_SIZE)
            return true;
    }
    buffer_append_text(out, "]}\n");
    return false;
}

static void answer_list(struct agent *agent, struct http_exchange *exchange, const char *name,
                        bool (*write)(const struct agent *agent, const struct member_view *member,
                                      struct buffer *out))
{
    struct list *list = calloc(1, sizeof *list);
    if (!list) {
        answer_text(exchange, 500, "out of memory");
        return;
    }
    *list = (struct list){.agent = agent, .name = name, .write = write};
    http_respond_chunked(exchange, JSON_TYPE, write_list, list);
}

/* What this agent saw of the member comes last. */
static bool write_member(const struct agent *agent, const struct member_view *member,
                         struct buffer *out)
{
    const struct member_history_entry *past =
        member_history_find(&agent->metrics.members, member->name);
    buffer_append_u8(out, '{');
    member_json_append(out, member);
    buffer_printf(out, ",\"protocol\":{\"max\":%u,\"min\":%u,\"version\":%u},\"since\":",
                  member->versions[4], member->versions[3], member->versions[5]);
    if (past)
        time_json_append(out, past->since);
    else
        buffer_append_text(out, "null");
    buffer_printf(out, ",\"failures\":%u}", past ? past->failures : 0);
    return true;
}

static bool write_coordinate(const struct agent *agent, const struct member_view *member,
                             struct buffer *out)
{
    struct coordinate coordinate;
    if (!serf_coordinate(node_serf(agent->node), member->name, &coordinate))
        return false;
    buffer_append_text(out, "{\"name\":");
    json_append_string(out, member->name);
    buffer_append_text(out, ",\"vector\":[");
    for (int i = 0; i < COORDINATE_DIMENSIONS; i++)
        buffer_printf(out, "%s%.17g", i > 0 ? "," : "", coordinate.vector[i]);
    buffer_printf(out, "],\"error\":%.17g,\"adjustment\":%.17g,\"height\":%.17g}", coordinate.error,
                  coordinate.adjustment, coordinate.height);
    return true;
}

static void answer_members(struct agent *agent, struct http_exchange *exchange)
{
    agent_metrics_time(&agent->metrics);
    answer_list(agent, exchange, "members", write_member);
}

static void answer_coordinates(struct agent *agent, struct http_exchange *exchange)
{
    answer_list(agent, exchange, "coordinates", write_coordinate);
}

/* The seconds of "since=1h", by default a day; 0: it is no duration. */
static uint64_t seconds_wanted(const struct http_request *request)
{
    int64_t since = 0;
    if (!span_starts_with(request->query, "since="))
        return 86400;
    char *text = span_copy_text(span_from(request->query, strlen("since=")));
    bool good = text && duration_parse(text, &since) && since >= 1000000000;
    free(text);
    return good ? (uint64_t)since / 1000000000 : 0;
}

/* False: this is no path of a report. */
static bool answer_report(struct agent *agent, struct http_exchange *exchange,
                          const struct http_request *request)
{
    uint64_t seconds = seconds_wanted(request);
    BUFFER(json, REPORT_SIZE_MAX);
    bool found = span_starts_with(request->path, "/v1/") &&
                 agent_report(agent, span_from(request->path, strlen("/v1/")), seconds, &json);
    if (found && seconds == 0)
        answer_text(exchange, 400, "since is a duration of at least a second, such as 1h");
    else if (found && json.failed)
        answer_text(exchange, 500, "out of memory");
    else if (found)
        http_respond(exchange, 200, JSON_TYPE, buffer_span(&json));
    return found;
}

static void answer_page(struct agent *agent, struct http_exchange *exchange)
{
    (void)agent;
    http_respond(exchange, 200, "text/html; charset=utf-8", span_make(web_ui_bytes, web_ui_size));
}

/* --- routes --- */

static const struct route {
    const char *path;
    void (*answer)(struct agent *agent, struct http_exchange *exchange);
} routes[] = {
    {"/health/live", answer_live}, {"/health/ready", answer_ready},
    {"/metrics", answer_metrics},  {"/v1/members", answer_members},
    {"/v1/stats", answer_stats},   {"/v1/coordinates", answer_coordinates},
    {"/v1/events", answer_events}, {"/", answer_page},
};

static void requested(void *context, struct http_exchange *exchange,
                      const struct http_request *request)
{
    struct agent *agent = context;
    bool any_host =
        span_starts_with(request->path, "/health/") || span_equal_text(request->path, "/metrics");
    if (!any_host && http_exchange_is_loopback(exchange) &&
        !host_is_allowed(request->host, &agent->local_names, &agent->config.http_allowed_hosts)) {
        answer_text(
            exchange, 421,
            "this host name is not allowed on a loopback address, to prevent DNS rebinding; "
            "add it to the agent's setting http_allowed_hosts, or send \"Host: localhost\"");
        return;
    }
    for (size_t i = 0; i < sizeof routes / sizeof *routes; i++)
        if (span_equal_text(request->path, routes[i].path)) {
            routes[i].answer(context, exchange);
            return;
        }
    if (!answer_report(context, exchange, request))
        answer_text(exchange, 404,
                    "not here; there are /, /health/live, /health/ready, /metrics, /v1/members, "
                    "/v1/stats, /v1/coordinates, /v1/events, /v1/findings and /v1/history");
}

/* --- listening --- */

bool agent_http_start(struct agent *agent, struct buffer *error)
{
    struct http_server_config config = {
        .loop = agent->loop, .headers = web_ui_headers, .context = agent, .requested = requested};
    const char *text = agent->config.http_addr;
    if (!text)
        return true;
    bool good = address_find(text, HTTP_DEFAULT_PORT, &config.address, error);
    if (good && agent->config.check_only)
        good = bound_socket_check(&config.address, error);
    else if (good)
        good = local_names_read(&agent->local_names) &&
               text_list_append(&agent->local_names, span_text(agent->config.node_name)) &&
               start_events(agent, error) && (agent->http = http_server_new(&config, error));
    return good || agent_config_blame(error, &agent->config, "http_addr");
}
