/* Chooses the target of each probe (see probe_schedule.h). */
#include "probe_schedule.h"

#include "swim_internal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* Half a cycle must be long enough for a suspicion to get all its confirmations from different
 * probers, so up to this many other members take turns in a cycle of exactly their number. */
constexpr uint32_t PLAIN_CYCLE_MAX = 8;

static enum probe_turn turn_of(const struct swim *swim, uint32_t member)
{
    return member_at(&swim->core->table, member)->probe_turn;
}

/* --- the ring --- */

struct place {
    uint64_t distance; /* along the ring, from the local member */
    uint32_t member;
};

static int compare_distances(const void *left, const void *right)
{
    const struct place *a = left, *b = right;
    return (a->distance > b->distance) - (a->distance < b->distance);
}

/* The ring grows in step with the table, so that it too is allocated only once in the simulator. */
static bool reserve_ring(struct probe_schedule *schedule, uint32_t capacity)
{
    if (capacity <= schedule->capacity)
        return true;
    uint32_t *ring = realloc(schedule->ring, capacity * sizeof *ring);
    if (!ring)
        return false;
    schedule->ring = ring;
    schedule->capacity = capacity;
    return true;
}

/* A slot that another member has taken since does not have `is_scheduled`. */
static void remove_departures(struct probe_schedule *schedule, const struct member_table *table)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < schedule->count; i++) {
        struct member_record *record = member_at(table, schedule->ring[i]);
        record->is_scheduled &= member_is_live(record);
        if (record->is_scheduled)
            schedule->ring[kept++] = schedule->ring[i];
    }
    schedule->count = kept;
}

