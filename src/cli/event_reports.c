/* Decodes, judges and formats the results of a tracked event (see event_reports.h). */
#include "event_reports.h"

#include "array.h"
#include "readable_text.h"

#include <stdlib.h>

struct result_kind {
    const char *name; /* as the agent sends it */
    bool is_problem;
    const char *explanation; /* NULL if the handlers have run, and the exit status explains it */
};

static const struct result_kind kinds[] = {
    {"ok", false, NULL},
    {"failed", true, NULL},
    {"no-handler", false, "received, but it has no handler for this event"},
    {"down", false, "had already failed; it gets the event if it returns in time"},
    {"running", true, "received, but its handlers have not finished"},
    {"superseded", true, "a newer event of this name replaced it; see -coalesce"},
    {"dropped", true, "a handler's queue was full"},
    {"received", true, "HashiCorp Serf does not report on handlers"},
    {"silent", true, "did not confirm the event"},
    {"gone", true, "failed or left before it reported"},
};

static const struct result_kind *kind_of(const struct rpc_event_report *report)
{
    static const struct result_kind unknown = {"unknown", true,
                                               "received, but it has no record of the result"};
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
        if (span_equal_text(report->result, kinds[i].name))
            return &kinds[i];
    return &unknown;
}

static int by_member(const void *a, const void *b)
{
    return span_compare(((const struct rpc_event_report *)a)->member,
                        ((const struct rpc_event_report *)b)->member);
}

bool event_reports_read(struct event_reports *reports, struct span response, struct buffer *error)
{
    static const char malformed[] = "the agent sent a malformed response";
    struct rpc_tracked_event_response body;
    struct rpc_walker walker;
    if (!rpc_read(response, &rpc_tracked_event_response_structure, &body) ||
        !rpc_list_open(&walker, body.reports))
        return buffer_refuse(error, malformed);
    for (; walker.left > 0; walker.left--) {
        struct rpc_event_report report;
        if (msgpack_read_structure(&walker.reader, &rpc_event_report_structure, &report) !=
            MSGPACK_OK)
            return buffer_refuse(error, malformed);
        if (!array_append(&reports->items, &reports->count, &report, sizeof report))
            return buffer_refuse(error, "out of memory");
    }
    if (reports->count > 0)
        qsort(reports->items, reports->count, sizeof *reports->items, by_member);
    return true;
}

void event_reports_fini(struct event_reports *reports)
{
    free(reports->items);
    *reports = (struct event_reports){};
}

size_t event_reports_count_problems(const struct event_reports *reports)
{
    size_t count = 0, down = 0;
    for (size_t i = 0; i < reports->count; i++) {
        count += kind_of(&reports->items[i])->is_problem;
        down += span_equal_text(reports->items[i].result, "down");
    }
    return 2 * down >= reports->count ? count + down : count;
}

bool event_reports_lack_handlers(const struct event_reports *reports)
{
    for (size_t i = 0; i < reports->count; i++)
        if (!span_equal_text(reports->items[i].result, "no-handler") &&
            !span_equal_text(reports->items[i].result, "down"))
            return false;
    return true;
}

void event_reports_append_text(const struct event_reports *reports, struct buffer *out)
{
    for (size_t i = 0; i < reports->count; i++) {
        const struct rpc_event_report *report = &reports->items[i];
        const struct result_kind *kind = kind_of(report);
        buffer_append_readable(out, report->member);
        if (kind->explanation)
            buffer_printf(out, ": %s (%s)\n", kind->name, kind->explanation);
        else
            buffer_printf(out, ": %s (exit status %u)\n", kind->name, report->status);
    }
}

void event_reports_write_json(const struct event_reports *reports, struct json_writer *json)
{
    json_begin_array(json);
    for (size_t i = 0; i < reports->count; i++) {
        const struct rpc_event_report *report = &reports->items[i];
        const struct result_kind *kind = kind_of(report);
        json_begin_object(json);
        json_field_string(json, "name", report->member);
        json_field_text(json, "result", kind->name);
        if (kind->explanation)
            json_field_null(json, "status");
        else
            json_field_uint(json, "status", report->status);
        json_end_object(json);
    }
    json_end_array(json);
}
