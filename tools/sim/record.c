/* Builds the JSON result of a run: samples and reports while it runs, and totals at its end. */
#include "scenario.h"

#include "coordinate.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

static const uint64_t sample_interval = 100 * NANOSECONDS_PER_MS;

/* --- during the run --- */

static json_t *add_list(json_t *result, const char *key)
{
    json_t *list = json_array();
    json_object_set_new(result, key, list);
    return list;
}

void record_begin(struct record *record, const json_t *request)
{
    const json_t *reports_from = json_object_get(request, "reports_from");
    *record = (struct record){.result = json_object()};
    record->marks = add_list(record->result, "marks");
    if (json_is_true(json_object_get(request, "plot")))
        record->samples = add_list(record->result, "samples");
    if (reports_from)
        record->reports = add_list(record->result, "reports");
    if (json_is_true(json_object_get(request, "faults")))
        record->faults = add_list(record->result, "faults");
    record->reports_from = (uint64_t)json_integer_value(reports_from);
}

static int compare(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

static void sort(uint32_t *numbers, size_t count)
{
    qsort(numbers, count, sizeof *numbers, compare);
}

void record_sample(struct record *record, const struct simulation *simulation)
{
    const struct view_table *views = &simulation->checker->views;
    if (!record->samples || simulation->now < record->next_sample)
        return;
    uint32_t *alive = sim_allocate(views->running + 1, sizeof *alive), count = 0;
    for (uint32_t i = 0; i < views->member_count; i++)
        if (views->subjects[i].truth == TRUTH_RUNNING)
            alive[count++] = views->rows[i].alive;
    sort(alive, count);
    json_array_append_new(record->samples, json_pack("[Iiiii]", (json_int_t)simulation->now, count,
                                                     alive[count > 0 ? count - 1 : 0], alive[0],
                                                     alive[count > 0 ? (count - 1) / 2 : 0]));
    free(alive);
    record->next_sample = simulation->now - simulation->now % sample_interval + sample_interval;
}

void record_mark(struct record *record, const struct simulation *simulation, uint32_t action)
{
    const struct simulation_counts *counts = &simulation->counts;
    json_array_append_new(
        record->marks, json_pack("[IiIIII]", (json_int_t)simulation->now, action,
                                 (json_int_t)counts->datagrams, (json_int_t)counts->datagram_bytes,
                                 (json_int_t)counts->stream_bytes, (json_int_t)counts->streams));
}

void record_report(struct record *record, const struct simulation *simulation, uint32_t viewer,
                   uint32_t subject, unsigned kind)
{
    if (simulation->now >= record->reports_from)
        json_array_append_new(record->reports, json_pack("[Iiii]", (json_int_t)simulation->now,
                                                         viewer, subject, kind));
}

static json_t *member_json(int64_t member)
{
    char name[MEMBER_NAME_SIZE] = "-";
    if (member != CHECKER_NO_MEMBER)
        machine_name((uint32_t)member, name);
    return json_string(name);
}

void record_fault(struct record *record, const struct simulation *simulation,
                  const struct action *action, uint32_t member)
{
    bool is_restart = action->kind == ACTION_RESTART;
    bool leaves = action->kind == ACTION_LEAVE || (is_restart && action->gracefully);
    bool crashes = action->kind == ACTION_CRASH || action->kind == ACTION_VANISH;
    if (!record->faults || !simulation->machines[member].serf || !(is_restart || leaves || crashes))
        return;
    json_array_append_new(record->faults,
                          json_pack("{s:f, s:i, s:o, s:b, s:f, s:b, s:b}", "seconds",
                                    (double)simulation->now / 1e9, "line", action->line, "member",
                                    member_json(member), "leaves", leaves, "pause",
                                    (double)action->pause / 1e9, "moves", action->new_address,
                                    "healthy", simulation->checker->healthy));
}

/* --- at the end of the run --- */

static void put(json_t *object, const char *key, uint64_t number)
{
    json_object_set_new(object, key, json_integer((json_int_t)number));
}

static void put_seconds(json_t *object, const char *key, uint64_t nanoseconds)
{
    json_object_set_new(object, key, json_real((double)nanoseconds / (double)NANOSECONDS_PER_S));
}

static void put_counts(json_t *result, const struct simulation_counts *counts,
                       const struct checker_totals *totals)
{
    put(result, "datagrams", counts->datagrams);
    put(result, "datagram_bytes", counts->datagram_bytes);
    put(result, "datagrams_lost", counts->datagrams_lost);
    put(result, "distant_datagrams", counts->distant_datagrams);
    put(result, "streams", counts->streams);
    put(result, "stream_bytes", counts->stream_bytes);
    put(result, "joins", totals->joins);
    put(result, "failures", totals->failures);
    put(result, "false_failures", totals->false_failures);
    put(result, "leaves", totals->leaves);
    put(result, "updates", totals->updates);
    put(result, "crashes", totals->crashes);
    put(result, "crashes_known", totals->crashes_known);
    put_seconds(result, "worst_crash_seconds", totals->worst_crash);
    put_seconds(result, "mean_crash_seconds",
                totals->crashes_known > 0 ? totals->crash_sum / totals->crashes_known : 0);
    put(result, "healings", totals->healings);
    put(result, "slow_healings", totals->slow_healings);
    put_seconds(result, "worst_healing_seconds", totals->worst_healing);
}

static void put_deliveries(json_t *result, const struct checker *checker)
{
    struct coverage events, answers;
    checker_coverage(checker, &events, &answers);
    put(result, "user_events", checker->deliveries.event_count);
    put(result, "user_deliveries", events.delivered);
    put(result, "user_deliveries_expected", events.expected);
    put(result, "queries", checker->deliveries.query_count);
    put(result, "answers", answers.delivered);
    put(result, "answers_expected", answers.expected);
}

static void put_agreement(json_t *result, const struct checker *checker)
{
    uint64_t changed = checker->last_change > checker->healthy_since ? checker->last_change
                                                                     : checker->healthy_since;
    json_object_set_new(result, "agreed", json_boolean(checker->agrees && checker->healthy));
    put_seconds(result, "agreement_seconds",
                checker->agrees_since > changed ? checker->agrees_since - changed : 0);
    put_seconds(result, "settle_bound_seconds", checker_settle_bound(checker));
    put_seconds(result, "crash_bound_seconds", checker->bounds.crash);
    json_object_set_new(result, "all_bounds_passed", json_boolean(checker_is_settled(checker)));
}

static void put_active_checks(json_t *result, const struct checker *checker)
{
    json_t *names = add_list(result, "active");
    for (enum invariant i = 0; i < INVARIANTS; i++)
        if (checker->active[i])
            json_array_append_new(names, json_string(invariant_name(i)));
}

static json_t *violation_json(const struct violation *violation)
{
    if (!violation->found)
        return json_null();
    json_t *object = json_pack("{s:s, s:s}", "invariant", invariant_name(violation->invariant),
                               "what", violation->text);
    put_seconds(object, "seconds", violation->time);
    json_object_set_new(object, "seen_by", member_json(violation->viewer));
    json_object_set_new(object, "about", member_json(violation->subject));
    return object;
}

/* --- coordinates --- */

enum {
    COORDINATES_MAX = 512,  /* At most this many members are compared. */
    ERROR_MAX = 1000000000, /* cap on a relative error, in millionths */
};

static bool own_coordinate(const struct machine *machine, struct coordinate *coordinate)
{
    char name[MEMBER_NAME_SIZE];
    machine_name(machine->number, name);
    return machine->serf && serf_coordinate(machine->serf, span_text(name), coordinate);
}

/* Adds the relative error of the round-trip times that network coordinates predict: the median and
 * the 95th percentile over all pairs. The true times are known only if members are placed on a
 * plane. */
static void put_coordinates(json_t *result, const struct simulation *simulation)
{
    struct coordinate *places = sim_allocate(COORDINATES_MAX, sizeof *places);
    uint32_t members[COORDINATES_MAX], count = 0, pairs = 0;
    for (uint32_t i = 0; simulation->links.places && i < simulation->member_count; i++)
        if (count < COORDINATES_MAX && own_coordinate(&simulation->machines[i], &places[count]))
            members[count++] = i;
    uint32_t *errors = sim_allocate((size_t)count * count / 2 + 1, sizeof *errors);
    for (uint32_t a = 0; a < count; a++)
        for (uint32_t b = a + 1; b < count; b++) {
            double truth = (double)links_round_trip(&simulation->links, members[a], members[b]);
            double difference = (double)coordinate_distance(&places[a], &places[b]) - truth;
            errors[pairs++] = (uint32_t)fmin(fabs(difference) / truth * 1e6, ERROR_MAX);
        }
    sort(errors, pairs);
    uint32_t median = errors[pairs / 2], most = errors[pairs > 0 ? pairs - 1 - pairs / 20 : 0];
    put(result, "coordinate_pairs", pairs);
    json_object_set_new(result, "coordinate_error_median", json_real(median / 1e6));
    json_object_set_new(result, "coordinate_error_most", json_real(most / 1e6));
    free(errors);
    free(places);
}

void record_end(struct record *record, const struct simulation *simulation)
{
    const struct checker *checker = simulation->checker;
    json_t *result = record->result;
    char digest[24];
    snprintf(digest, sizeof digest, "%016" PRIx64, simulation->trace.digest);
    json_object_set_new(result, "ok", json_boolean(!checker->violation.found));
    json_object_set_new(result, "digest", json_string(digest));
    put(result, "members", simulation->member_count);
    put_seconds(result, "virtual_seconds", simulation->now);
    put_counts(result, &simulation->counts, &checker->totals);
    put_deliveries(result, checker);
    put_agreement(result, checker);
    put_active_checks(result, checker);
    put_coordinates(result, simulation);
    json_object_set_new(result, "violation", violation_json(&checker->violation));
}
