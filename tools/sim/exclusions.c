/* Follows each member's journal of changes, and compares its verdicts with the true state of the
 * machines and links. */
#include "exclusions.h"

#include "reachability.h"
#include "simulation_internal.h"

#include <stdlib.h>

/* A verdict rests on earlier attempts, so it may follow the end of a fault by this many of the
 * viewer's probe timeouts and failover times. */
enum { VERDICT_LAG = 2 };

/* For each kind of fault: TIME_NEVER while it lasts, then when it ended, and 0 if there was none. */
struct pair {
    uint64_t cut_until, lossy_until;
    bool excluded, recurred;
    uint64_t changed_at; /* on the viewer's clock; 0 if a next exclusion is no recurrence */
    uint32_t address;    /* of the subject, in the viewer's list */
    uint32_t count;
};

struct observed_machine {
    uint32_t instance;
    struct change_cursor cursor;
    uint64_t off_since, off_until;
    uint64_t waits_until; /* it was paused, stalled or slow, and so acts on old evidence */
};

struct exclusions {
    struct pair *pairs;                /* owned; by viewer, then subject */
    struct observed_machine *machines; /* owned */
    uint32_t total, unjustified, of_dead, most_of_a_pair;
    uint64_t delay_sum, delay_max; /* from the loss of a machine to its exclusion */
};

struct exclusions *exclusions_new(uint32_t member_count)
{
    struct exclusions *exclusions = sim_allocate(1, sizeof *exclusions);
    exclusions->pairs = sim_allocate((size_t)member_count * member_count, sizeof(struct pair));
    exclusions->machines = sim_allocate(member_count, sizeof *exclusions->machines);
    return exclusions;
}

void exclusions_free(struct exclusions *exclusions)
{
    if (!exclusions)
        return;
    free(exclusions->pairs);
    free(exclusions->machines);
    free(exclusions);
}

static struct pair *pair_of(const struct simulation *simulation, uint32_t viewer, uint32_t subject)
{
    return &simulation->exclusions->pairs[(size_t)viewer * simulation->member_count + subject];
}

/* --- the truth --- */

static void track(uint64_t *until, bool is_active, uint64_t now)
{
    if (is_active)
        *until = TIME_NEVER;
    else if (*until == TIME_NEVER)
        *until = now;
}

static bool was_active(uint64_t until, uint64_t now, uint64_t lag)
{
    return until == TIME_NEVER || (until > 0 && now <= until + lag);
}

/* Jitter counts once a round trip can be late by a sixth of failover_time, which is two retries. */
static bool is_lossy(const struct simulation *simulation, uint32_t viewer, uint32_t subject)
{
    const struct link *link = links_between(&simulation->links, viewer, subject);
    uint64_t tolerance = simulation->machines[viewer].failover_time / 12;
    return link->loss > 0 || link->delay_max > simulation->links.normal.delay_min + tolerance;
}

void exclusions_network_changed(struct simulation *simulation)
{
    const struct links *links = &simulation->links;
    for (uint32_t i = 0; simulation->exclusions && i < simulation->member_count; i++) {
        struct observed_machine *observed = &simulation->exclusions->machines[i];
        if (observed->off_until != TIME_NEVER)
            observed->off_since = simulation->now;
        track(&observed->off_until, simulation->machines[i].powered_off, simulation->now);
        track(&observed->waits_until, machine_waits(&simulation->machines[i]), simulation->now);
        for (uint32_t k = 0; k < simulation->member_count; k++) {
            struct pair *pair = pair_of(simulation, i, k);
            track(&pair->cut_until, links_blocked(links, i, k) || links_blocked(links, k, i),
                  simulation->now);
            track(&pair->lossy_until, is_lossy(simulation, i, k), simulation->now);
        }
    }
}

static bool is_justified(const struct simulation *simulation, const struct pair *pair,
                         uint32_t subject, uint64_t lag)
{
    return pair->address != simulation->machines[subject].address ||
           was_active(pair->cut_until, simulation->now, lag) ||
           was_active(simulation->exclusions->machines[subject].off_until, simulation->now, lag);
}

/* Returns how old the evidence for one of this member's verdicts may be. */
static uint64_t lag_of(const struct simulation *simulation, const struct machine *viewer)
{
    uint64_t probe_timeout = simulation->profiles[viewer->profile].swim.probe_timeout;
    uint64_t lag = VERDICT_LAG * (viewer->failover_time + probe_timeout);
    uint64_t waits_until = simulation->exclusions->machines[viewer->number].waits_until;
    return was_active(waits_until, simulation->now, lag) ? simulation->now : lag;
}

/* --- the verdicts --- */

