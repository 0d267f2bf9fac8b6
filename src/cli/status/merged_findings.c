/* Observers word the same problem differently: one has counted 9 restarts and another 10. Problems
 * are therefore identified by their kind, subject and members, and by their text only if they name
 * no member. The reports come from other machines, so any field may be missing or have the wrong
 * type.
 *
 * The result maps each kind to an object with these fields:
 *
 *     reporters   the set of members that report the kind, as the keys of an object
 *     truncated   those of them that had to leave out some findings
 *     problems    by identity: a finding, with its own "reporters"
 *     fixes       how many members suggest each fix
 *     check_fixes the same, from the members that run a failing check; missing if there is none
 *     urgent      true if any of the problems is */
#include "merged_findings.h"

#include "finding_kinds.h"
#include "status_findings.h"

#include <stdlib.h>
#include <strings.h>

enum { NAMES_SHOWN = 5, PROBLEMS_SHOWN = 8, NAMES_COMPARED_MAX = 16, IDENTITY_SIZE_MAX = 8192 };

static const char *string_of(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : "";
}

static bool is_kind(const char *name, enum finding_kind kind)
{
    return strcmp(name, finding_kinds[kind].name) == 0;
}

static const char *subject_of(const json_t *finding)
{
    const char *key = finding_kind_named(string_of(finding, "kind"))->subject_key;
    return key ? string_of(finding, key) : "";
}

static bool names_members(const json_t *problem)
{
    return json_array_size(json_object_get(problem, "members")) > 0;
}

static bool is_urgent(const json_t *object)
{
    return json_is_true(json_object_get(object, "urgent"));
}

/* Returns the object under `key`, which it adds if it is missing. */
static json_t *child_object(json_t *parent, const char *key)
{
    if (!json_object_get(parent, key))
        json_object_set_new(parent, key, json_object());
    return json_object_get(parent, key);
}

static void add_reporter(json_t *object, const char *member)
{
    json_object_set_new(child_object(object, "reporters"), member, json_null());
}

static size_t count_reporters(const json_t *object)
{
    return json_object_size(json_object_get(object, "reporters"));
}

/* --- merging --- */

/* Only the member that runs a service's check knows why it fails. */
static bool is_service_check(const json_t *finding)
{
    return is_kind(string_of(finding, "kind"), FINDING_CHECK_FAILING) && subject_of(finding)[0];
}

