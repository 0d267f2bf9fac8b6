/* Merges the advisories of all members. The reports come from other machines, so any field may be
 * missing or have the wrong type. */
#include "status_advisories.h"

#include "job_tags.h"
#include "json_tree.h"
#include "merged_findings.h"
#include "status_findings.h"

#include <inttypes.h>

enum { NAMES_SHOWN = 5, LINES_SHOWN = 8 };

static struct span text_of(const json_t *object, const char *key)
{
    return span_text(json_string_value(json_object_get(object, key)));
}

static uint32_t seconds_of(const json_t *entry)
{
    json_int_t seconds = json_integer_value(json_object_get(entry, "held_down_seconds"));
    return seconds > 0 && seconds <= UINT32_MAX ? (uint32_t)seconds : 0;
}

uint32_t status_held_down_seconds(const json_t *unreachable, struct span member)
{
    const json_t *entry;
    size_t i;
    json_array_foreach (unreachable, i, entry)
        if (span_equal(text_of(entry, "name"), member))
            return seconds_of(entry);
    return 0;
}

void status_write_listener(const json_t *listener, struct styled_text *text)
{
    styled_printf(text, STYLE_WARNING, "listens on %.*s, but is published at %.*s",
                  SPAN_PRINT(text_of(listener, "actual")),
                  SPAN_PRINT(text_of(listener, "published")));
}

void status_write_certificate(const json_t *certificate, struct styled_text *text)
{
    styled_printf(text, STYLE_WARNING, "%.*s expires at %.*s",
                  SPAN_PRINT(text_of(certificate, "file")),
                  SPAN_PRINT(text_of(certificate, "expires")));
}

/* --- the kinds --- */

/* Reports about the same subject, which share a line. */
struct group {
    const char *subject;
    const json_t *reporters; /* an array of names */
    const json_t *entries;   /* an array of what each has reported */
};

static void write_reporters(const struct group *group, struct styled_text *text)
{
    status_write_names(group->reporters, NAMES_SHOWN, json_array_size(group->reporters), text);
}

static struct span silent_member(const json_t *entry)
{
    return seconds_of(entry) == 0 ? text_of(entry, "name") : SPAN_EMPTY;
}

static void write_silent_member(const struct group *group, struct styled_text *text)
{
    styled_printf(text, STYLE_WARNING, "%s does not answer ", group->subject);
    write_reporters(group, text);
}

static struct span held_down_member(const json_t *entry)
{
    return seconds_of(entry) > 0 ? text_of(entry, "name") : SPAN_EMPTY;
}

/* Each member has its own hold-down, and the line gives the last to end. */
static void write_held_down_member(const struct group *group, struct styled_text *text)
{
    const json_t *entry;
    size_t i;
    uint32_t seconds = 0;
    json_array_foreach (group->entries, i, entry)
        seconds = seconds_of(entry) > seconds ? seconds_of(entry) : seconds;
    styled_printf(text, STYLE_WARNING, "%s is held down for another %" PRIu32 "s by ",
                  group->subject, seconds);
    write_reporters(group, text);
}

static struct span service_of(const json_t *entry)
{
    return text_of(entry, "service");
}

/* Each member has its own published address, so the first stands for the others. */
static void write_misplaced_listener(const struct group *group, struct styled_text *text)
{
    styled_printf(text, STYLE_WARNING, "%s on ", group->subject);
    styled_put(text, STYLE_WARNING,
               span_text(json_string_value(json_array_get(group->reporters, 0))));
    styled_put(text, STYLE_WARNING, span_text(" "));
    status_write_listener(json_array_get(group->entries, 0), text);
    SCOPED(json_decrefp) json_t *others = json_deep_copy(group->reporters);
    json_array_remove(others, 0);
    if (json_array_size(others) == 0)
        return;
    styled_put(text, STYLE_PLAIN, span_text("; likewise on "));
    status_write_names(others, NAMES_SHOWN, json_array_size(others), text);
}

static struct span file_of(const json_t *entry)
{
    return text_of(entry, "file");
}

/* Each member may have its own certificate under that name, and the line gives the first to end. */
static void write_expiring_certificate(const struct group *group, struct styled_text *text)
{
    const json_t *entry, *first = json_array_get(group->entries, 0);
    size_t i;
    json_array_foreach (group->entries, i, entry)
        if (span_compare(text_of(entry, "expires"), text_of(first, "expires")) < 0)
            first = entry;
    status_write_certificate(first, text);
    styled_put(text, STYLE_WARNING, span_text(" on "));
    write_reporters(group, text);
}

static struct span name_of(const json_t *entry)
{
    return span_text(json_string_value(entry));
}

static void write_setting(const struct group *group, struct styled_text *text)
{
    styled_printf(text, STYLE_PLAIN, "to apply %s on ", group->subject);
    write_reporters(group, text);
}

/* Every member reports the same services, so the line does not name them. */
static void write_mixed_service(const struct group *group, struct styled_text *text)
{
    styled_printf(text, STYLE_WARNING, "of %s; `serf status` lists them", group->subject);
}

static void write_catch_up_warning(const struct group *group, struct styled_text *text)
{
    styled_printf(text, STYLE_WARNING, "%s: ", group->subject);
    styled_put(text, STYLE_PLAIN, text_of(json_array_get(group->entries, 0), "detail"));
}

