#include "status_json.h"

#include "cluster_keys.h"
#include "members_output.h"
#include "status_findings.h"

static json_t *agent_json(const struct status_report *report, const struct status_context *context)
{
    return JSON_OBJECT({"name", json_text(section_find(&report->agent, "name"))},
                       {"rpc_addr", json_text(span_text(context->address))},
                       {"version", json_text(section_find(&report->runtime, "version"))},
                       {"health_score", json_number(status_number(&report->serf, "health_score"))});
}

static json_t *counts_json(const struct status_report *report)
{
    json_t *counts = JSON_OBJECT({"total", json_number(report->members.count)});
    for (size_t i = 0; i < KIND_OTHER; i++)
        json_object_set_new(counts, status_words[i].word, json_number(report->counts[i]));
    return counts;
}

static json_t *member_json(const struct status_report *report, const struct rpc_member *member)
{
    return JSON_OBJECT({"name", json_text(member->name)}, {"addr", json_address(member)},
                       {"status", json_text(member->status)},
                       {"since", member->since > 0 ? json_time(member->since) : NULL},
                       {"failures", report->full ? json_number(member->failures) : NULL});
}

static json_t *list_json(const struct status_report *report, status_filter *wanted)
{
    json_t *members = json_array();
    for (size_t i = 0; i < report->members.count; i++)
        if (wanted(report, &report->members.members[i]))
            json_array_append_new(members, member_json(report, &report->members.members[i]));
    return members;
}

static json_t *keys_json(const struct status_keys *keys)
{
    json_t *list = json_array();
    for (size_t i = 0; i < keys->keys.count; i++) {
        char fingerprint[KEY_FINGERPRINT_SIZE];
        const struct pair *key = &keys->keys.pairs[i];
        json_array_append_new(
            list, JSON_OBJECT({"key", json_string(cluster_keys_name(key, fingerprint))},
                              {"members", json_number((uint64_t)cluster_keys_count(key))},
                              {"asked", json_number((uint64_t)keys->members)}));
    }
    return list;
}

static json_t *files_json(const struct status_report *report)
{
    json_t *files = json_object();
    for (size_t i = 0; i < STATUS_FILES; i++) {
        struct span problem = section_find(&report->agent, status_files[i].key);
        if (problem.size > 0)
            json_object_set_new(files, status_files[i].word, json_text(problem));
    }
    return files;
}

static void add_step(void *steps, const char *step)
{
    json_array_append_new(steps, json_string(step));
}

static json_t *steps_json(const struct status_report *report, const struct status_context *context)
{
    const json_t *finding;
    size_t i;
    json_t *steps = json_array();
    json_array_foreach (report->findings, i, finding)
        add_step(steps, json_string_value(json_object_get(finding, "remedy")));
    status_next_steps(report, context, add_step, steps);
    return steps;
}

/* What the agent does not report is null. */
void status_write_json(const struct status_report *report, const struct status_context *context,
                       struct buffer *out)
{
    json_t *flapping = report->findings ? list_json(report, status_is_flapping) : NULL;
    json_print_new(
        out,
        JSON_OBJECT({"agent", agent_json(report, context)}, {"members", counts_json(report)},
                    {"failed", list_json(report, status_has_failed)}, {"flapping", flapping},
                    {"encrypted", json_boolean(status_is_encrypted(report))},
                    {"keys", context->keys ? keys_json(context->keys) : NULL},
                    {"unsaved", report->full ? files_json(report) : NULL},
                    {"findings", json_incref(report->findings)},
                    {"next_steps", steps_json(report, context)}),
        0);
    buffer_append_u8(out, '\n');
}
