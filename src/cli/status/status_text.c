/* Writes the summary and the problem lists of `serf status`. */
#include "status_text.h"

#include "job_tags.h"
#include "cluster_keys.h"
#include "members_output.h"
#include "plural.h"
#include "status_advisories.h"
#include "status_findings.h"
#include "status_services.h"

#include <inttypes.h>

enum { LABEL_COLUMN = 12, ADDRESS_COLUMN = 26, AGE_COLUMN = 50 };

const char *status_age(uint64_t since, uint64_t now, char text[AGE_SIZE])
{
    uint64_t age = now > since ? now - since : 0;
    const uint64_t minute = 60, hour = 60 * minute, day = 24 * hour;
    if (age < minute)
        snprintf(text, AGE_SIZE, "%" PRIu64 "s", age);
    else if (age < hour)
        snprintf(text, AGE_SIZE, "%" PRIu64 "m", age / minute);
    else if (age < day)
        snprintf(text, AGE_SIZE, "%" PRIu64 "h%" PRIu64 "m", age / hour, age % hour / minute);
    else
        snprintf(text, AGE_SIZE, "%" PRIu64 "d%" PRIu64 "h", age / day, age % day / hour);
    return text;
}

static void begin_line(struct styled_text *text, const char *label)
{
    styled_put(text, STYLE_TITLE, span_text(label));
    styled_column(text, LABEL_COLUMN);
}

/* --- the summary --- */

static void write_agent(const struct status_report *report, const struct status_context *context,
                        struct styled_text *text)
{
    begin_line(text, "Agent");
    styled_put(text, STYLE_PLAIN, section_find(&report->agent, "name"));
    styled_printf(text, STYLE_PLAIN, " at %s, ", context->address);
    if (report->is_cserf)
        styled_put(text, STYLE_PLAIN, section_find(&report->runtime, "version"));
    else
        styled_put(text, STYLE_PLAIN, span_text("HashiCorp Serf"));
    styled_end_line(text);
}

static void write_counts(const struct status_report *report, struct styled_text *text)
{
    begin_line(text, "Members");
    styled_printf(text, STYLE_PLAIN, "%zu:", report->members.count);
    const char *separator = " ";
    for (size_t i = 0; i < STATUS_KINDS; i++) {
        if (report->counts[i] == 0)
            continue;
        styled_put(text, STYLE_PLAIN, span_text(separator));
        styled_printf(text, status_labels[i].style, "%zu %s", report->counts[i],
                      status_labels[i].word);
        if (i == KIND_ALIVE && report->unreachable > 0)
            styled_printf(text, STYLE_WARNING, " (%zu unreachable)", report->unreachable);
        separator = ", ";
    }
    styled_end_line(text);
}

/* The Lifeguard score says whether this agent's own probes are answered in time. It stays 0 while a
 * whole rack is down, so the line must not read as a verdict on the cluster. */
static void write_health(const struct status_report *report, struct styled_text *text)
{
    uint64_t score = status_number(&report->serf, "health_score");
    begin_line(text, "Lifeguard");
    if (score == 0)
        styled_put(text, STYLE_PLAIN, span_text("local score 0 (this agent is keeping up)"));
    else
        styled_printf(text, STYLE_WARNING,
                      "local score %" PRIu64 " (this agent is missing acks; 0 is best)", score);
    styled_end_line(text);
}

static void write_keys(const struct status_keys *keys, struct styled_text *text)
{
    for (size_t i = 0; i < keys->keys.count; i++) {
        char fingerprint[KEY_FINGERPRINT_SIZE];
        int64_t count = cluster_keys_count(&keys->keys.pairs[i]);
        styled_printf(text, STYLE_PLAIN, "%s key %s on ", i > 0 ? "," : ";",
                      cluster_keys_name(&keys->keys.pairs[i], fingerprint));
        styled_printf(text, count == keys->members ? STYLE_GOOD : STYLE_WARNING,
                      "%" PRId64 " of %" PRId64 " %s", count, keys->members,
                      plural((uint64_t)keys->members, "member", "members"));
    }
}

static void write_encryption(const struct status_report *report,
                             const struct status_context *context, struct styled_text *text)
{
    bool encrypted = status_is_encrypted(report);
    begin_line(text, "Encryption");
    styled_put(text, encrypted ? STYLE_GOOD : STYLE_WARNING, span_text(encrypted ? "on" : "off"));
    if (context->keys && encrypted)
        write_keys(context->keys, text);
    styled_end_line(text);
}