/* Returns how many of the ring's first `count` members are nearer than `distance`. */
static uint32_t count_nearer(const struct swim *swim, uint32_t count, uint64_t own,
                             uint64_t distance)
{
    uint32_t low = 0, high = count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2, member = swim->probe_schedule.ring[middle];
        if (member_ring_position(&swim->core->table, 0, member) - own < distance)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Sorts only the arrivals, and merges them in from the end. While a large cluster forms, the list
 * changes before every probe. Returns false if memory runs out. */
static bool add_arrivals(struct swim *swim)
{
    struct probe_schedule *schedule = &swim->probe_schedule;
    const struct member_table *table = &swim->core->table;
    uint32_t unmoved = schedule->count, count = 0;
    uint32_t arrivals = core_other_live_count(swim->core) - schedule->count;
    if (arrivals == 0)
        return true;
    struct place *places = malloc(arrivals * sizeof *places);
    if (!places)
        return false;
    uint64_t own = member_ring_position(table, 0, swim->core->self);
    for (uint32_t member = 0; count < arrivals; member++) {
        struct member_record *record = member_at(table, member);
        if (member == swim->core->self || !member_is_live(record) || record->is_scheduled)
            continue;
        places[count++] = (struct place){member_ring_position(table, 0, member) - own, member};
        record->is_scheduled = true;
    }
    qsort(places, count, sizeof *places, compare_distances);
    while (count-- > 0) {
        uint32_t nearer = count_nearer(swim, unmoved, own, places[count].distance);
        uint32_t *place = &schedule->ring[nearer + count];
        memmove(place + 1, &schedule->ring[nearer], (unmoved - nearer) * sizeof *place);
        *place = places[count].member;
        unmoved = nearer;
    }
    free(places);
    schedule->count += arrivals;
    return true;
}

/* Returns false if memory runs out. */
static bool update_ring(struct swim *swim)
{
    struct probe_schedule *schedule = &swim->probe_schedule;
    const struct member_table *table = &swim->core->table;
    remove_departures(schedule, table);
    if (!reserve_ring(schedule, table->slot_capacity) || !add_arrivals(swim))
        return false;
    schedule->owed = 0;
    for (uint32_t i = 0; i < schedule->count; i++)
        schedule->owed += turn_of(swim, schedule->ring[i]) == PROBE_TURN_OWED;
    schedule->revision = table->live_revision;
    return true;
}

/* --- rounds --- */

static void begin_round(struct swim *swim)
{
    struct probe_schedule *schedule = &swim->probe_schedule;
    const struct member_table *table = &swim->core->table;
    for (uint32_t member = 0; member < table->slot_count; member++)
        member_at(table, member)->probe_turn = PROBE_TURN_NONE;
    for (uint32_t i = 0; i < schedule->count; i++)
        member_at(table, schedule->ring[i])->probe_turn = PROBE_TURN_OWED;
    schedule->owed = schedule->count;
    schedule->probes = 0;
}

static uint32_t draw_member(struct swim *swim)
{
    const struct probe_schedule *schedule = &swim->probe_schedule;
    return schedule->ring[random_below(&swim->core->random, schedule->count)];
}

/* Over a whole round, this takes about ln(n) draws per call. */
static uint32_t draw_owed_member(struct swim *swim)
{
    assert(swim->probe_schedule.owed > 0);
    uint32_t member = draw_member(swim);
    while (turn_of(swim, member) != PROBE_TURN_OWED)
        member = draw_member(swim);
    return member;
}

static void take_turn(struct swim *swim, uint32_t member)
{
    struct probe_schedule *schedule = &swim->probe_schedule;
    schedule->owed -= turn_of(swim, member) == PROBE_TURN_OWED;
    schedule->probes++;
    member_at(&swim->core->table, member)->probe_turn = PROBE_TURN_TAKEN;
}

/* --- intervals --- */

/* Moves to the interval of a probe that was due at `due`, and returns by how many intervals. The
 * result wraps around if the clock has gone back. */
static uint64_t advance_interval(struct swim *swim, uint64_t due)
{
    struct probe_schedule *schedule = &swim->probe_schedule;
    uint64_t length = swim->config.probe_interval, slack = length / PROBE_SLACKS_PER_INTERVAL;
    uint64_t wall_clock = core_wall_clock(swim->core, due), previous = schedule->interval;
    uint64_t start = (previous + 1) * length;
    /* A clock that has stopped just before an edge must not seem to cross it again and again. */
    bool has_run = wall_clock > schedule->wall_clock + length / 2;
    bool is_next = has_run && wall_clock + slack >= start && wall_clock < start + length + slack;
    schedule->wall_clock = wall_clock;
    schedule->interval = is_next ? previous + 1 : wall_clock / length;
    return schedule->interval - previous;
}

static uint32_t scheduled_member(const struct probe_schedule *schedule)
{
    uint32_t count = schedule->count;
    if (count <= PLAIN_CYCLE_MAX)
        return schedule->ring[schedule->interval % count];
    uint64_t half_cycle = 1ULL << (63 - __builtin_clzll(count - 1));
    uint64_t offset = schedule->interval % (2 * half_cycle);
    return schedule->ring[offset < count ? offset : offset - half_cycle];
}

uint32_t probe_schedule_next(struct swim *swim, uint64_t due)
{
    struct probe_schedule *schedule = &swim->probe_schedule;
    uint64_t intervals = advance_interval(swim, due);
    if (!swim_rule_enabled(swim, SWIM_RULE_PROBE_SCHEDULE))
        intervals = 0; /* as with a clock that stands still, the order is then SWIM's */
    bool ring_has_changed = schedule->revision != swim->core->table.live_revision;
    if (ring_has_changed && !update_ring(swim))
        return MEMBER_NONE;
    if (schedule->count == 0)
        return MEMBER_NONE;
    if (schedule->owed == 0)
        begin_round(swim);
    /* The first choice is from all members, so that a newcomer need not wait for the next round. */
    uint32_t member = intervals == 0 ? draw_member(swim) : scheduled_member(schedule);
    bool may_starve = intervals != 1 || (ring_has_changed && schedule->probes >= schedule->count);
    if (may_starve && turn_of(swim, member) == PROBE_TURN_TAKEN)
        member = draw_owed_member(swim);
    take_turn(swim, member);
    return member;
}

void probe_schedule_fini(struct swim *swim)
{
    free(swim->probe_schedule.ring);
}

void probe_schedule_check_invariants(const struct swim *swim)
{
    const struct probe_schedule *schedule = &swim->probe_schedule;
    if (schedule->revision != swim->core->table.live_revision)
        return;
    uint32_t owed = 0;
    for (uint32_t i = 0; i < schedule->count; i++) {
        assert(member_is_live(member_at(&swim->core->table, schedule->ring[i])));
        owed += turn_of(swim, schedule->ring[i]) == PROBE_TURN_OWED;
    }
    assert(owed == schedule->owed && schedule->count == core_other_live_count(swim->core));
}