static void write_outdated_service(const struct group *group, struct styled_text *text)
{
    styled_printf(text, STYLE_WARNING, "%s on ", group->subject);
    write_reporters(group, text);
}

static void write_unpublished_service(const struct group *group, struct styled_text *text)
{
    styled_printf(text, STYLE_WARNING, "hide the release of %s on ", group->subject);
    write_reporters(group, text);
}

static struct span job_of(const json_t *entry)
{
    return text_of(entry, "job");
}

/* Each member may have its own reason, so the first stands for the others. */
static void write_job_warning(const struct group *group, struct styled_text *text)
{
    styled_printf(text, STYLE_WARNING, "%s on ", group->subject);
    write_reporters(group, text);
    styled_put(text, STYLE_PLAIN, span_text(" "));
    styled_put(text, STYLE_PLAIN, text_of(json_array_get(group->entries, 0), "detail"));
}

static void write_api_server(const struct group *group, struct styled_text *text)
{
    write_reporters(group, text);
    styled_printf(text, STYLE_WARNING, ": " UNREACHABLE_API_SERVER_FORMAT, group->subject);
}

static const struct advisory_kind {
    const char *key;                             /* of the array in a report */
    struct span (*subject)(const json_t *entry); /* a C string; empty if it is of another kind */
    const char *title;
    void (*write)(const struct group *group, struct styled_text *text);
    const char *fix; /* or NULL */
} kinds[] = {
    {"unreachable", silent_member, "Unreachable", write_silent_member,
     "Check that machine, and the network between it and those members."},
    {"unreachable", held_down_member, "Unreachable", write_held_down_member, HOLD_DOWN_FIX},
    {"misplaced_listeners", service_of, "Listener", write_misplaced_listener,
     MISPLACED_LISTENER_FIX},
    {"expiring_certificates", file_of, "Certificate", write_expiring_certificate,
     EXPIRING_CERTIFICATE_FIX},
    {"awaiting_restart", name_of, "Restart needed", write_setting, NULL},
    {"mixed_versions", name_of, "Mixed versions", write_mixed_service, MIXED_VERSIONS_FIX},
    {"catch_up_warnings", service_of, "New machines", write_catch_up_warning, NULL},
    {"outdated", name_of, "Outdated", write_outdated_service, OUTDATED_FIX},
    {"full_tags", name_of, "Full tags", write_unpublished_service, FULL_TAGS_FIX},
    {"job_warnings", job_of, "Job", write_job_warning, NULL},
    {"unreachable_api_server", name_of, "API server", write_api_server, NULL},
};

/* --- merging --- */

static void append_under(json_t *arrays, const char *key, json_t *owned_value)
{
    if (!json_object_get(arrays, key))
        json_object_set_new(arrays, key, json_array());
    json_array_append_new(json_object_get(arrays, key), owned_value);
}

/* Fills two objects, which map each subject to the arrays of a `struct group`. */
static void group_by_subject(const struct advisory_kind *kind, json_t *members, json_t *reporters,
                             json_t *entries)
{
    const char *name;
    json_t *report, *entry;
    size_t i;
    json_object_foreach (members, name, report)
        json_array_foreach (json_object_get(report, kind->key), i, entry) {
            struct span subject = kind->subject(entry);
            if (subject.size == 0)
                continue;
            append_under(reporters, (const char *)subject.data, json_string(name));
            append_under(entries, (const char *)subject.data, json_incref(entry));
        }
}

static void begin_line(const char *title, struct styled_text *text)
{
    styled_put(text, STYLE_TITLE, span_text(title));
    styled_column(text, STATUS_ALL_VALUE_COLUMN);
}

static bool write_kind(const struct advisory_kind *kind, json_t *members, struct styled_text *text)
{
    SCOPED(json_decrefp) json_t *reporters = json_object();
    SCOPED(json_decrefp) json_t *entries = json_object();
    const char *subject;
    const json_t *names;
    size_t count = 0;
    group_by_subject(kind, members, reporters, entries);
    json_object_foreach (reporters, subject, names) {
        if (count++ >= LINES_SHOWN)
            continue;
        begin_line(kind->title, text);
        kind->write(&(struct group){subject, names, json_object_get(entries, subject)}, text);
        styled_end_line(text);
    }
    if (count > LINES_SHOWN) {
        begin_line("", text);
        styled_printf(text, STYLE_PLAIN, "and %zu more; `-format=json` lists all",
                      count - LINES_SHOWN);
        styled_end_line(text);
    }
    if (count > 0 && kind->fix)
        status_all_write_fix(kind->fix, text);
    return count > 0;
}

static bool write_truncated(json_t *members, struct styled_text *text)
{
    const char *name;
    const json_t *report;
    SCOPED(json_decrefp) json_t *names = json_array();
    json_object_foreach (members, name, report)
        if (json_integer_value(json_object_get(report, "omitted_advisories")) > 0)
            json_array_append_new(names, json_string(name));
    if (json_array_size(names) == 0)
        return false;
    begin_line("Advisories", text);
    styled_put(text, STYLE_PLAIN, span_text("did not all fit into the response of "));
    status_write_names(names, NAMES_SHOWN, json_array_size(names), text);
    styled_end_line(text);
    status_all_write_fix("Run `serf status` there to see them all.", text);
    return true;
}

bool status_all_write_advisories(json_t *members, struct styled_text *text)
{
    bool any = false;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        any |= write_kind(&kinds[i], members, text);
    return write_truncated(members, text) || any;
}
