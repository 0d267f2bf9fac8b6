/* Formats findings. They are JSON from an agent of any version, so missing fields read as empty. */
#include "status_findings.h"

#include "utc_time.h"
#include "plural.h"
#include "status_groups.h"

#include <time.h>

enum { NAMES_SHOWN = 8, NAMES_PER_LINE = 5 };    /* per finding, and in the line of -check */
enum { EXAMPLES_SHOWN = 4, SERVICES_SHOWN = 3 }; /* per group of similar findings */

static bool is_urgent(const json_t *finding)
{
    return json_is_true(json_object_get(finding, "urgent"));
}

static const char *text_of(const json_t *finding, const char *key)
{
    const char *text = json_string_value(json_object_get(finding, key));
    return text ? text : "";
}

constexpr size_t MOMENT_SIZE = 48;

/* Formats a time of the agent's report in local time, with `dated` unless that is today. Returns false
 * if `utc` is NULL or no time. */
static bool format_time(const char *utc, const char *plain, const char *dated,
                        char text[MOMENT_SIZE])
{
    struct tm then = {}, today;
    time_t now = time(NULL), parsed = utc_time_parse(text_or_empty(utc));
    if (parsed == 0 || !localtime_r(&parsed, &then) || !localtime_r(&now, &today))
        return false;
    bool is_today = then.tm_yday == today.tm_yday && then.tm_year == today.tm_year;
    return strftime(text, MOMENT_SIZE, is_today ? plain : dated, &then) > 0;
}

static bool status_moment(const char *utc, char moment[MOMENT_SIZE])
{
    return format_time(utc, "%T", "%T on %F", moment);
}

void status_write_run(const char *utc, enum text_style style, struct styled_text *text)
{
    char moment[MOMENT_SIZE];
    if (format_time(utc, "%R", "%F %R", moment))
        styled_printf(text, style, "the run of %s ", moment);
}

/* Writes the time of a finding, as in " at 03:12:44". An ongoing condition gets " (since 03:12:44)":
 * without the parentheses, the time would seem to belong to the last clause, which is often a reason
 * or a check's output. */
static void write_time(const json_t *finding, struct styled_text *text)
{
    unsigned properties = finding_kind_named(text_of(finding, "kind"))->properties;
    char moment[MOMENT_SIZE], last[MOMENT_SIZE];
    if (!status_moment(text_of(finding, "since"), moment))
        return;
    if (properties & FINDING_IS_RECURRING)
        styled_printf(text, STYLE_PLAIN, ", last at %s", moment);
    else if (!(properties & FINDING_IS_INCIDENT))
        styled_printf(text, STYLE_PLAIN, " (since %s)", moment);
    else if (status_moment(text_of(finding, "last"), last))
        styled_printf(text, STYLE_PLAIN, " between %s and %s", moment, last);
    else
        styled_printf(text, STYLE_PLAIN, " at %s", moment);
}

void status_write_what(const json_t *finding, struct styled_text *text)
{
    enum text_style style = is_urgent(finding) ? STYLE_BAD : STYLE_WARNING;
    struct span what = span_text(text_of(finding, "what"));
    const char *reason = text_of(finding, "reason");
    if (!(finding_kind_named(text_of(finding, "kind"))->properties & FINDING_IS_ABOUT_RUN) ||
        !*reason || !span_ends_with(what, reason)) {
        styled_put(text, style, what);
        write_time(finding, text);
        return;
    }
    styled_put(text, style, span_trim_end(span_make(what.data, what.size - strlen(reason)), " "));
    styled_put(text, style, span_text(": "));
    status_write_run(text_of(finding, "since"), style, text);
    styled_put(text, style, span_text(reason));
}

void status_write_title(const json_t *finding, struct styled_text *text)
{
    status_write_what(finding, text);
    styled_end_line(text);
}

void status_write_names(const json_t *names, size_t shown, size_t count, struct styled_text *text)
{
    const json_t *name;
    size_t i;
    json_array_foreach (names, i, name) {
        if (i == shown)
            break;
        styled_put(text, STYLE_PLAIN, span_text(i > 0 ? ", " : ""));
        styled_put(text, STYLE_PLAIN, span_text(json_string_value(name)));
    }
    if (count > i)
        styled_printf(text, STYLE_PLAIN, " and %zu more", count - i);
}

static void write_counts(const struct status_report *report, struct styled_text *text)
{
    size_t alive = report->counts[KIND_ALIVE] + report->counts[KIND_LEAVING];
    size_t failed = report->counts[KIND_FAILED];
    enum text_style style = report->level == LEVEL_HEALTHY ? STYLE_GOOD : STYLE_PLAIN;
    if (failed > 0)
        styled_printf(text, STYLE_BAD, "%zu of %zu %s failed", failed, failed + alive,
                      plural(failed + alive, "member", "members"));
    else if (report->unreachable > 0)
        styled_printf(text, STYLE_WARNING, "%zu of %zu members %s unreachable", report->unreachable,
                      alive, plural(report->unreachable, "is", "are"));
    else if (alive == 1)
        styled_printf(text, style, "1 member is alive");
    else
        styled_printf(text, style, "All %zu members are alive", alive);
    styled_end_line(text);
}

static void write_summary(const struct status_report *report, struct styled_text *text)
{
    if (!report->summary || json_array_size(report->findings) > 0) {
        write_counts(report, text);
        return;
    }
    if (report->level == LEVEL_UNKNOWN)
        styled_put(text, STYLE_PLAIN, span_text("Not known yet. "));
    styled_put(text, report->is_alone ? STYLE_PLAIN : status_level_style(report->level),
               span_text(json_string_value(report->summary)));
    styled_end_line(text);
}

