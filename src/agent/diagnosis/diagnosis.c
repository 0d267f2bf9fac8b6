/* Records the history, and writes the reports as JSON. */
#include "diagnosis.h"

#include "history.h"
#include "json_writer.h"
#include "service_findings.h"

#include <time.h>

/* Query responses are limited in size, and a thousand members may send one. */
enum { STATUS_SIZE_MAX = 1024, STATUS_ENVELOPE_SIZE = 128 };

/* --- resampling clocks ---
 *
 * Clock samples come with push/pulls, which reach a given member only rarely. A clock that seems
 * wrong is therefore sampled again, to confirm the skew and to notice when it has been corrected.
 * Healthy clusters have no such traffic. */

#define CLOCK_CHECK_INTERVAL_NS (10 * NANOSECONDS_PER_S)
/* Every member may be asking the same one, so the interval grows by this much for each member. */
#define CLOCK_CHECK_PER_MEMBER_NS (500 * NANOSECONDS_PER_MS)

static void schedule_clock_check(struct diagnosis *diagnosis)
{
    struct serf_stats stats;
    serf_stats(node_serf(diagnosis->config.node), &stats);
    uint64_t alive = stats.members - stats.failed - stats.left;
    diagnosis->checks_clocks = alive > 1;
    if (diagnosis->checks_clocks)
        loop_timer_set(&diagnosis->clock_check,
                       loop_now() + CLOCK_CHECK_INTERVAL_NS + alive * CLOCK_CHECK_PER_MEMBER_NS);
}

static void on_clock_check(void *context)
{
    struct diagnosis *diagnosis = context;
    struct node *node = diagnosis->config.node;
    struct endpoint member;
    if (diagnose_doubtful_clock(node_serf(node), &member))
        serf_sample_clock(node_core(node), loop_now(), &member);
    schedule_clock_check(diagnosis);
}

bool diagnosis_init(struct diagnosis *diagnosis, const struct diagnosis_config *config)
{
    *diagnosis = (struct diagnosis){.config = *config};
    return loop_timer_init(&diagnosis->clock_check, config->loop, on_clock_check, diagnosis);
}

void diagnosis_fini(struct diagnosis *diagnosis)
{
    loop_timer_fini(&diagnosis->clock_check);
    history_free(diagnosis->history);
}

/* --- the history ---
 *
 * Entries have monotonic times and are converted when they are reported, so they stay correct if
 * the wall clock is set after the agent has started. */

static uint32_t monotonic_seconds(struct diagnosis *diagnosis)
{
    struct agent_metrics *metrics = diagnosis->config.metrics;
    uint32_t now = agent_metrics_time(metrics); /* also updates the offset */
    return (uint32_t)(now - metrics->members.offset);
}

static int64_t unix_time(const struct diagnosis *diagnosis, uint32_t monotonic)
{
    return monotonic + diagnosis->config.metrics->members.offset;
}

static void record(struct diagnosis *diagnosis, enum history_kind kind, struct span name)
{
    uint32_t now = monotonic_seconds(diagnosis);
    if (!diagnosis->history) {
        diagnosis->history = history_new();
        diagnosis->history_start = now;
    }
    if (diagnosis->history)
        history_add(diagnosis->history, kind, name, now);
    diagnosis->recorded++;
}

void diagnosis_record_event(struct diagnosis *diagnosis, const struct effect *event)
{
    if (!diagnosis->checks_clocks && diagnosis->config.node)
        schedule_clock_check(diagnosis);
    if (event->kind == EFFECT_USER_EVENT)
        record(diagnosis, HISTORY_USER_EVENT, event->user.name);
    else if (event->kind == EFFECT_QUERY)
        record(diagnosis, HISTORY_QUERY, event->query.name);
    else
        for (size_t i = 0; i < event->members.count; i++)
            record(diagnosis, (enum history_kind)event->members.type,
                   event->members.members[i].name);
}

static const char *history_kind_name(enum history_kind kind)
{
    if (kind == HISTORY_USER_EVENT)
        return "user";
    return kind == HISTORY_QUERY ? "query" : member_event_name((enum member_event_type)kind);
}

static void write_history(struct diagnosis *diagnosis, uint64_t seconds, struct json_writer *json)
{
    struct history_walk walk;
    struct history_entry entry;
    uint32_t now = monotonic_seconds(diagnosis);
    json_field_time(json, "since", unix_time(diagnosis, diagnosis->history_start));
    json_key(json, "history");
    json_begin_array(json);
    if (diagnosis->history) {
        history_walk_begin(&walk, diagnosis->history, seconds < now ? now - (uint32_t)seconds : 0);
        while (history_walk_next(&walk, &entry)) {
            json_begin_object(json);
            json_field_time(json, "time", unix_time(diagnosis, entry.time));
            json_field_text(json, "event", history_kind_name(entry.kind));
            json_field_string(json, "name", entry.name);
            json_end_object(json);
        }
    }
    json_end_array(json);
}

