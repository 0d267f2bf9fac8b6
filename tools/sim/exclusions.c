/* Follows each member's journal of changes, and compares its verdicts with the true state of the
 * machines and links. */
#include "exclusions.h"

#include "reachability.h"
#include "simulation_internal.h"

#include <stdlib.h>

enum {
    /* A verdict rests on earlier attempts, so it may follow the end of a fault by this many of the
     * viewer's probe timeouts and failover times. */
    VERDICT_LAG = 2,
    /* The attempts of the shortest test, which follows an alert. */
    HANDSHAKES = 2,
    PINGS = 3,
    ALERTS = 3,      /* that a member sends about one machine */
    ROUND_TRIPS = 5, /* that the heartbeats, the alert and the test add to failover_time */
};

static const uint64_t recheck_interval = 400 * NANOSECONDS_PER_MS;

/* An `until` is TIME_NEVER while the fault lasts, then when it ended, and 0 if there was none. */
struct pair {
    uint64_t cut_until;
    uint64_t mishaps[HANDSHAKES + PINGS]; /* when packets were lost or late, the latest first */
    uint32_t lost_in_outage;              /* datagrams to the viewer */
    bool excluded, recurred, may_have_recurred;
    bool has_failed;
    uint64_t ended_at;   /* like changed_at, but kept if a failure is only possible */
    uint64_t changed_at; /* on the viewer's clock; 0 if a next exclusion is no recurrence */
    uint32_t address;    /* of the subject, in the viewer's list */
    uint32_t count;
};

struct observed_machine {
    uint32_t instance;
    struct change_cursor cursor;
    uint64_t off_since, off_until;
    uint64_t waits_since,
        waits_until;     /* it was paused, stalled or slow, and acts on old evidence */
    uint32_t side;       /* the first machine that it reaches, in an outage */
    uint64_t judged_at;  /* the start of the last outage that it was judged for */
    uint64_t counted_at; /* the start of the outage that `most_beyond` is about */
    uint32_t most_beyond;
    uint64_t revived_at; /* when a member that cannot reach it last withdrew its failure */
};

struct exclusions {
    struct pair *pairs;                /* owned; by viewer, then subject */
    struct observed_machine *machines; /* owned */
    uint64_t calm_since;               /* TIME_NEVER unless all is healthy and agrees */
    uint64_t outage_since;             /* of one in which exclusions are required, or 0 */
    uint64_t longest_delay;            /* of any packet so far */
    bool has_waited;                   /* any process, which distorts its peers' round trips */
    uint32_t total, unjustified, of_dead, most_of_a_pair;
    uint64_t delay_sum, delay_max; /* from the loss of a machine to its exclusion */
};