static const char *members_label_of(const json_t *finding)
{
    return finding_kind_named(text_of(finding, "kind"))->members_label;
}

void status_write_members(const json_t *finding, size_t column, size_t shown,
                          struct styled_text *text)
{
    const char *label = members_label_of(finding);
    if (label) {
        styled_column(text, column);
        styled_printf(text, STYLE_PLAIN, "%s:", label);
        styled_end_line(text);
    }
    styled_column(text, column);
    status_write_names(json_object_get(finding, "members"), shown,
                       (size_t)json_integer_value(json_object_get(finding, "count")), text);
    styled_end_line(text);
}

void status_write_culprits(const json_t *finding, size_t fewest, struct styled_text *text)
{
    const json_t *names = json_object_get(finding, "members");
    size_t count = (size_t)json_integer_value(json_object_get(finding, "count"));
    if (json_array_size(names) == 0 || count < fewest)
        return;
    if (members_label_of(finding))
        styled_printf(text, STYLE_PLAIN, "; %s", members_label_of(finding));
    styled_put(text, STYLE_PLAIN, span_text(": "));
    status_write_names(names, NAMES_PER_LINE, count, text);
}

/* A partition names no members, but the finding about its failures does. */
static const json_t *failures_of_partition(const json_t *findings)
{
    const json_t *finding;
    size_t i;
    if (finding_kind_named(text_of(json_array_get(findings, 0), "kind")) !=
        &finding_kinds[FINDING_CUT_OFF])
        return NULL;
    json_array_foreach (findings, i, finding)
        if (finding_kind_named(text_of(finding, "kind"))->properties & FINDING_IS_FAILURE)
            return finding;
    return NULL;
}

void status_write_headline(const struct status_report *report, struct styled_text *text)
{
    const json_t *worst = json_array_get(report->findings, 0);
    if (!worst) {
        write_summary(report, text);
        return;
    }
    status_write_what(worst, text);
    status_write_culprits(worst, 2, text);
    status_write_culprits(failures_of_partition(report->findings), 1, text);
    styled_end_line(text);
}

/* Writes the first finding with each reason, so that a second cause does not hide behind the first.
 * Appends the other findings to `rest`. */
static void write_examples(const json_t *group, json_t *rest, struct styled_text *text)
{
    SCOPED(json_decrefp) json_t *reasons = json_object();
    json_t *finding;
    size_t i;
    json_array_foreach (group, i, finding) {
        const char *reason = text_of(finding, "reason");
        if (json_object_get(reasons, reason) || json_object_size(reasons) == EXAMPLES_SHOWN) {
            json_array_append(rest, finding);
            continue;
        }
        json_object_set_new(reasons, reason, json_null());
        status_write_title(finding, text);
    }
}

/* The checks of one service are adjacent, and it is named once. */
static void write_rest(const json_t *rest, struct styled_text *text)
{
    SCOPED(json_decrefp) json_t *services = json_array();
    const json_t *finding, *previous = NULL;
    size_t i;
    json_array_foreach (rest, i, finding) {
        json_t *service = json_object_get(finding, "service");
        if (!json_equal(service, previous))
            json_array_append(services, service);
        previous = service;
    }
    styled_printf(text, STYLE_PLAIN, "  %zu similar %s (see -verbose): ", json_array_size(rest),
                  plural(json_array_size(rest), "finding", "findings"));
    status_write_names(services, SERVICES_SHOWN, json_array_size(services), text);
    styled_end_line(text);
}

static void write_group(const json_t *group, struct styled_text *text)
{
    const json_t *first = json_array_get(group, 0), *names = json_object_get(first, "members");
    SCOPED(json_decrefp) json_t *rest = json_array();
    write_examples(group, rest, text);
    if (json_array_size(names) > 1)
        status_write_members(first, 2, NAMES_SHOWN, text);
    if (json_array_size(rest) > 0)
        write_rest(rest, text);
    styled_column(text, 2);
    styled_put(text, STYLE_PLAIN, span_text(text_of(first, "remedy")));
    styled_end_line(text);
}

void status_write_findings(const struct status_report *report, bool verbose,
                           struct styled_text *text)
{
    static const char *const shared[] = {"kind", "urgent", "members", "count", "remedy", NULL};
    const json_t *group;
    size_t i;
    if (!report->findings)
        return;
    if ((report->counts[KIND_ALIVE] > 1 || json_array_size(report->findings) == 0) &&
        !is_urgent(json_array_get(report->findings, 0)))
        write_summary(report, text);
    SCOPED(json_decrefp)
    json_t *groups = status_groups_new(report->findings, "service", verbose ? NULL : shared);
    json_array_foreach (groups, i, group)
        write_group(group, text);
    styled_end_line(text);
}

bool status_finding_names(const struct status_report *report, enum finding_kind kind,
                          struct span member)
{
    const json_t *finding, *name;
    size_t i, j;
    json_array_foreach (report->findings, i, finding)
        json_array_foreach (json_object_get(finding, "members"), j, name)
            if (strcmp(text_of(finding, "kind"), finding_kinds[kind].name) == 0 &&
                span_equal_text(member, json_string_value(name)))
                return true;
    return false;
}

bool status_is_flapping(const struct status_report *report, const struct rpc_member *member)
{
    return status_finding_names(report, FINDING_FLAPPING, member->name);
}
