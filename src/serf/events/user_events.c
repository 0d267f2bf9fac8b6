/* User events (Serf specification, section 4): sending, and remembering those of the latest Lamport
 * times, so that each is delivered once. */
#include "array.h"
#include "serf_internal.h"

#include <stdlib.h>

enum { SERF_EVENT_TIMES = 512 }; /* that a member of Serf remembers the user events of */

/* --- the ring --- */

/* Nearly every time has one event, which then needs no memory of its own. */
static struct atom *const *events_in(const struct ring_slot *slot)
{
    return slot->count == 1 ? &slot->event : slot->events;
}

static bool append_event(struct ring_slot *slot, struct atom *atom)
{
    if (slot->count == 0) {
        slot->event = atom;
    } else {
        struct atom **events =
            realloc(slot->count == 1 ? NULL : slot->events, (slot->count + 1) * sizeof *events);
        if (!events)
            return false;
        if (slot->count == 1)
            events[0] = slot->event;
        slot->events = events;
        events[slot->count] = atom;
    }
    slot->count++;
    return true;
}

static void empty_event_slot(struct serf *serf, struct ring_slot *slot)
{
    for (uint32_t i = 0; i < slot->count; i++) {
        serf->event_ring.bytes -= events_in(slot)[i]->size;
        intern_release(serf->core.pool, events_in(slot)[i]);
    }
    if (slot->count > 1)
        free(slot->events);
    *slot = (struct ring_slot){0};
}

/* The oldest events give way to new ones, down to what a member of Serf remembers. */
static void make_event_room(struct serf *serf, size_t wanted)
{
    uint64_t clock = serf->clocks.event, size = serf->config.event_buffer;
    if (clock > size && serf->event_ring.floor < clock - size)
        serf->event_ring.floor = clock - size;
    while (serf->event_ring.bytes + wanted > EVENT_RING_BYTES_MAX &&
           serf->event_ring.floor + SERF_EVENT_TIMES < clock) {
        struct ring_slot *slot = &serf->event_ring.slots[serf->event_ring.floor % size];
        if (slot->count > 0 && slot->ltime == serf->event_ring.floor)
            empty_event_slot(serf, slot);
        serf->event_ring.floor++;
    }
}

static void log_old(struct serf *serf, const struct user_event_message *event)
{
    serf_log_limited(serf, LIMITED_USER_MESSAGE, LOG_LEVEL_WARN,
                     "serf: received old event %.*s from time %llu (current: %llu)",
                     SPAN_PRINT(event->name), (unsigned long long)event->ltime,
                     (unsigned long long)serf->clocks.event);
}

/* Remembers an event. False when it is known, or can't be remembered. */
static bool remember_event(struct serf *serf, const struct user_event_message *event)
{
    bool fresh;
    struct ring_slot *slot =
        lamport_ring_slot(&serf->event_ring.slots, serf->config.event_buffer, event->ltime, &fresh);
    if (!slot)
        return false;
    struct event_slot_entry entry = {.name = event->name, .payload = event->payload};
    if (entry.payload.size == 0)
        entry.payload = SPAN_EMPTY; /* nil and empty are the same event */
    buffer_reset(&serf->scratch);
    msgpack_write_structure(&serf->scratch, &event_slot_entry_structure, MSGPACK_GOSSIP, &entry);
    if (serf->scratch.failed)
        return false;
    struct atom *atom = intern(serf->core.pool, buffer_span(&serf->scratch));
    if (!atom)
        return false;
    if (fresh)
        empty_event_slot(serf, slot);
    for (uint32_t i = 0; i < slot->count; i++)
        if (events_in(slot)[i] == atom) {
            intern_release(serf->core.pool, atom);
            return false;
        }
    make_event_room(serf, atom->size);
    bool old = event->ltime < serf->event_ring.floor; /* it is one of the oldest itself */
    bool room =
        slot->count < RING_IDS_MAX && serf->event_ring.bytes + atom->size <= EVENT_RING_BYTES_MAX;
    if (old)
        log_old(serf, event);
    else if (!room)
        serf_log_limited(serf, LIMITED_LIMIT, LOG_LEVEL_WARN,
                         "serf: Dropping user event '%.*s': %u events of one Lamport time and %zu "
                         "bytes of recent events are remembered, the limits are %u and %u",
                         SPAN_PRINT(event->name), slot->count, serf->event_ring.bytes,
                         (unsigned)RING_IDS_MAX, (unsigned)EVENT_RING_BYTES_MAX);
    if (old || !room || !append_event(slot, atom)) {
        intern_release(serf->core.pool, atom);
        return false;
    }
    slot->ltime = event->ltime;
    serf->event_ring.bytes += atom->size;
    return true;
}

