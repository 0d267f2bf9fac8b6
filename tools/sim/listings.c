/* Reads the members' lists, and compares them with the truth (see listings.h). */
#include "listings.h"

#include "serf_internal.h"
#include "simulation_internal.h"

#include <stdlib.h>

static const uint64_t sample_interval = 100 * NANOSECONDS_PER_MS;

static bool is_running(const struct simulation *simulation, uint32_t member)
{
    return member < simulation->member_count &&
           simulation->checker->views.subjects[member].truth == TRUTH_RUNNING;
}

static bool has_current_address(const struct simulation *simulation, const struct member_view *view)
{
    return address_number(&view->endpoint) ==
           simulation->machines[machine_number(view->name)].address;
}

void listings_forget(struct machine *viewer)
{
    free(viewer->leaving_since);
    viewer->leaving_since = NULL;
}

/* Returns for how long a listing that began at `since` may last. */
static uint64_t leaving_bound(const struct simulation *simulation, const struct member_view *view,
                              uint64_t since)
{
    const struct checker *checker = simulation->checker;
    uint64_t settling = checker_settle_bound(checker);
    bool follows_fault = checker->healthy_since > 0 && since < checker->healthy_since + settling;
    if (follows_fault || simulation->links.normal.loss > 0 ||
        !has_current_address(simulation, view))
        return settling;
    return 2 * checker->bounds.spread;
}

static void check_leaving(struct simulation *simulation, uint32_t viewer,
                          const struct member_view *view, uint64_t since)
{
    uint64_t bound = leaving_bound(simulation, view, since);
    checker_note_active(simulation->checker, INVARIANT_STALE_LEAVING);
    if (simulation->now > since + bound)
        checker_violate(simulation->checker, INVARIANT_STALE_LEAVING, simulation->now, viewer,
                        machine_number(view->name),
                        "a running member is still listed as leaving after the bound of %.1f s",
                        (double)bound / NANOSECONDS_PER_S);
}

void listings_check(struct simulation *simulation, struct machine *viewer)
{
    if (viewer->serf->core.table.status_count[STATUS_LEAVING] == 0 ||
        !simulation->checker->healthy || !is_running(simulation, viewer->number)) {
        listings_forget(viewer);
        return;
    }
    const uint64_t *before = viewer->leaving_since;
    if (before && simulation->now < viewer->list_read_at + sample_interval)
        return;
    uint64_t *since = sim_allocate(simulation->member_count, sizeof *since);
    struct member_view view;
    for (uint32_t position = 0; serf_next_member(viewer->serf, &position, &view);) {
        uint32_t subject = machine_number(view.name);
        if (view.status != STATUS_LEAVING || !is_running(simulation, subject))
            continue;
        bool goes_on = before && before[subject] > simulation->checker->healthy_since;
        since[subject] = goes_on ? before[subject] : simulation->now;
        check_leaving(simulation, viewer->number, &view, since[subject]);
    }
    listings_forget(viewer);
    viewer->leaving_since = since;
    viewer->list_read_at = simulation->now;
}

void listings_check_return(struct simulation *simulation, uint32_t member, uint64_t deadline)
{
    struct checker *checker = simulation->checker;
    uint64_t started = checker->instances[member].started;
    char name[MEMBER_NAME_SIZE];
    if (!is_running(simulation, member) || started + deadline != simulation->now)
        return;
    machine_name(member, name);
    for (uint32_t viewer = 0; viewer < simulation->member_count; viewer++) {
        struct member_view view = {.status = STATUS_NONE};
        if (!is_running(simulation, viewer) || checker->instances[viewer].started > started)
            continue;
        checker_note_active(checker, INVARIANT_RETURN);
        serf_find_member(simulation->machines[viewer].serf, span_text(name), &view);
        if (view.status != STATUS_ALIVE || !has_current_address(simulation, &view))
            checker_violate(checker, INVARIANT_RETURN, simulation->now, viewer, member,
                            "it is listed as %s%s %.1f s after its restart",
                            member_status_name(view.status),
                            view.status == STATUS_ALIVE ? " at its previous address" : "",
                            (double)deadline / NANOSECONDS_PER_S);
    }
}