static void write_files(const struct status_report *report, struct styled_text *text)
{
    bool good = true;
    begin_line(text, "Files");
    for (enum state_file_kind kind = 0; kind < STATE_FILE_KINDS; kind++) {
        const struct state_file_kind_info *file = state_file_kind_info(kind);
        struct span problem = section_find(&report->agent, file->stats_key);
        if (problem.size == 0)
            continue;
        if (!good)
            styled_column(text, LABEL_COLUMN);
        good = false;
        styled_printf(text, STYLE_BAD, "the %s could not be saved: ", file->title);
        styled_put(text, STYLE_BAD, problem);
        styled_end_line(text);
    }
    if (!good)
        return;
    styled_put(text, report->is_cserf ? STYLE_GOOD : STYLE_FAINT,
               span_text(report->is_cserf ? "saved" : "not known"));
    styled_end_line(text);
}

static void write_awaiting_restart(const struct status_report *report, struct styled_text *text)
{
    if (json_array_size(report->awaiting_restart) == 0)
        return;
    begin_line(text, "Restart");
    styled_put(text, STYLE_PLAIN, span_text("needed to apply "));
    status_write_names(report->awaiting_restart, SIZE_MAX, 0, text);
    styled_end_line(text);
}

static void write_expiring_certificates(const struct status_report *report,
                                        struct styled_text *text)
{
    const json_t *certificate;
    size_t i;
    json_array_foreach (report->expiring_certificates, i, certificate) {
        begin_line(text, "Proxy");
        styled_put(text, STYLE_WARNING, span_text("certificate "));
        status_write_certificate(certificate, text);
        styled_end_line(text);
    }
}

void status_write_summary(const struct status_report *report, const struct status_context *context,
                          struct styled_text *text)
{
    write_agent(report, context, text);
    write_counts(report, text);
    write_health(report, text);
    write_encryption(report, context, text);
    write_files(report, text);
    write_awaiting_restart(report, text);
    write_expiring_certificates(report, text);
}

/* --- the problems --- */

static void write_heading(const char *title, struct styled_text *text)
{
    styled_end_line(text);
    styled_put(text, STYLE_TITLE, span_text(title));
    styled_end_line(text);
}

static void write_row(const struct status_report *report, const struct rpc_member *member,
                      uint64_t now, struct styled_text *text)
{
    uint32_t held_down = status_held_down_seconds(report->verdicts, member->name);
    char age[AGE_SIZE];
    BUFFER(address, MEMBER_ADDRESS_SIZE_MAX);
    member_append_address(&address, member);
    styled_column(text, 2);
    styled_put(text, STYLE_PLAIN, member->name);
    styled_column(text, ADDRESS_COLUMN);
    styled_put(text, STYLE_PLAIN, buffer_span(&address));
    if (member->since > 0 && !member->unreachable) {
        styled_column(text, AGE_COLUMN);
        styled_put(text, STYLE_PLAIN, member->status);
        styled_printf(text, STYLE_PLAIN, " for %s", status_age(member->since, now, age));
    } else if (held_down > 0) {
        styled_column(text, AGE_COLUMN);
        styled_printf(text, STYLE_PLAIN, "held down for another %" PRIu32 "s", held_down);
    }
    if (member->failures > 1)
        styled_printf(text, STYLE_WARNING, ", %" PRIu64 " failures", member->failures);
    styled_end_line(text);
}

static void write_list(const struct status_report *report, uint64_t now, const char *title,
                       status_filter *wanted, struct styled_text *text)
{
    size_t count = 0;
    for (size_t i = 0; i < report->members.count; i++) {
        const struct rpc_member *member = &report->members.members[i];
        if (!wanted(report, member))
            continue;
        if (count++ == 0)
            write_heading(title, text);
        if (count <= STATUS_ROWS_MAX)
            write_row(report, member, now, text);
    }
    if (count > STATUS_ROWS_MAX) {
        styled_printf(text, STYLE_PLAIN, "  and %zu more", count - STATUS_ROWS_MAX);
        styled_end_line(text);
    }
}

static void write_listener(const json_t *listener, struct styled_text *text)
{
    styled_column(text, 2);
    styled_put(text, STYLE_PLAIN,
               span_text(json_string_value(json_object_get(listener, "service"))));
    styled_column(text, ADDRESS_COLUMN);
    status_write_listener(listener, text);
    styled_end_line(text);
}

static void write_job(const json_t *job, struct styled_text *text)
{
    struct span detail = span_text(json_string_value(json_object_get(job, "detail")));
    enum text_style style = status_level_style(status_level_of(job, LEVEL_UNKNOWN));
    styled_column(text, 2);
    styled_put(text, STYLE_PLAIN, span_text(json_string_value(json_object_get(job, "name"))));
    styled_column(text, ADDRESS_COLUMN);
    styled_put(text, style, span_text(json_string_value(json_object_get(job, "summary"))));
    styled_put(text, STYLE_PLAIN, span_text(detail.size > 0 ? "; " : ""));
    styled_put(text, STYLE_PLAIN, detail);
    styled_end_line(text);
}