/* --- event gaps --- */

/* Every user event takes the next Lamport time. So a time that no event has come for tells of one
 * that gossip did not bring, and if it does not come late, the next state exchange comes early:
 * states hold the latest events.
 *
 * Not every gap can be closed. The sender may have died with the event, or nobody holds it any
 * more. So there are few exchanges for a gap, and some time between any two. */

enum { EXCHANGES_MAX = 2, PATIENCE_SHARE = 4 };
static const uint64_t spacing = 10 * NANOSECONDS_PER_S;

static bool is_missing(const struct serf *serf, uint64_t ltime)
{
    if (!serf->event_ring.slots)
        return true;
    const struct ring_slot *slot = &serf->event_ring.slots[ltime % serf->config.event_buffer];
    return slot->count == 0 || slot->ltime != ltime;
}

/* Events that are not wanted, or too old to be taken, are not missing. */
static bool lasts(const struct serf *serf)
{
    uint64_t buffer = serf->config.event_buffer;
    uint64_t first = serf->clocks.event > buffer ? serf->clocks.event - buffer : 1;
    if (first < serf->cutoff.min_ltime)
        first = serf->cutoff.min_ltime;
    if (first < serf->cutoff.push_pull_min_ltime)
        first = serf->cutoff.push_pull_min_ltime;
    if (first < serf->event_ring.floor)
        first = serf->event_ring.floor;
    if (first < serf->gap.from)
        first = serf->gap.from;
    for (uint64_t ltime = first; ltime < serf->gap.to; ltime++)
        if (is_missing(serf, ltime))
            return true;
    return false;
}

/* An event of this time has come; the clock does not know of it yet. */
static void gap_notice(struct serf *serf, uint64_t ltime)
{
    struct event_gap *gap = &serf->gap;
    if (ltime <= serf->clocks.event)
        return;
    gap->to = ltime;
    if (timer_armed(&gap->timer))
        return;
    gap->from = serf->clocks.event;
    gap->exchanges = 0;
    /* A query's usual time is four times what gossip takes. */
    timer_set(&serf->core.timers, &gap->timer,
              serf->core.now + serf_query_timeout(serf) / PATIENCE_SHARE);
}

void gap_timer(struct serf *serf)
{
    struct event_gap *gap = &serf->gap;
    if (serf->config.swim.push_pull_interval == 0 || gap->exchanges == EXCHANGES_MAX ||
        !lasts(serf))
        return;
    uint64_t earliest = gap->exchanged > 0 ? gap->exchanged + spacing : 0;
    if (serf->core.now < earliest) {
        timer_set(&serf->core.timers, &gap->timer, earliest);
        return;
    }
    serf_log(serf, LOG_LEVEL_DEBUG, "serf: user events are missing, exchanging states early");
    gap->exchanges++;
    gap->exchanged = serf->core.now;
    swim_request_push_pull(serf->swim, PUSH_PULL_MISSING_EVENTS);
    timer_set(&serf->core.timers, &gap->timer, serf->core.now + spacing);
}

/* --- event coalesce --- */

/* User events that may be coalesced are held back until a second of quiet, or three at most; of
 * those with one name only the newest Lamport time is delivered (Serf specification, 4.4). */