/* --- findings --- */

void diagnosis_find(struct diagnosis *diagnosis, struct findings *findings)
{
    const struct diagnosis_config *config = &diagnosis->config;
    struct diagnose_input input = {
        .serf = node_serf(config->node),
        .node_metrics = node_metrics(config->node),
        .member_history = &config->metrics->members,
        .node_name = span_text(config->node_name),
        .now = agent_metrics_time(config->metrics),
        .probe_interval = node_probe_interval(config->node),
        .missed = diagnosis->missed,
        .dropped = diagnosis->dropped,
    };
    config->local_health(config->context, &input.local);
    *findings = (struct findings){0};
    diagnose(&input, findings);
}

/* "revision" changes whenever the members or the history do, so the web UI polls only this report
 * and fetches the others when it has to. */
static void write_findings(struct diagnosis *diagnosis, struct json_writer *json)
{
    struct findings findings;
    struct serf_stats stats;
    serf_stats(node_serf(diagnosis->config.node), &stats);
    diagnosis_find(diagnosis, &findings);
    json_field_time(json, "since", unix_time(diagnosis, diagnosis->history_start));
    json_key(json, "findings");
    findings_write_json(&findings, json);
    json_field_text(json, "name", diagnosis->config.node_name);
    json_field_uint(json, "revision", stats.revision + diagnosis->recorded);
    findings_fini(&findings);
}

bool diagnosis_write_report(struct diagnosis *diagnosis, struct span name, uint64_t seconds,
                            struct buffer *out)
{
    struct json_writer json = json_writer_make(out, JSON_STYLE_COMPACT);
    bool history = span_equal_text(name, "history");
    if (!history && !span_equal_text(name, "findings"))
        return false;
    json_begin_object(&json);
    if (history)
        write_history(diagnosis, seconds, &json);
    else
        write_findings(diagnosis, &json);
    json_end_object(&json);
    buffer_append_u8(out, '\n');
    return true;
}

static void write_finding_kinds(const struct findings *findings, struct json_writer *json)
{
    json_begin_array(json);
    for (int kind = 0; kind < FINDING_KINDS; kind++)
        if (findings->counts[kind] > 0)
            json_write_text(json, finding_names[kind]);
    json_end_array(json);
}

/* The envelope of a response, which includes the member's name, counts toward its limit. */
static size_t status_capacity(const struct diagnosis *diagnosis)
{
    size_t envelope = STATUS_ENVELOPE_SIZE + strlen(diagnosis->config.node_name);
    return envelope < STATUS_SIZE_MAX ? STATUS_SIZE_MAX - envelope : 0;
}

static void write_service_problems(const struct diagnosis *diagnosis, struct json_writer *json)
{
    const struct diagnosis_config *config = &diagnosis->config;
    struct local_health local;
    config->local_health(config->context, &local);
    if (local.services.check_count + local.services.maintenance_count == 0)
        return;
    json_key(json, "services");
    write_local_service_problems(&local.services, status_capacity(diagnosis), json);
}

/* The kinds are always complete. The details get the space that remains. */
static void write_problems(struct diagnosis *diagnosis, struct json_writer *json)
{
    struct findings findings;
    diagnosis_find(diagnosis, &findings);
    json_key(json, "findings");
    write_finding_kinds(&findings, json);
    json_field_bool(json, "urgent", findings_any_urgent(&findings));
    write_service_problems(diagnosis, json);
    if (findings.count > 0 &&
        json->out->size + sizeof ",\"details\":[]" < status_capacity(diagnosis)) {
        json_key(json, "details");
        findings_write_brief_json(&findings, status_capacity(diagnosis), json);
    }
    findings_fini(&findings);
}

void diagnosis_answer_status(struct diagnosis *diagnosis, uint32_t query)
{
    const struct diagnosis_config *config = &diagnosis->config;
    struct serf_stats stats;
    char fingerprint[KEY_FINGERPRINT_SIZE] = "";
    BUFFER(response, STATUS_SIZE_MAX);
    struct json_writer json = json_writer_make(&response, JSON_STYLE_COMPACT);
    serf_stats(node_serf(config->node), &stats);
    if (keyring_count(config->keyring) > 0)
        key_fingerprint(keyring_key(config->keyring, 0), fingerprint);
    json_begin_object(&json);
    json_field_text(&json, "version", CSERF_VERSION);
    json_field_int(&json, "time", time(NULL));
    json_field_uint(&json, "alive", stats.members - stats.failed - stats.left);
    json_field_uint(&json, "failed", stats.failed);
    json_field_text(&json, "key", fingerprint);
    write_problems(diagnosis, &json);
    json_end_object(&json);
    serf_respond(node_core(config->node), loop_now(), query, buffer_span(&response), IGNORED_ERROR);
}