struct exclusions *exclusions_new(uint32_t member_count)
{
    struct exclusions *exclusions = sim_allocate(1, sizeof *exclusions);
    exclusions->pairs = sim_allocate((size_t)member_count * member_count, sizeof(struct pair));
    exclusions->machines = sim_allocate(member_count, sizeof *exclusions->machines);
    exclusions->calm_since = TIME_NEVER;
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

static const struct serf_config *config_of(const struct simulation *simulation,
                                           const struct machine *machine)
{
    return &simulation->profiles[machine->profile];
}

/* An attempt has a retry interval, a twelfth of failover_time, for its whole round trip. A packet is
 * therefore late if it takes half of that longer than it would at best. */
static void note_packet(struct simulation *simulation, uint32_t viewer, uint32_t subject,
                        uint64_t delay)
{
    const struct link *normal = &simulation->links.normal;
    uint64_t *mishaps = pair_of(simulation, viewer, subject)->mishaps;
    uint64_t distance = links_round_trip(&simulation->links, viewer, subject) - normal->delay_min -
                        normal->delay_max;
    if (delay <= distance / 2 + normal->delay_min + simulation->machines[viewer].failover_time / 24)
        return;
    memmove(mishaps + 1, mishaps, (HANDSHAKES + PINGS - 1) * sizeof *mishaps);
    mishaps[0] = simulation->now;
}

void exclusions_packet(struct simulation *simulation, uint32_t from, uint32_t to, uint64_t delay)
{
    if (!simulation->exclusions || links_blocked(&simulation->links, from, to))
        return;
    note_packet(simulation, from, to, delay);
    note_packet(simulation, to, from, delay);
    pair_of(simulation, to, from)->lost_in_outage += delay == TIME_NEVER;
}

static bool are_cut(const struct simulation *simulation, uint32_t a, uint32_t b)
{
    return links_blocked(&simulation->links, a, b) || links_blocked(&simulation->links, b, a);
}

static bool is_justified(const struct simulation *simulation, const struct pair *pair,
                         uint32_t subject, uint64_t lag)
{
    return pair->address != simulation->machines[subject].address ||
           was_active(pair->cut_until, simulation->now, lag) ||
           was_active(simulation->exclusions->machines[subject].off_until, simulation->now, lag);
}

static bool was_unlucky(const struct simulation *simulation, const struct pair *pair,
                        uint32_t subject, uint64_t lag)
{
    const struct observed_machine *observed = &simulation->exclusions->machines[subject];
    bool agent_answers = !was_active(observed->waits_until, simulation->now, lag);
    return was_active(pair->mishaps[HANDSHAKES + (agent_answers ? PINGS : 0) - 1], simulation->now,
                      lag);
}

/* Returns how old the evidence for one of this member's verdicts may be. */
static uint64_t lag_of(const struct simulation *simulation, const struct machine *viewer)
{
    const struct observed_machine *observed = &simulation->exclusions->machines[viewer->number];
    uint64_t lag =
        VERDICT_LAG * (viewer->failover_time + config_of(simulation, viewer)->swim.probe_timeout);
    return was_active(observed->waits_until, simulation->now, lag)
               ? lag + simulation->now - observed->waits_since
               : lag;
}

static void violate(struct simulation *simulation, uint32_t viewer, uint32_t subject,
                    const char *text)
{
    checker_violate(simulation->checker, INVARIANT_EXCLUSIONS, simulation->now, viewer, subject,
                    "%s", text);
}

/* --- required exclusions --- */

static bool is_watchable(const struct simulation *simulation, uint32_t viewer, uint32_t subject)
{
    return viewer != subject && config_of(simulation, &simulation->machines[subject])->overlay &&
           view_table_status(&simulation->checker->views, viewer, subject) == STATUS_ALIVE;
}

static bool is_beyond(const struct simulation *simulation, uint32_t viewer, uint32_t subject)
{
    return simulation->machines[subject].powered_off || are_cut(simulation, viewer, subject);
}

/* Returns whether the machines that run form sides, within which all reach each other. */
static bool find_sides(struct simulation *simulation)
{
    struct observed_machine *machines = simulation->exclusions->machines;
    for (uint32_t i = 0; i < simulation->member_count; i++) {
        for (machines[i].side = 0; are_cut(simulation, i, machines[i].side);)
            machines[i].side++;
        for (uint32_t k = 0; k < i; k++)
            if (are_cut(simulation, i, k) == (machines[i].side == machines[k].side))
                return false;
    }
    return true;
}

/* Changes at one instant make one outage, and any later change ends it. It takes two probe
 * intervals of calm for the ring to settle. */
static void note_outage(struct simulation *simulation)
{
    struct exclusions *exclusions = simulation->exclusions;
    bool is_clear = !simulation->links.degraded && find_sides(simulation);
    for (uint32_t i = 0; is_clear && i < simulation->member_count; i++) {
        const struct machine *machine = &simulation->machines[i];
        uint64_t settling =
            2 * config_of(simulation, machine)->swim.probe_interval + machine->failover_time;
        bool is_calm = exclusions->calm_since < simulation->now &&
                       simulation->now - exclusions->calm_since >= settling;
        bool has_just_exited = exclusions->machines[i].waits_since == simulation->now;
        is_clear = (is_calm || exclusions->outage_since == simulation->now) &&
                   !(machine->serf && machine_waits(machine)) && !has_just_exited;
    }
    exclusions->outage_since = is_clear ? simulation->now : 0;
    exclusions->calm_since = TIME_NEVER;
}

/* What a member faces in an outage. */
struct outage_view {
    uint32_t beyond;    /* the watchable members that it cannot reach */
    uint32_t reachable; /* the other ones */
    uint32_t slower;    /* those of them whose heartbeats do not do for it */
    bool is_disturbed;  /* by a leave, or by the loss of as many datagrams as there are alerts */
};

static struct outage_view view_outage(const struct simulation *simulation,
                                      const struct machine *viewer)
{
    struct outage_view view = {.is_disturbed = viewer->leaving};
    for (uint32_t other = 0; other < simulation->member_count; other++) {
        const struct machine *machine = &simulation->machines[other];
        view.is_disturbed |= machine->serf && machine->leaving;
        if (!is_watchable(simulation, viewer->number, other))
            continue;
        if (is_beyond(simulation, viewer->number, other)) {
            view.beyond++;
            continue;
        }
        view.reachable++;
        view.slower +=
            machine->failover_time == 0 || machine->failover_time > viewer->failover_time;
        view.is_disturbed |= pair_of(simulation, viewer->number, other)->lost_in_outage >= ALERTS;
    }
    return view;
}

/* A machine whose predecessor is silent too gets its first heartbeat only after that has timed out.
 * Packet loss can hit each step once, or leave the third alert as the only one. */
static uint64_t time_to_exclude(const struct simulation *simulation, const struct machine *viewer,
                                uint32_t beyond)
{
    const struct exclusions *exclusions = simulation->exclusions;
    uint64_t probe_timeout = 0, round_trip = 2 * exclusions->longest_delay;
    for (uint32_t i = 0; i < simulation->member_count; i++) {
        const struct machine *machine = &simulation->machines[i];
        uint64_t own = config_of(simulation, machine)->swim.probe_timeout;
        uint64_t far = links_round_trip(&simulation->links, viewer->number, i);
        probe_timeout = own > probe_timeout ? own : probe_timeout;
        round_trip = far > round_trip ? far : round_trip;
    }
    if (exclusions->has_waited && round_trip < probe_timeout)
        round_trip = probe_timeout;
    uint64_t time = viewer->failover_time + ROUND_TRIPS * round_trip +
                    (beyond - 1) * (probe_timeout + viewer->failover_time / 2 + round_trip);
    return simulation->links.normal.loss > 0 ? 2 * (time + recheck_interval) : time;
}

/* A member that has declared the subject failed no longer alerts the others. */
static bool is_alive_on_side(const struct simulation *simulation, uint32_t viewer, uint32_t subject)
{
    for (uint32_t i = 0; i < simulation->up_count; i++)
        if (!is_beyond(simulation, viewer, simulation->up[i]) &&
            !is_watchable(simulation, simulation->up[i], subject))
            return false;
    return true;
}

static void require_exclusions(struct simulation *simulation, const struct machine *viewer)
{
    uint64_t since = simulation->exclusions->outage_since;
    struct observed_machine *observed = &simulation->exclusions->machines[viewer->number];
    uint64_t *judged_at = &observed->judged_at;
    if (since == 0 || *judged_at == since || viewer->failover_time == 0 || viewer->foreign)
        return;
    /* A machine that has been declared failed meanwhile was still lost, and has taken its time. */
    if (observed->counted_at != since)
        observed->most_beyond = view_outage(simulation, viewer).beyond;
    observed->counted_at = since;
    if (simulation->now <= since + viewer->failover_time)
        return;
    struct outage_view view = view_outage(simulation, viewer);
    if (observed->most_beyond < view.beyond)
        observed->most_beyond = view.beyond;
    bool is_promised = view.beyond > 0 && !view.is_disturbed &&
                       (view.reachable > 0 || observed->most_beyond == 1) &&
                       view.beyond + view.slower < REACHABILITY_SUCCESSORS_MAX;
    if (is_promised &&
        simulation->now <= since + time_to_exclude(simulation, viewer, observed->most_beyond))
        return;
    *judged_at = since;
    for (uint32_t subject = 0; is_promised && subject < simulation->member_count; subject++) {
        if (!is_beyond(simulation, viewer->number, subject) ||
            !is_alive_on_side(simulation, viewer->number, subject))
            continue;
        /* It is new to its predecessor's heartbeats, which costs as much as one more machine. */
        uint64_t revived_at = simulation->exclusions->machines[subject].revived_at;
        if (revived_at > since &&
            simulation->now <= revived_at + time_to_exclude(simulation, viewer, view.beyond + 1)) {
            *judged_at = 0;
            continue;
        }
        checker_note_active(simulation->checker, INVARIANT_EXCLUSIONS);
        if (!pair_of(simulation, viewer->number, subject)->excluded)
            violate(simulation, viewer->number, subject,
                    "not excluded, although it is unreachable");
    }
}

/* --- changes of the network --- */

static void check_duration(struct simulation *simulation, const struct machine *viewer,
                           uint32_t subject)
{
    const struct pair *pair = pair_of(simulation, viewer->number, subject);
    if (!pair->excluded || !viewer->serf || machine_waits(viewer))
        return;
    uint64_t lag = lag_of(simulation, viewer) + (pair->may_have_recurred ? HOLD_DOWN_MAX_NS : 0);
    bool has_waited = was_active(simulation->exclusions->machines[viewer->number].waits_until,
                                 simulation->now, lag);
    if (!has_waited && !is_justified(simulation, pair, subject, lag) &&
        !was_active(pair->mishaps[0], simulation->now, lag))
        violate(simulation, viewer->number, subject, "still excluded, long after the last fault");
}

/* A process that is not running answers no more than one that waits. */
static void track_process(struct simulation *simulation, uint32_t member)
{
    const struct machine *machine = &simulation->machines[member];
    struct observed_machine *observed = &simulation->exclusions->machines[member];
    bool waits = machine_waits(machine) || (!machine->serf && !machine->powered_off);
    if (observed->off_until != TIME_NEVER)
        observed->off_since = simulation->now;
    if (waits && observed->waits_until != TIME_NEVER)
        observed->waits_since = simulation->now;
    track(&observed->off_until, machine->powered_off, simulation->now);
    track(&observed->waits_until, waits, simulation->now);
    simulation->exclusions->has_waited |= machine_waits(machine);
}

void exclusions_network_changed(struct simulation *simulation)
{
    struct exclusions *exclusions = simulation->exclusions;
    const struct links *links = &simulation->links;
    if (!exclusions)
        return;
    exclusions_finish(simulation);
    uint64_t delay = links_longest_datagram_delay(
        links->present.delay_max > links->special.delay_max ? &links->present : &links->special);
    if (delay > exclusions->longest_delay)
        exclusions->longest_delay = delay;
    for (uint32_t i = 0; i < simulation->member_count; i++) {
        track_process(simulation, i);
        for (uint32_t k = 0; k < simulation->member_count; k++) {
            struct pair *pair = pair_of(simulation, i, k);
            track(&pair->cut_until, are_cut(simulation, i, k), simulation->now);
            pair->lost_in_outage = 0;
        }
    }
    note_outage(simulation);
}

/* --- the verdicts --- */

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
    pair->may_have_recurred =
        pair->ended_at > 0 &&
        machine_now(simulation, viewer) - pair->ended_at <= HOLD_DOWN_MEMORY_NS;
    count_exclusion(simulation, pair, subject);
    if (viewer->failover_time == 0)
        violate(simulation, viewer->number, subject, "excluded without failover_time");
    if (is_justified(simulation, pair, subject, lag))
        return;
    simulation->exclusions->unjustified++;
    if (!was_unlucky(simulation, pair, subject, lag))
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
    check_duration(simulation, viewer, subject);
    if (pair->has_failed && view->status == STATUS_ALIVE &&
        is_beyond(simulation, viewer->number, subject))
        simulation->exclusions->machines[subject].revived_at = simulation->now;
    pair->has_failed = view->status == STATUS_FAILED;
    /* The status "leaving" only hides a verdict, which shows again if the leave is refuted. It has to
     * be judged when it is made, while its cause is recent. */
    bool is_hidden = view->status == STATUS_LEAVING;
    bool is_excluded =
        view->unreachable ||
        (is_hidden && simulation_find_record(simulation, viewer->number, subject)->unreachable);
    /* A failure or a move ends a verdict. A member can fail and return within one step. */
    bool may_have_failed = pair->excluded && !is_excluded && view->age == 0;
    bool is_forgotten = (view->status != STATUS_ALIVE && !is_hidden) || address != pair->address;
    if (is_forgotten || pair->excluded)
        pair->ended_at = is_forgotten ? 0 : now;
    if (is_forgotten || may_have_failed) {
        pair->excluded = false;
        pair->changed_at = 0;
        pair->address = address;
    }
    if (is_excluded == pair->excluded)
        return;
    if (is_excluded)
        begin_exclusion(simulation, viewer, subject);
    else if (pair->recurred && now - pair->changed_at < HOLD_DOWN_MIN_NS)
        violate(simulation, viewer->number, subject, "excluded again, but not held down");
    pair->excluded = is_excluded;
    pair->changed_at = now;
}