enum { HELD_EVENTS_MAX = 4096 }; /* user events that wait to be coalesced */

struct held_event {
    struct atom *name, *payload; /* references held */
    uint64_t ltime;
};

static bool event_is_held(const struct serf *serf, const struct user_event_message *event)
{
    return event->coalesce && serf->state == SERF_ALIVE && serf->config.user_coalesce_period > 0 &&
           serf->config.user_quiescent_period > 0;
}

static void tell(struct serf *serf, const struct user_event_message *event)
{
    outbox_add(&serf->core.outbox,
               (struct effect){.kind = EFFECT_USER_EVENT,
                               .user = {event->ltime, event->name, event->payload, event->coalesce,
                                        event_mark(event->name, event->payload)}});
}

uint32_t event_mark(struct span name, struct span payload)
{
    return crc32_ieee(name) * 31 + crc32_ieee(payload);
}

static struct snapshot_event recorded_event(const struct held_event *event)
{
    return (struct snapshot_event){event->ltime,
                                   event_mark(atom_span(event->name), atom_span(event->payload))};
}

static void event_deliver(struct serf *serf, const struct user_event_message *event)
{
    tell(serf, event);
    record_event_time(serf, event->ltime);
}

static void release(struct serf *serf, const struct held_event *event)
{
    intern_release(serf->core.pool, event->name);
    intern_release(serf->core.pool, event->payload);
}

/* Drops what is held under this name with an earlier time. False when something later is held. */
static bool make_way(struct serf *serf, const struct atom *name, uint64_t ltime)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < serf->held.count; i++)
        if (serf->held.events[i].name == name && serf->held.events[i].ltime > ltime)
            return false;
    for (uint32_t i = 0; i < serf->held.count; i++) {
        struct held_event *event = &serf->held.events[i];
        if (event->name == name && event->ltime < ltime)
            release(serf, event);
        else
            serf->held.events[kept++] = *event;
    }
    serf->held.count = kept;
    return true;
}

static bool reserve(struct serf *serf)
{
    struct held_event *held = array_extend(serf->held.events, serf->held.count, sizeof *held);
    if (!held)
        return false;
    serf->held.events = held;
    return true;
}

/* With no room for one more, the wait ends early for all: this one must not overtake them. */
static void event_hold(struct serf *serf, const struct user_event_message *event)
{
    if (serf->held.count >= HELD_EVENTS_MAX)
        events_flush(serf);
    struct timer_heap *timers = &serf->core.timers;
    struct held_event held = {.name = intern(serf->core.pool, event->name),
                              .payload = intern(serf->core.pool, event->payload),
                              .ltime = event->ltime};
    if (!held.name || !held.payload || !reserve(serf)) {
        release(serf, &held);
        event_deliver(serf, event); /* no memory to wait: at once is better than never */
        return;
    }
    if (!timer_armed(&serf->held.quantum))
        timer_set(timers, &serf->held.quantum, serf->core.now + serf->config.user_coalesce_period);
    timer_set(timers, &serf->held.quiescent, serf->core.now + serf->config.user_quiescent_period);
    struct snapshot_event recorded = recorded_event(&held);
    record_event_held(serf, &recorded);
    if (make_way(serf, held.name, held.ltime))
        serf->held.events[serf->held.count++] = held;
    else
        release(serf, &held);
}

void events_flush(struct serf *serf)
{
    timer_cancel(&serf->core.timers, &serf->held.quantum);
    timer_cancel(&serf->core.timers, &serf->held.quiescent);
    if (serf->held.count == 0)
        return;
    for (uint32_t i = 0; i < serf->held.count; i++) {
        struct user_event_message event = {.ltime = serf->held.events[i].ltime,
                                           .name = atom_span(serf->held.events[i].name),
                                           .payload = atom_span(serf->held.events[i].payload),
                                           .coalesce = true};
        tell(serf, &event);
        release(serf, &serf->held.events[i]);
    }
    serf->held.count = 0;
    record_events_delivered(serf, serf->held.undelivered, serf->held.undelivered_count);
}