static void violate(struct simulation *simulation, uint32_t viewer, uint32_t subject,
                    const char *text)
{
    checker_violate(simulation->checker, INVARIANT_EXCLUSIONS, simulation->now, viewer, subject,
                    "%s", text);
}

static void count_exclusion(struct simulation *simulation, struct pair *pair, uint32_t subject)
{
    struct exclusions *exclusions = simulation->exclusions;
    exclusions->total++;
    if (++pair->count > exclusions->most_of_a_pair)
        exclusions->most_of_a_pair = pair->count;
    if (!simulation->machines[subject].powered_off)
        return;
    uint64_t delay = simulation->now - exclusions->machines[subject].off_since;
    exclusions->of_dead++;
    exclusions->delay_sum += delay;
    if (delay > exclusions->delay_max)
        exclusions->delay_max = delay;
}

static void begin_exclusion(struct simulation *simulation, const struct machine *viewer,
                            uint32_t subject)
{
    struct pair *pair = pair_of(simulation, viewer->number, subject);
    uint64_t lag = lag_of(simulation, viewer);
    pair->recurred = pair->changed_at > 0 &&
                     machine_now(simulation, viewer) - pair->changed_at < HOLD_DOWN_MEMORY_NS;
    count_exclusion(simulation, pair, subject);
    if (viewer->failover_time == 0)
        violate(simulation, viewer->number, subject, "excluded without failover_time");
    if (is_justified(simulation, pair, subject, lag))
        return;
    simulation->exclusions->unjustified++;
    if (!was_active(pair->lossy_until, simulation->now, lag))
        violate(simulation, viewer->number, subject, "excluded, although its machine answers");
}

static void check_member(struct simulation *simulation, const struct machine *viewer,
                         const struct member_view *view)
{
    uint32_t subject = machine_number(view->name), address = address_number(&view->endpoint);
    if (subject >= simulation->member_count)
        return;
    struct pair *pair = pair_of(simulation, viewer->number, subject);
    uint64_t now = machine_now(simulation, viewer);
    /* A failure or a move ends a verdict. A member can fail and return within one step. */
    bool may_have_failed = pair->excluded && !view->unreachable && view->age == 0;
    if (view->status != STATUS_ALIVE || address != pair->address || may_have_failed) {
        pair->excluded = false;
        pair->changed_at = 0;
        pair->address = address;
    }
    if (view->unreachable == pair->excluded)
        return;
    if (view->unreachable)
        begin_exclusion(simulation, viewer, subject);
    else if (pair->recurred && now - pair->changed_at < HOLD_DOWN_MIN_NS)
        violate(simulation, viewer->number, subject, "excluded again, but not held down");
    pair->excluded = view->unreachable;
    pair->changed_at = now;
}

void exclusions_check(struct simulation *simulation, const struct machine *machine)
{
    if (!simulation->exclusions)
        return;
    struct observed_machine *observed = &simulation->exclusions->machines[machine->number];
    if (observed->instance != machine->instance) {
        observed->instance = machine->instance;
        observed->cursor = (struct change_cursor){0};
        track(&observed->off_until, false, simulation->now);
        for (uint32_t subject = 0; subject < simulation->member_count; subject++)
            pair_of(simulation, machine->number, subject)->address = ADDRESS_NONE;
    }
    struct member_view view;
    for (uint32_t slot; serf_next_change(machine->serf, &observed->cursor, &slot, &view);)
        check_member(simulation, machine, &view);
}

void exclusions_finish(struct simulation *simulation)
{
    for (uint32_t i = 0; simulation->exclusions && i < simulation->member_count; i++) {
        const struct machine *viewer = &simulation->machines[i];
        uint64_t lag = lag_of(simulation, viewer) + HOLD_DOWN_MAX_NS;
        for (uint32_t k = 0; viewer->serf && k < simulation->member_count; k++) {
            const struct pair *pair = pair_of(simulation, i, k);
            if (pair->excluded && !is_justified(simulation, pair, k, lag) &&
                !was_active(pair->lossy_until, simulation->now, lag))
                violate(simulation, i, k, "still excluded, long after the last fault");
        }
    }
}

void exclusions_record(const struct simulation *simulation, json_t *result)
{
    const struct exclusions *totals = simulation->exclusions;
    if (!totals)
        return;
    double mean = totals->of_dead > 0 ? (double)totals->delay_sum / totals->of_dead : 0;
    json_object_set_new(result, "exclusions",
                        json_pack("{s:i, s:i, s:i, s:i, s:f, s:f}", "total", totals->total, "false",
                                  totals->unjustified, "most_of_a_pair", totals->most_of_a_pair,
                                  "of_dead", totals->of_dead, "mean_seconds", mean / 1e9,
                                  "worst_seconds", (double)totals->delay_max / 1e9));
}
