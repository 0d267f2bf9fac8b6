/* The check of the probe schedule's bounds (see worst_case.h). */
#include "worst_case.h"

#include "simulation_internal.h"

/* These faults can last for the whole run, so they do not make the network unhealthy. */
static bool machines_keep_time(const struct simulation *simulation)
{
    for (uint32_t i = 0; i < simulation->up_count; i++) {
        const struct machine *machine = &simulation->machines[simulation->up[i]];
        if (machine->slow > 0 || machine_has_wrong_time(machine) ||
            machine->clock_offset != simulation->machines[simulation->up[0]].clock_offset)
            return false;
    }
    return true;
}

static bool probes_are_healthy(const struct simulation *simulation)
{
    for (uint32_t i = 0; i < simulation->up_count; i++) {
        struct serf_stats stats;
        serf_stats(simulation->machines[simulation->up[i]].serf, &stats);
        if (stats.health_score > 0 || stats.suspicions > 0)
            return false;
    }
    return true;
}

static bool is_any_member_leaving(const struct simulation *simulation)
{
    return simulation->up_count != simulation->checker->views.running;
}

/* A probe that began before the last change must have ended, and the next must be on schedule. */
static bool is_at_rest(const struct simulation *simulation)
{
    const struct checker *checker = simulation->checker;
    uint64_t now = simulation->now, rest = checker->bounds.suspected;
    if (!checker->healthy || !checker->agrees || is_any_member_leaving(simulation))
        return false;
    if (now < checker->agrees_since + rest || now < checker->last_change + rest)
        return false;
    if (checker->healthy_since > 0 && now < checker->healthy_since + checker->bounds.suspicion)
        return false;
    return machines_keep_time(simulation) && probes_are_healthy(simulation);
}

void worst_case_crashing(struct simulation *simulation, uint32_t member)
{
    bool is_promised = simulation->checker->bounds.suspected > 0 && simulation->up_count > 1;
    simulation->worst_case =
        (struct worst_case){.is_pending = is_promised && is_at_rest(simulation),
                            .member = member,
                            .crashed_at = simulation->now};
}

static bool is_disturbed(const struct simulation *simulation)
{
    const struct checker *checker = simulation->checker;
    uint64_t crashed_at = simulation->worst_case.crashed_at;
    return !checker->healthy || checker->healthy_since >= crashed_at ||
           checker->last_start >= crashed_at || checker->last_crash > crashed_at ||
           is_any_member_leaving(simulation);
}

void worst_case_check(struct simulation *simulation, const struct serf_stats *stats)
{
    struct worst_case *crash = &simulation->worst_case;
    struct checker *checker = simulation->checker;
    if (!crash->is_pending)
        return;
    if (is_disturbed(simulation)) {
        crash->is_pending = false;
        return;
    }
    uint64_t bound = crash->is_suspected ? checker->bounds.detected : checker->bounds.suspected;
    if (simulation->now > crash->crashed_at + bound) {
        crash->is_pending = false;
        if (machines_keep_time(simulation))
            checker_violate(
                checker, INVARIANT_WORST_CASE, simulation->now, CHECKER_NO_MEMBER, crash->member,
                "it is still %s %.2f s (the bound) after its crash, although clocks and "
                "lists agree",
                crash->is_suspected ? "listed as alive" : "not suspected",
                (double)bound / (double)NANOSECONDS_PER_S);
        return;
    }
    if (stats->suspicions > 0) {
        crash->is_suspected = true;
        checker_note_active(checker, INVARIANT_WORST_CASE);
    }
    crash->is_pending = !checker->instances[crash->member].detected;
}