void write_events_held(const struct serf *serf, struct buffer *out)
{
    for (uint32_t i = 0; i < serf->held.count; i++) {
        struct snapshot_event recorded = recorded_event(&serf->held.events[i]);
        snapshot_write_event_held(out, &recorded);
    }
}

/* --- over a restart --- */

/* Events that the last life held back are still to be delivered when a peer sends them again. */
bool events_restore_undelivered(struct serf *serf, const struct snapshot *restored)
{
    size_t size = restored->held_count * sizeof *serf->held.undelivered;
    if (size == 0)
        return true;
    if (!(serf->held.undelivered = malloc(size)))
        return false;
    memcpy(serf->held.undelivered, restored->held, size);
    serf->held.undelivered_count = restored->held_count;
    return true;
}

static bool event_take_undelivered(struct serf *serf, const struct user_event_message *event)
{
    uint32_t kept = 0;
    bool found = false;
    for (uint32_t i = 0; i < serf->held.undelivered_count; i++) {
        struct snapshot_event awaited = serf->held.undelivered[i];
        bool is_this = awaited.ltime == event->ltime &&
                       awaited.mark == event_mark(event->name, event->payload);
        found |= is_this;
        /* Nobody sends one again that is too old for all. */
        if (!is_this &&
            !lamport_ring_is_past(serf->clocks.event, serf->config.event_buffer, awaited.ltime))
            serf->held.undelivered[kept++] = awaited;
    }
    serf->held.undelivered_count = kept;
    return found;
}

void write_events_undelivered(const struct serf *serf, struct buffer *out)
{
    for (uint32_t i = 0; i < serf->held.undelivered_count; i++)
        snapshot_write_event_held(out, &serf->held.undelivered[i]);
}

void events_held_fini(struct serf *serf)
{
    for (uint32_t i = 0; i < serf->held.count; i++)
        release(serf, &serf->held.events[i]);
    free(serf->held.events);
    free(serf->held.undelivered);
}

/* Progress is not recorded yet: an event counts as finished once it is delivered. */
void serf_event_finished(struct serf *serf, struct event_id event)
{
    (void)serf;
    (void)event;
}

void serf_event_handler_finished(struct serf *serf, struct event_id event, uint32_t handler)
{
    (void)serf;
    (void)event;
    (void)handler;
}

bool serf_event_handler_has_run(const struct serf *serf, struct event_id event, uint32_t handler)
{
    (void)serf;
    (void)event;
    (void)handler;
    return false;
}

/* --- receiving --- */

bool handle_user_event(struct serf *serf, const struct user_event_message *event)
{
    if (!lamport_time_is_plausible(serf, "a user event", event->ltime))
        return false;
    gap_notice(serf, event->ltime);
    lamport_witness(&serf->clocks.event, event->ltime);
    bool undelivered = event_take_undelivered(serf, event);
    if (event->ltime < serf->cutoff.min_ltime && !undelivered)
        return false;
    if (lamport_ring_is_past(serf->clocks.event, serf->config.event_buffer, event->ltime) ||
        event->ltime < serf->event_ring.floor) {
        log_old(serf, event);
        return false;
    }
    if (!remember_event(serf, event))
        return false;
    serf->metrics.events++;
    name_counts_add(&serf->metrics.events_by_name, event->name);
    struct user_event_message taken = *event;
    taken.coalesce = event->coalesce || undelivered; /* it did wait, which a state does not say */
    if (event_is_held(serf, &taken))
        event_hold(serf, &taken);
    else
        event_deliver(serf, &taken);
    return true;
}

/* Those that a member of Serf remembers: it would log a line for each older one. Members of cserf
 * also get all of the last minute, which may be many. */
static bool is_told(const struct serf *serf, const struct ring_slot *slot)
{
    return slot->count > 0 &&
           (slot->ltime + SERF_EVENT_TIMES >= serf->clocks.event ||
            (overlay_includes_all(serf) && slot->ltime >= serf->event_ring.recent));
}