/* The other members name the machine whose check fails. The one that runs it does not. */
static bool is_reporters_check(const json_t *finding)
{
    return is_service_check(finding) ||
           (is_kind(string_of(finding, "kind"), FINDING_CHECK_FAILING) && !names_members(finding));
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void append_identity(struct buffer *out, const json_t *finding)
{
    const json_t *members = json_object_get(finding, "members");
    const char *names[NAMES_COMPARED_MAX];
    size_t count = json_array_size(members);
    if (count == 0 || count > NAMES_COMPARED_MAX ||
        (json_int_t)count != json_integer_value(json_object_get(finding, "count"))) {
        buffer_append_text(out, string_of(finding, "what"));
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const char *name = json_string_value(json_array_get(members, i));
        names[i] = name ? name : "";
    }
    qsort((void *)names, count, sizeof *names, compare_names);
    buffer_append_text(out, subject_of(finding));
    for (size_t i = 0; i < count; i++)
        buffer_printf(out, "\n%s", names[i]);
}

static bool is_about(const json_t *finding, const char *member)
{
    const json_t *members = json_object_get(finding, "members");
    const char *name = json_string_value(json_array_get(members, 0));
    return json_array_size(members) == 1 && name && strcmp(name, member) == 0;
}

/* Keeps the earliest start, and the wording of the member that has the problem if it reports it. */
static void merge_problem(json_t *kind, const char *member, json_t *finding)
{
    BUFFER(identity, IDENTITY_SIZE_MAX);
    append_identity(&identity, finding);
    json_t *problem = child_object(child_object(kind, "problems"), buffer_text(&identity));
    const char *since = string_of(finding, "since"), *earliest = string_of(problem, "since");
    if (since[0] && (!earliest[0] || strcmp(since, earliest) < 0))
        json_object_set(problem, "since", json_object_get(finding, "since"));
    if (is_about(finding, member))
        json_object_set(problem, "what", json_object_get(finding, "what"));
    add_reporter(problem, member);
    json_object_update_missing(problem, finding);
    add_reporter(kind, member);
    if (is_urgent(finding)) {
        json_object_set_new(problem, "urgent", json_true());
        json_object_set_new(kind, "urgent", json_true());
    }
}

static void count_fix(json_t *fixes, const json_t *finding)
{
    const char *fix = string_of(finding, "remedy");
    if (fix[0])
        json_object_set_new(fixes, fix,
                            json_integer(json_integer_value(json_object_get(fixes, fix)) + 1));
}

/* The checks of a service are listed with the finding about the service, as its reasons. */
static void merge_report(json_t *merged, const char *member, const json_t *report)
{
    bool has_service_check = false;
    json_t *item;
    size_t i;
    json_array_foreach (json_object_get(report, "details"), i, item) {
        if (!string_of(item, "kind")[0] || !string_of(item, "what")[0])
            continue;
        bool is_reason = is_service_check(item);
        json_t *kind = child_object(merged, is_reason ? finding_kinds[FINDING_SERVICE_FAILING].name
                                                      : string_of(item, "kind"));
        merge_problem(kind, member, item);
        count_fix(child_object(kind, is_reporters_check(item) ? "check_fixes" : "fixes"), item);
        has_service_check |= is_reason;
    }
    json_array_foreach (json_object_get(report, "findings"), i, item) {
        const char *name = json_string_value(item);
        if (!name || (has_service_check && is_kind(name, FINDING_CHECK_FAILING)))
            continue;
        add_reporter(child_object(merged, name), member);
        if (json_integer_value(json_object_get(report, "omitted")) > 0)
            json_object_set_new(child_object(child_object(merged, name), "truncated"), member,
                                json_null());
    }
}

/* Returns whether the subject of `problem` reports the same about `reporter`, and that report is the
 * one to keep: it has more reporters, or else its subject sorts last. */
static bool is_mirrored(const json_t *problems, const json_t *problem, const char *reporter)
{
    const char *subject = json_string_value(json_array_get(json_object_get(problem, "members"), 0));
    BUFFER(identity, IDENTITY_SIZE_MAX);
    buffer_printf(&identity, "\n%s", reporter);
    const json_t *mirror = json_object_get(problems, buffer_text(&identity));
    if (!subject || !json_object_get(json_object_get(mirror, "reporters"), subject))
        return false;
    if (count_reporters(mirror) != count_reporters(problem))
        return count_reporters(mirror) > count_reporters(problem);
    return strcmp(reporter, subject) > 0;
}

/* Both ends of a broken path report each other. That is one problem, and its subject is the member
 * that more of the others cannot reach. */
static void drop_mirrored_problems(json_t *kind)
{
    json_t *problems = json_object_get(kind, "problems"), *problem, *unused;
    const char *identity, *reporter;
    void *next;
    json_object_foreach_safe(problems, next, identity, problem)
    {
        bool mirrored = true;
        json_object_foreach (json_object_get(problem, "reporters"), reporter, unused)
            mirrored &= is_mirrored(problems, problem, reporter);
        if (mirrored)
            json_object_del(problems, identity);
    }
}

json_t *merged_findings_new(json_t *members)
{
    json_t *merged = json_object();
    const json_t *report;
    const char *name;
    json_object_foreach (members, name, report)
        merge_report(merged, name, report);
    for (enum finding_kind kind = 0; kind < FINDING_KINDS; kind++)
        if (finding_kind_has(kind, FINDING_IS_MUTUAL))
            drop_mirrored_problems(json_object_get(merged, finding_kinds[kind].name));
    return merged;
}

/* --- output --- */

void status_all_write_fix(const char *fix, struct styled_text *text)
{
    styled_column(text, STATUS_ALL_VALUE_COLUMN);
    styled_put(text, STYLE_PLAIN, span_text(fix));
    styled_end_line(text);
}

static void write_reporters(const json_t *object, size_t shown, struct styled_text *text)
{
    const char *name;
    const json_t *unused;
    size_t count = 0;
    json_object_foreach (json_object_get(object, "reporters"), name, unused) {
        if (count == shown) {
            styled_printf(text, STYLE_PLAIN, " and %zu more", count_reporters(object) - shown);
            return;
        }
        styled_put(text, STYLE_PLAIN, span_text(count++ > 0 ? ", " : ""));
        styled_put(text, STYLE_PLAIN, span_text(name));
    }
}

/* Returns the fix that most members suggest, or NULL. An isolated member may suggest another. */
static const char *usual_fix(json_t *fixes)
{
    const char *fix, *best = NULL;
    const json_t *count;
    json_object_foreach (fixes, fix, count)
        if (!best || json_integer_value(count) > json_integer_value(json_object_get(fixes, best)))
            best = fix;
    return best;
}

/* A member that had no space for a problem of others is assumed to see it too. */
static bool is_seen_by_all(const json_t *kind, const json_t *problem)
{
    const char *member;
    const json_t *unused;
    json_object_foreach (json_object_get(kind, "reporters"), member, unused)
        if (!json_object_get(json_object_get(problem, "reporters"), member) &&
            !(names_members(problem) &&
              json_object_get(json_object_get(kind, "truncated"), member)))
            return false;
    return true;
}

/* A problem that only some of the kind's reporters see begins with their names. */
static void write_problem(const json_t *kind, const json_t *problem, struct styled_text *text)
{
    const json_t *members = json_object_get(problem, "members");
    json_int_t count = json_integer_value(json_object_get(problem, "count"));
    styled_column(text, STATUS_ALL_VALUE_COLUMN);
    if (!is_seen_by_all(kind, problem)) {
        write_reporters(problem, NAMES_SHOWN, text);
        styled_put(text, STYLE_PLAIN, span_text(": "));
    }
    status_write_title(problem, text);
    if (count < 2 || json_array_size(members) == 0)
        return;
    status_write_members(problem, STATUS_ALL_VALUE_COLUMN + 2, NAMES_SHOWN, text);
}

/* Writes the problems that are, or are not, checks of services. Each list has its own limit. */
static void write_problems(const json_t *kind, bool checks, struct styled_text *text)
{
    const char *identity;
    const json_t *problem;
    size_t count = 0;
    json_object_foreach (json_object_get(kind, "problems"), identity, problem)
        if (is_service_check(problem) == checks && count++ < PROBLEMS_SHOWN)
            write_problem(kind, problem, text);
    if (count <= PROBLEMS_SHOWN)
        return;
    styled_column(text, STATUS_ALL_VALUE_COLUMN);
    styled_printf(text, STYLE_PLAIN, "and %zu more; `-format=json` lists all",
                  count - PROBLEMS_SHOWN);
    styled_end_line(text);
}

static void write_kind(const char *name, const json_t *kind, struct styled_text *text)
{
    styled_put(text, STYLE_TITLE, span_text("Finding"));
    styled_column(text, STATUS_ALL_VALUE_COLUMN);
    styled_put(text, is_urgent(kind) ? STYLE_BAD : STYLE_WARNING, span_text(name));
    styled_put(text, STYLE_PLAIN, span_text(", reported by "));
    write_reporters(kind, NAMES_SHOWN, text);
    styled_end_line(text);
    write_problems(kind, false, text);
    write_problems(kind, true, text);
    json_t *check_fixes = json_object_get(kind, "check_fixes");
    const char *fix = usual_fix(check_fixes ? check_fixes : json_object_get(kind, "fixes"));
    if (check_fixes && fix)
        status_all_write_fix("To read a check's output, run `serf status` on its member.", text);
    /* A full response has space only for the kinds. */
    status_all_write_fix(fix ? fix : "Run `serf status` there for the details and the fix.", text);
}

size_t merged_findings_write(json_t *merged, struct styled_text *text)
{
    const char *name;
    const json_t *kind;
    for (int urgent = 1; urgent >= 0; urgent--)
        json_object_foreach (merged, name, kind)
            if (is_urgent(kind) == urgent)
                write_kind(name, kind, text);
    return json_object_size(merged);
}

/* Of two equally severe problems, the one that names members says more: "db-1 failed" rather than
 * "This agent lost the only other member". Maintenance is the least of all. */
static bool is_worse(const json_t *problem, const json_t *other)
{
    if (is_urgent(problem) != is_urgent(other))
        return is_urgent(problem);
    if (is_service_check(problem) != is_service_check(other))
        return !is_service_check(problem);
    bool is_planned = is_kind(string_of(problem, "kind"), FINDING_MAINTENANCE);
    if (is_planned != is_kind(string_of(other, "kind"), FINDING_MAINTENANCE))
        return !is_planned;
    if (names_members(problem) != names_members(other))
        return names_members(problem);
    return count_reporters(problem) > count_reporters(other);
}

/* Returns the failing check of the service that most members report, or NULL. */
static const json_t *usual_check(json_t *merged, const json_t *failing)
{
    const json_t *kind = json_object_get(merged, string_of(failing, "kind")), *problem,
                 *best = NULL;
    const char *identity;
    json_object_foreach (json_object_get(kind, "problems"), identity, problem)
        if (is_service_check(problem) &&
            strcasecmp(subject_of(problem), subject_of(failing)) == 0 &&
            (!best || is_worse(problem, best)))
            best = problem;
    return best;
}

/* Writes the check's reason, with its members if the service also fails on others. A finding without
 * a reason of its own is quoted whole. */
static void write_reason(const json_t *check, const json_t *failing, struct styled_text *text)
{
    json_int_t count = json_integer_value(json_object_get(failing, "count"));
    bool is_shared = (json_int_t)count_reporters(check) >= count;
    const char *reason = string_of(check, json_object_get(check, "reason") ? "reason" : "what");
    if (!is_shared) {
        styled_put(text, STYLE_PLAIN, span_text(" ("));
        write_reporters(check, 2, text);
    }
    styled_put(text, STYLE_PLAIN, span_text(": "));
    styled_put(text, STYLE_PLAIN, span_text(reason));
    styled_put(text, STYLE_PLAIN, span_text(is_shared ? "" : ")"));
}

bool merged_findings_write_worst(json_t *merged, struct styled_text *text)
{
    const char *name, *identity;
    const json_t *kind, *problem, *worst = NULL;
    json_object_foreach (merged, name, kind)
        json_object_foreach (json_object_get(kind, "problems"), identity, problem)
            if (!worst || is_worse(problem, worst))
                worst = problem;
    if (!worst)
        return false;
    if (!names_members(worst)) { /* it is about the reporters themselves */
        write_reporters(worst, 2, text);
        styled_put(text, STYLE_PLAIN, span_text(": "));
    }
    status_write_what(worst, text);
    status_write_culprits(worst, 2, text);
    const json_t *check = is_service_check(worst) ? NULL : usual_check(merged, worst);
    if (check)
        write_reason(check, worst, text);
    styled_end_line(text);
    return true;
}
