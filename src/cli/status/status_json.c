/* Writes the status report as JSON. Field names and their order are a released interface. */
#include "status_json.h"

#include "cluster_keys.h"
#include "json_writer.h"
#include "members_output.h"
#include "pair_list.h"
#include "status_advisories.h"
#include "status_findings.h"

static void write_agent(struct json_writer *json, const struct status_report *report,
                        const struct status_context *context)
{
    json_key(json, "agent");
    json_begin_object(json);
    json_field_string(json, "name", section_find(&report->agent, "name"));
    json_field_text(json, "rpc_addr", context->address);
    json_field_string(json, "version", section_find(&report->runtime, "version"));
    json_field_uint(json, "health_score", status_number(&report->serf, "health_score"));
    json_end_object(json);
}

static void write_counts(struct json_writer *json, const struct status_report *report)
{
    json_key(json, "members");
    json_begin_object(json);
    json_field_uint(json, "total", report->members.count);
    for (size_t i = 0; i < KIND_OTHER; i++)
        json_field_uint(json, status_labels[i].word, report->counts[i]);
    json_end_object(json);
}

static void write_member(struct json_writer *json, const struct status_report *report,
                         const struct rpc_member *member)
{
    json_begin_object(json);
    json_field_string(json, "name", member->name);
    json_field_address(json, member);
    json_field_string(json, "status", member->status);
    if (member->since > 0)
        json_field_time(json, "since", (int64_t)member->since);
    else
        json_field_null(json, "since");
    if (report->is_cserf)
        json_field_uint(json, "failures", member->failures);
    else
        json_field_null(json, "failures");
    uint32_t held_down = status_held_down_seconds(report->verdicts, member->name);
    if (held_down > 0)
        json_field_uint(json, "held_down_seconds", held_down);
    json_end_object(json);
}

static void write_members(struct json_writer *json, const char *key,
                          const struct status_report *report, status_filter *filter)
{
    json_key(json, key);
    json_begin_array(json);
    for (size_t i = 0; i < report->members.count; i++)
        if (filter(report, &report->members.members[i]))
            write_member(json, report, &report->members.members[i]);
    json_end_array(json);
}

static void write_keys(struct json_writer *json, const struct status_keys *keys)
{
    json_key(json, "keys");
    if (!keys) {
        json_write_null(json);
        return;
    }
    json_begin_array(json);
    for (size_t i = 0; i < keys->keys.count; i++) {
        char fingerprint[KEY_FINGERPRINT_SIZE];
        const struct pair *key = &keys->keys.pairs[i];
        json_begin_object(json);
        json_field_text(json, "key", cluster_keys_name(key, fingerprint));
        json_field_int(json, "members", cluster_keys_count(key));
        json_field_int(json, "asked", keys->members);
        json_end_object(json);
    }
    json_end_array(json);
}

static void write_unsaved_files(struct json_writer *json, const struct status_report *report)
{
    json_key(json, "unsaved");
    if (!report->is_cserf) {
        json_write_null(json);
        return;
    }
    json_begin_object(json);
    for (enum state_file_kind kind = 0; kind < STATE_FILE_KINDS; kind++) {
        const struct state_file_kind_info *file = state_file_kind_info(kind);
        struct span problem = section_find(&report->agent, file->stats_key);
        if (problem.size > 0)
            json_field_string(json, file->name, problem);
    }
    json_end_object(json);
}

static void write_step(void *json, const char *step)
{
    json_write_text(json, step);
}

static void write_next_steps(struct json_writer *json, const struct status_report *report,
                             const struct status_context *context)
{
    const json_t *finding;
    size_t i;
    json_key(json, "next_steps");
    json_begin_array(json);
    json_array_foreach (report->findings, i, finding) {
        const char *fix = json_string_value(json_object_get(finding, "remedy"));
        if (fix)
            json_write_text(json, fix);
    }
    status_next_steps(report, context, write_step, json);
    json_end_array(json);
}

static void write_unless_empty(struct json_writer *json, const char *key, const json_t *array)
{
    if (json_array_size(array) == 0)
        return;
    json_key(json, key);
    json_write_tree(json, array, JSON_KEYS_AS_PARSED);
}

void status_write_json(const struct status_report *report, const struct status_context *context,
                       struct buffer *out)
{
    struct json_writer json = json_writer_make(out, JSON_STYLE_INDENTED);
    json_begin_object(&json);
    write_agent(&json, report, context);
    write_counts(&json, report);
    write_members(&json, "failed", report, status_has_failed);
    if (report->findings)
        write_members(&json, "flapping", report, status_is_flapping);
    else
        json_field_null(&json, "flapping");
    json_field_bool(&json, "encrypted", status_is_encrypted(report));
    write_keys(&json, context->keys);
    write_unsaved_files(&json, report);
    json_key(&json, "findings");
    json_write_tree(&json, report->findings, JSON_KEYS_AS_PARSED);
    write_next_steps(&json, report, context);
    json_key(&json, "services");
    json_write_tree(&json, report->services, JSON_KEYS_AS_PARSED);
    json_key(&json, "jobs");
    json_write_tree(&json, report->jobs, JSON_KEYS_AS_PARSED);
    if (report->unreachable > 0)
        write_members(&json, "unreachable", report, status_is_unreachable);
    write_unless_empty(&json, "misplaced_listeners", report->misplaced_listeners);
    write_unless_empty(&json, "expiring_certificates", report->expiring_certificates);
    write_unless_empty(&json, "awaiting_restart", report->awaiting_restart);
    write_unless_empty(&json, "mixed_versions", report->mixed_versions);
    write_unless_empty(&json, "outdated", report->outdated);
    write_unless_empty(&json, "full_tags", report->full_tags);
    write_unless_empty(&json, "catch_up_warnings", report->catch_up_warnings);
    write_unless_empty(&json, "job_warnings", report->job_warnings);
    write_unless_empty(&json, "unreachable_api_server", report->unreachable_api_server);
    json_field_text(&json, "level", status_level_name(report->level));
    json_key(&json, "summary");
    json_write_tree(&json, report->summary, JSON_KEYS_AS_PARSED);
    json_key(&json, "cron_jobs");
    json_write_tree(&json, report->cron_jobs, JSON_KEYS_AS_PARSED);
    json_end_object(&json);
    buffer_append_u8(out, '\n');
}
