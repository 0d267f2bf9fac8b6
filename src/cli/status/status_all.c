/* `serf status -all`: asks every member how it is (SERF_STATUS_QUERY), and prints only what differs
 * between them. Members of Serf do no more than acknowledge the question. */
#include "status_all.h"

#include "json_tree.h"
#include "query_run.h"
#include "responders.h"
#include "status_findings.h"

#include <stdlib.h>
#include <time.h>

enum { CLOCK_OFF_S = 10, NAMES_SHOWN = 5 };

struct all {
    json_t *members; /* what each one said; null: only that it is there */
    struct responders responders;
};

static json_t *find(const struct all *all, struct span name)
{
    return json_object_getn(all->members, (const char *)name.data, name.size);
}

static void take_ack(void *context, struct span from)
{
    struct all *all = context;
    if (!find(all, from))
        json_object_setn_new(all->members, (const char *)from.data, from.size, json_null());
}

static void take_response(void *context, struct span from, struct span payload)
{
    struct all *all = context;
    json_t *told = json_tree_parse(payload, NULL);
    if (told) {
        json_t *time_of = json_object_get(told, "time");
        json_object_set_new(told, "clock_ahead",
                            json_integer(json_integer_value(time_of) - (json_int_t)time(NULL)));
        json_object_setn_new(all->members, (const char *)from.data, from.size, told);
    }
    responders_mark(&all->responders, from, RESPONDER_ANSWERED);
}

static void take_gone(void *context, struct span name)
{
    responders_mark(&((struct all *)context)->responders, name, RESPONDER_GONE);
}

static bool all_answered(void *context)
{
    return ((struct all *)context)->responders.pending == 0;
}

/* --- what differs --- */

/* {value: [names]} */
static void add(json_t *groups, const char *value, const char *name)
{
    json_t *names = json_object_get(groups, value);
    if (!names)
        json_object_set_new(groups, value, names = json_array());
    json_array_append_new(names, json_string(name));
}

/* One line for each value but the most frequent one, unless `rare`: then for each. `of` introduces the
 * members. Returns how many. */
static size_t write_groups(const json_t *groups, const char *title, bool rare, const char *of,
                           struct styled_text *text)
{
    const char *value, *usual = "";
    const json_t *names;
    size_t most = 0, lines = 0;
    json_object_foreach ((json_t *)(uintptr_t)groups, value, names)
        if (!rare && json_array_size(names) > most) {
            most = json_array_size(names);
            usual = value;
        }
    json_object_foreach ((json_t *)(uintptr_t)groups, value, names) {
        if (most > 0 && strcmp(value, usual) == 0)
            continue;
        styled_put(text, STYLE_TITLE, span_text(title));
        styled_column(text, 16);
        styled_put(text, STYLE_WARNING, span_text(value));
        styled_put(text, STYLE_PLAIN, span_text(of));
        status_write_names(names, NAMES_SHOWN, json_array_size(names), text);
        if (most > 0) {
            styled_put(text, STYLE_FAINT, span_text("; most have "));
            styled_put(text, STYLE_FAINT, span_text(usual));
        }
        styled_end_line(text);
        lines++;
    }
    return lines;
}

/* The value of a member as text; NULL: it did not say. */
static const char *value_of(const json_t *told, const char *key, char number[32])
{
    const json_t *value = json_object_get(told, key);
    if (!json_is_integer(value))
        return json_string_value(value);
    snprintf(number, 32, "%lld", (long long)json_integer_value(value));
    return number;
}

static size_t compare(json_t *members, const char *key, const char *title, struct styled_text *text)
{
    const char *name, *value;
    const json_t *told;
    char number[32];
    SCOPED(json_decrefp) json_t *groups = json_object();
    json_object_foreach (members, name, told)
        if ((value = value_of(told, key, number)))
            add(groups, value[0] ? value : "none", name);
    return write_groups(groups, title, false, " on ", text);
}

static int by_size(const void *a, const void *b)
{
    json_int_t x = *(const json_int_t *)a, y = *(const json_int_t *)b;
    return (x > y) - (x < y);
}

/* What most clocks show is right, which may not be the one of this machine. */
static json_int_t median_lead(json_t *members)
{
    json_int_t *leads = calloc(json_object_size(members) + 1, sizeof *leads);
    const char *name;
    const json_t *told;
    size_t count = 0;
    json_object_foreach (members, name, told)
        if (leads && json_is_object(told))
            leads[count++] = json_integer_value(json_object_get(told, "clock_ahead"));
    if (count > 0)
        qsort(leads, count, sizeof *leads, by_size);
    json_int_t median = leads ? leads[count / 2] : 0;
    free(leads);
    return median;
}

