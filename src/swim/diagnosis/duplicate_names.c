/* The probes of suspected duplicates (see duplicate_names.h). */
#include "duplicate_names.h"

#include "swim_internal.h"

static const struct identity_probe_schedule schedule = {.pings = 4, .interval = NANOSECONDS_PER_S};
static const uint64_t pause_between_probes = 5 * NANOSECONDS_PER_S;

static struct rejection *find_rejection(struct swim *swim, const struct endpoint *address)
{
    return rejection_find(swim->metrics.rejections[REJECTED_NAME], address);
}

/* Returns whether the name's holder is still where it was when the claim was rejected. */
static bool is_still_held(const struct swim *swim, struct span name,
                          const struct rejection *rejection)
{
    const struct member_table *table = &swim->core->table;
    uint32_t holder = swim_find_member(swim, name);
    return holder != MEMBER_NONE && member_is_live(member_at(table, holder)) &&
           member_is_at(table, holder, &rejection->member);
}

static void on_probe(struct swim *swim, struct identity_probe *probe,
                     enum identity_probe_event event)
{
    if (event == IDENTITY_PROBE_PINGED)
        return;
    const struct identity *claimant = identity_of(probe->identity);
    struct endpoint address = identity_endpoint(claimant);
    struct rejection *rejection = find_rejection(swim, &address);
    identity_probe_end(swim, probe);
    if (event == IDENTITY_PROBE_ANSWERED && rejection &&
        is_still_held(swim, identity_name(claimant), rejection)) {
        rejection->confirmed = true;
        rejection->last = swim->core->now;
        identity_probe_begin(swim, probe, pause_between_probes);
        return;
    }
    if (rejection)
        *rejection = (struct rejection){};
    intern_release(swim->core->pool, probe->identity);
    probe->identity = NULL;
}

/* Returns an unused probe, or NULL if there is none or the address is being probed already. */
static struct identity_probe *find_free_probe(struct swim *swim, const struct endpoint *address)
{
    struct identity_probe *unused = NULL;
    for (int i = 0; i < REJECTIONS_MAX; i++) {
        struct identity_probe *probe = &swim->duplicate_names.probes[i];
        if (!probe->identity) {
            unused = probe;
            continue;
        }
        struct endpoint probed = identity_endpoint(identity_of(probe->identity));
        if (endpoint_equal(&probed, address))
            return NULL;
    }
    return unused;
}

void duplicate_names_track(struct swim *swim, struct span name, const struct endpoint *address,
                           bool is_proven)
{
    struct rejection *rejection = find_rejection(swim, address);
    if (!rejection)
        return;
    rejection->confirmed |= is_proven;
    struct identity_probe *probe = find_free_probe(swim, address);
    if (!probe || !timer_heap_reserve(&swim->core->timers, 1))
        return;
    *probe = (struct identity_probe){
        .schedule = &schedule,
        .report = on_probe,
        .identity = identity_intern(swim->core->pool, name,
                                    span_make(address->address, address->address_size),
                                    address->port, SPAN_EMPTY, swim->config.versions)};
    if (probe->identity)
        identity_probe_begin(swim, probe, pause_between_probes);
}

void duplicate_names_fini(struct swim *swim)
{
    for (int i = 0; i < REJECTIONS_MAX; i++)
        intern_release(swim->core->pool, swim->duplicate_names.probes[i].identity);
}