/* Writes a line for a job or one of its runs. Only a run has a start. */
static void write_cron_line(const json_t *item, enum text_style style, struct styled_text *text)
{
    if (!json_object_get(item, "summary"))
        return;
    styled_column(text, ADDRESS_COLUMN);
    status_write_run(json_string_value(json_object_get(item, "started")), style, text);
    styled_put(text, style, span_text(json_string_value(json_object_get(item, "summary"))));
    styled_end_line(text);
}

static bool has_summary_of(const json_t *job, const json_t *run)
{
    return json_equal(json_object_get(job, "summary"), json_object_get(run, "summary"));
}

/* The line that decides the job's state comes first. */
static void write_cron_job(const json_t *job, struct styled_text *text)
{
    const json_t *last = json_object_get(job, "last_run");
    const json_t *current = json_object_get(job, "current_run");
    const json_t *first = has_summary_of(job, last) ? last : job;
    struct span selection = span_text(json_string_value(json_object_get(job, "selection")));
    if (has_summary_of(job, current))
        first = current;
    styled_column(text, 2);
    styled_put(text, STYLE_PLAIN, span_text(json_string_value(json_object_get(job, "name"))));
    styled_put(text, STYLE_PLAIN, span_text(selection.size > 0 ? " " : ""));
    styled_put(text, STYLE_FAINT, selection);
    write_cron_line(first, status_level_style(status_level_of(job, LEVEL_UNKNOWN)), text);
    write_cron_line(current == first ? NULL : current, STYLE_PLAIN, text);
    write_cron_line(last == first ? NULL : last, STYLE_PLAIN, text);
}

static void write_job_warning(const json_t *warning, struct styled_text *text)
{
    styled_column(text, 2);
    styled_put(text, STYLE_PLAIN, span_text(json_string_value(json_object_get(warning, "job"))));
    styled_column(text, ADDRESS_COLUMN);
    styled_put(text, STYLE_WARNING,
               span_text(json_string_value(json_object_get(warning, "detail"))));
    styled_end_line(text);
}

static void write_api_server(const json_t *address, struct styled_text *text)
{
    styled_printf(text, STYLE_WARNING, "  " UNREACHABLE_API_SERVER_FORMAT,
                  json_is_string(address) ? json_string_value(address) : "");
    styled_end_line(text);
}

static void write_section(const char *title, const json_t *items,
                          void (*write_item)(const json_t *, struct styled_text *),
                          struct styled_text *text)
{
    const json_t *item;
    size_t i;
    if (json_array_size(items) > 0)
        write_heading(title, text);
    json_array_foreach (items, i, item)
        write_item(item, text);
}

struct steps {
    struct styled_text *text;
    bool has_heading;
};

static void write_step(void *context, const char *step)
{
    struct steps *steps = context;
    if (!steps->has_heading)
        write_heading("Next steps", steps->text);
    steps->has_heading = true;
    styled_printf(steps->text, STYLE_PLAIN, "  %s", step);
    styled_end_line(steps->text);
}

void status_write_problems(const struct status_report *report, const struct status_context *context,
                           struct styled_text *text)
{
    struct steps steps = {.text = text};
    if (json_array_size(report->services) > 0)
        write_heading("Services", text);
    status_write_services(report->services, context->verbose, text);
    write_section("Misplaced listeners", report->misplaced_listeners, write_listener, text);
    write_section("Jobs", report->jobs, write_job, text);
    write_section("Cron jobs", report->cron_jobs, write_cron_job, text);
    write_section("Job warnings", report->job_warnings, write_job_warning, text);
    write_section("API server", report->unreachable_api_server, write_api_server, text);
    write_list(report, context->now, "Failed members", status_has_failed, text);
    write_list(report, context->now, "Unreachable members", status_is_unreachable, text);
    write_list(report, context->now, "Flapping members", status_is_flapping, text);
    status_next_steps(report, context, write_step, &steps);
    if (report->is_cserf)
        return;
    styled_end_line(text);
    styled_put(
        text, STYLE_FAINT,
        span_text(
            "A HashiCorp Serf agent does not report when a member's status changed, how often"));
    styled_end_line(text);
    styled_put(text, STYLE_FAINT,
               span_text("it has failed, or whether the agent's files are saved."));
    styled_end_line(text);
}