static size_t write_clocks(json_t *members, struct styled_text *text)
{
    const char *name;
    const json_t *told;
    char difference[48];
    json_int_t median = median_lead(members);
    SCOPED(json_decrefp) json_t *groups = json_object();
    json_object_foreach (members, name, told) {
        json_int_t ahead = json_integer_value(json_object_get(told, "clock_ahead")) - median;
        snprintf(difference, sizeof difference, "%lld s %s", llabs(ahead),
                 ahead < 0 ? "behind" : "ahead");
        if (json_is_object(told) && llabs(ahead) >= CLOCK_OFF_S)
            add(groups, difference, name);
    }
    return write_groups(groups, "Clock", true, " on ", text);
}

static size_t write_findings(json_t *members, struct styled_text *text)
{
    const char *name;
    const json_t *told, *finding;
    size_t i;
    SCOPED(json_decrefp) json_t *groups = json_object();
    json_object_foreach (members, name, told)
        json_array_foreach (json_object_get(told, "findings"), i, finding)
            if (json_is_string(finding))
                add(groups, json_string_value(finding), name);
    return write_groups(groups, "Finding", true, ", says ", text);
}

/* Agents of Serf acknowledge the question, and say nothing. Returns how many there are. */
static size_t write_agents_of_serf(json_t *members, struct styled_text *text)
{
    const char *name;
    const json_t *told;
    SCOPED(json_decrefp) json_t *names = json_array();
    json_object_foreach (members, name, told)
        if (json_is_null(told))
            json_array_append_new(names, json_string(name));
    if (json_array_size(names) == 0)
        return 0;
    styled_put(text, STYLE_TITLE, span_text("No report"));
    styled_column(text, 16);
    styled_put(text, STYLE_PLAIN, span_text("from agents of HashiCorp Serf: "));
    status_write_names(names, NAMES_SHOWN, json_array_size(names), text);
    styled_end_line(text);
    return json_array_size(names);
}

void status_all_write(json_t *members, struct span silent, struct styled_text *text)
{
    size_t lines = write_findings(members, text) + write_clocks(members, text) +
                   compare(members, "version", "Version", text) +
                   compare(members, "key", "Primary key", text) +
                   compare(members, "alive", "Sees alive", text);
    if (silent.size > 0) {
        styled_put(text, STYLE_TITLE, span_text("No answer"));
        styled_column(text, 16);
        styled_put(text, STYLE_PLAIN, silent);
        styled_end_line(text);
    }
    size_t of_serf = write_agents_of_serf(members, text);
    if (lines > 0 || silent.size > 0 || of_serf == json_object_size(members))
        return;
    size_t reporting = json_object_size(members) - of_serf;
    if (reporting == 1)
        styled_printf(text, STYLE_GOOD, "The only %smember finds nothing wrong",
                      of_serf > 0 ? "other " : "");
    else
        styled_printf(text, STYLE_GOOD, "All %zu %s agree, and find nothing wrong", reporting,
                      of_serf > 0 ? "others" : "members");
    styled_end_line(text);
}

json_t *status_all_ask(struct rpc_client *client, struct buffer *silent, struct buffer *error)
{
    const struct rpc_query query = {.name = span_text("_serf_status"), .request_ack = true};
    struct all all = {.members = json_object()};
    const struct query_observer observer = {.context = &all,
                                            .ack = take_ack,
                                            .response = take_response,
                                            .gone = take_gone,
                                            .satisfied = all_answered};
    enum query_end end =
        responders_fetch(&all.responders, client, &query, RPC_ANSWER_TIMEOUT_NS, error)
            ? query_run(client, &query, &observer, error)
            : QUERY_REFUSED;
    for (size_t i = 0; i < all.responders.list.count; i++) /* those of Serf are not silent */
        if (find(&all, all.responders.list.members[i].name))
            responders_mark(&all.responders, all.responders.list.members[i].name,
                            RESPONDER_ANSWERED);
    responders_append_silent(&all.responders, silent);
    responders_fini(&all.responders);
    if (end == QUERY_DONE || end == QUERY_SATISFIED)
        return all.members;
    json_decref(all.members);
    return NULL;
}