void exclusions_check(struct simulation *simulation, const struct machine *machine)
{
    if (!simulation->exclusions)
        return;
    struct observed_machine *observed = &simulation->exclusions->machines[machine->number];
    if (observed->instance != machine->instance) {
        observed->instance = machine->instance;
        observed->cursor = (struct change_cursor){};
        track_process(simulation, machine->number);
        simulation->exclusions->outage_since = 0;
        for (uint32_t subject = 0; subject < simulation->member_count; subject++) {
            pair_of(simulation, machine->number, subject)->address = ADDRESS_NONE;
            pair_of(simulation, machine->number, subject)->excluded = false;
        }
    }
    struct member_view view;
    for (uint32_t slot; serf_next_change(machine->serf, &observed->cursor, &slot, &view);)
        check_member(simulation, machine, &view);
    require_exclusions(simulation, machine);
    const struct checker *checker = simulation->checker;
    simulation->exclusions->has_waited |= machine->clock_offset > 0;
    if (!checker->healthy || !checker->agrees)
        simulation->exclusions->calm_since = TIME_NEVER;
    else if (simulation->exclusions->calm_since == TIME_NEVER)
        simulation->exclusions->calm_since = simulation->now;
}

void exclusions_finish(struct simulation *simulation)
{
    for (uint32_t i = 0; simulation->exclusions && i < simulation->member_count; i++)
        for (uint32_t k = 0; k < simulation->member_count; k++)
            check_duration(simulation, &simulation->machines[i], k);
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