void write_event_ring(const struct serf *serf, struct buffer *out)
{
    uint32_t used = 0;
    for (uint32_t i = 0; serf->event_ring.slots && i < serf->config.event_buffer; i++)
        used += is_told(serf, &serf->event_ring.slots[i]);
    /* Serf writes all slots, most of them nil; readers take a list of any length. */
    msgpack_write_array(out, used);
    for (uint32_t i = 0; used > 0 && i < serf->config.event_buffer; i++) {
        const struct ring_slot *slot = &serf->event_ring.slots[i];
        if (!is_told(serf, slot))
            continue;
        msgpack_write_map(out, 2);
        msgpack_write_raw_text(out, "Events");
        msgpack_write_array(out, slot->count);
        for (uint32_t k = 0; k < slot->count; k++)
            buffer_append_span(out, atom_span(events_in(slot)[k]));
        msgpack_write_raw_text(out, "LTime");
        msgpack_write_unsigned(out, slot->ltime);
    }
}

/* --- sending --- */

static bool exceeds(size_t size, uint32_t limit, const char *before, struct buffer *error)
{
    if (size <= limit)
        return false;
    buffer_printf(error, before, limit);
    return true;
}

/* Sends an event of our own. False with Serf's words in `error`. Where gossip alone carries
 * the event to some, `command` (may be NULL) is left to wait for the end of it. */
bool user_event_send(struct serf *serf, struct span name, struct span payload, bool coalesce,
                     struct command *command, struct buffer *error)
{
    uint32_t limit = serf->config.user_event_size_limit;
    struct user_event_message event = {
        .ltime = serf->clocks.event, .name = name, .payload = payload, .coalesce = coalesce};
    if (exceeds(name.size + payload.size, limit,
                "user event exceeds configured limit of %u bytes before encoding", error) ||
        exceeds(name.size + payload.size, USER_EVENT_SIZE_MAX,
                "user event exceeds sane limit of %u bytes before encoding", error))
        return false;
    BUFFER(message, USER_MESSAGE_MAX);
    serf_message_write(&message, SERF_USER_EVENT, &user_event_structure, &event);
    if (message.failed)
        return buffer_refuse(error, "out of memory");
    if (exceeds(message.size, limit,
                "encoded user event exceeds configured limit of %u bytes after encoding", error) ||
        exceeds(message.size, USER_EVENT_SIZE_MAX,
                "encoded user event exceeds reasonable limit of %u bytes after encoding", error) ||
        !overlay_can_deliver(serf, "user event", message.size, error) ||
        !overlay_has_capacity(serf, "user event", error))
        return false;
    handle_user_event(serf, &event);
    struct atom *gossiped =
        overlay_broadcast(serf, &serf->queues.events, buffer_span(&message), command != NULL);
    if (!command && serf->config.hands_off_events && core_other_live_count(&serf->core) > 0)
        event_handoff_add(serf, buffer_span(&message));
    if (gossiped)
        command->message = intern_retain(gossiped);
    return true;
}

void event_ring_fini(struct serf *serf)
{
    for (uint32_t i = 0; serf->event_ring.slots && i < serf->config.event_buffer; i++)
        empty_event_slot(serf, &serf->event_ring.slots[i]);
    free(serf->event_ring.slots);
}

enum event_result user_event_progress(const struct serf *serf, struct event_id id)
{
    if (is_missing(serf, id.ltime))
        return EVENT_RESULT_ABSENT;
    const struct ring_slot *slot = &serf->event_ring.slots[id.ltime % serf->config.event_buffer];
    for (uint32_t i = 0; i < slot->count; i++) {
        struct event_slot_entry entry;
        if (message_read(atom_span(events_in(slot)[i]), &event_slot_entry_structure, &entry) &&
            event_mark(entry.name, entry.payload) == id.mark)
            return EVENT_RESULT_RUNNING;
    }
    return EVENT_RESULT_ABSENT;
}
