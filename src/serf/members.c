/* What Serf thinks of each member: the transitions of Serf specification, 3.2, and what time does
 * to those that are gone (3.5, 3.6). */
#include "array.h"
#include "serf_internal.h"

#include "duration.h"

#include <stdio.h>
#include <stdlib.h>

/* --- telling the application ---
 *
 * Member events are held back until a second of quiet, or three seconds at most, and then handed
 * out together, one event a type (Serf specification, 4.4). What was delivered last is remembered
 * for each member, so that a member that only blinked is no news. Unlike Serf, what has
 * been delivered is forgotten: an update is told once.
 *
 * Also unlike it, a change of tags or address hides no join, and is not lost in a blink: a new
 * member that changes has joined and has been updated, and one that blinked and came back changed has
 * been updated. */

struct pending_event {     /* a member event held back by the coalescer */
    struct atom *identity; /* reference held */
    uint32_t member;
    enum member_status status;
    enum member_event_type type;
    bool changed; /* its tags or address, since the first event that is held back */
    bool updated; /* after the join that is held back */
};

/* A member that has left has no time to wait for more. */
static bool enabled(const struct serf *serf)
{
    return serf->state != SERF_LEFT && serf->config.coalesce_period > 0 &&
           serf->config.quiescent_period > 0;
}

static struct outbox_member member_now(const struct serf *serf, uint32_t member)
{
    const struct member_record *record = member_at(&serf->core.table, member);
    return (struct outbox_member){.identity = intern_retain(record->identity),
                                  .status = (enum member_status)record->status};
}

static struct pending_event *pending_for(struct serf *serf, uint32_t member)
{
    uintptr_t place = (uintptr_t)number_map_find(&serf->changes.places, member);
    if (place)
        return &serf->changes.pending[place - 1];
    struct pending_event *pending =
        array_extend(serf->changes.pending, serf->changes.count, sizeof *pending);
    if (!pending)
        return NULL;
    serf->changes.pending = pending;
    place = serf->changes.count + 1;
    if (!number_map_insert(&serf->changes.places, member, (void *)place))
        return NULL;
    pending[serf->changes.count] = (struct pending_event){.member = member};
    return &pending[serf->changes.count++];
}

/* An update leaves a member what it was: there, or gone. And the slot of a member that was forgotten
 * may be another's. */
static void remember_delivered(struct serf *serf, uint32_t member, enum member_event_type type)
{
    if (type != MEMBER_EVENT_UPDATE && type != MEMBER_EVENT_REAP)
        member_at(&serf->core.table, member)->last_event = (uint8_t)(1 + type);
}

static void deliver(struct serf *serf, uint32_t member, enum member_event_type type)
{
    struct outbox_member now = member_now(serf, member);
    remember_delivered(serf, member, type);
    outbox_member_event(&serf->core.outbox, type, &now, 1);
}

/* Whether this is what was delivered of the member last. */
static bool is_repetition(const struct serf *serf, const struct pending_event *pending)
{
    const struct member_record *record = member_at(&serf->core.table, pending->member);
    return pending->type != MEMBER_EVENT_UPDATE && pending->type != MEMBER_EVENT_REAP &&
           record->last_event == 1 + pending->type;
}

/* Versions don't count: an upgrade is no update. */
static bool differ(const struct atom *before, const struct atom *now)
{
    const struct identity *x = identity_of(before), *y = identity_of(now);
    struct endpoint from = identity_endpoint(x), to = identity_endpoint(y);
    return !endpoint_equal(&from, &to) || !span_equal(identity_meta(x), identity_meta(y));
}

/* Makes the latest event of a member the one that waits. */
static void replace_pending(struct serf *serf, struct pending_event *pending,
                            enum member_event_type type)
{
    struct outbox_member now = member_now(serf, pending->member);
    bool joins = pending->identity && pending->type == MEMBER_EVENT_JOIN;
    if (type == MEMBER_EVENT_UPDATE ||
        (pending->identity && differ(pending->identity, now.identity)))
        pending->changed = true;
    intern_release(serf->core.pool, pending->identity);
    pending->identity = now.identity;
    pending->status = now.status;
    pending->updated = joins && type == MEMBER_EVENT_UPDATE;
    pending->type = pending->updated ? MEMBER_EVENT_JOIN : type;
}

static void coalesce_event(struct serf *serf, uint32_t member, enum member_event_type type)
{
    struct pending_event *pending = enabled(serf) ? pending_for(serf, member) : NULL;
    if (!pending) { /* off, or no memory to wait: at once is better than never */
        deliver(serf, member, type);
        return;
    }
    replace_pending(serf, pending, type);
    if (is_departure(type) && !is_repetition(serf, pending))
        record_departure_held(serf, type, pending->identity);
    if (type == MEMBER_EVENT_REAP) /* the slot may soon be another member's */
        number_map_remove(&serf->changes.places, member);
    if (!timer_armed(&serf->changes.quantum))
        timer_set(&serf->core.timers, &serf->changes.quantum,
                  serf->core.now + serf->config.coalesce_period);
    timer_set(&serf->core.timers, &serf->changes.quiescent,
              serf->core.now + serf->config.quiescent_period);
}

/* Members that came back changed before anybody heard that they were gone. */
static void turn_returns_into_updates(struct serf *serf)
{
    for (uint32_t i = 0; i < serf->changes.count; i++) {
        struct pending_event *pending = &serf->changes.pending[i];
        if (pending->type == MEMBER_EVENT_JOIN && pending->changed && is_repetition(serf, pending))
            pending->type = MEMBER_EVENT_UPDATE;
    }
}

static void flush_type(struct serf *serf, enum member_event_type type,
                       struct outbox_member *members)
{
    size_t count = 0;
    for (uint32_t i = 0; i < serf->changes.count; i++) {
        struct pending_event *pending = &serf->changes.pending[i];
        if (pending->type != type || !pending->identity)
            continue;
        struct atom *identity = pending->identity;
        pending->identity = NULL;
        if (is_repetition(serf, pending)) {
            intern_release(serf->core.pool, identity);
            continue;
        }
        members[count++] = (struct outbox_member){identity, pending->status};
        remember_delivered(serf, pending->member, type);
        if (type == MEMBER_EVENT_JOIN && pending->updated) {
            pending->identity = intern_retain(identity);
            pending->type = MEMBER_EVENT_UPDATE;
        }
    }
    if (count > 0)
        outbox_member_event(&serf->core.outbox, type, members, count);
}

void coalesce_flush(struct serf *serf)
{
    timer_cancel(&serf->core.timers, &serf->changes.quantum);
    timer_cancel(&serf->core.timers, &serf->changes.quiescent);
    struct outbox_member *members = malloc((serf->changes.count + 1) * sizeof *members);
    if (!members) { /* later, then */
        timer_set(&serf->core.timers, &serf->changes.quiescent,
                  serf->core.now + serf->config.quiescent_period);
        return;
    }
    turn_returns_into_updates(serf);
    /* Who was forgotten first: one who came back since must not end as forgotten. */
    static const enum member_event_type order[] = {MEMBER_EVENT_REAP, MEMBER_EVENT_JOIN,
                                                   MEMBER_EVENT_LEAVE, MEMBER_EVENT_FAILED,
                                                   MEMBER_EVENT_UPDATE};
    for (size_t i = 0; i < sizeof order / sizeof *order; i++)
        flush_type(serf, order[i], members);
    free(members);
    serf->changes.count = 0;
    number_map_fini(&serf->changes.places);
    serf->changes.places = (struct number_map){0};
    record_members_delivered(serf);
}

void write_departures_held(const struct serf *serf, struct buffer *out)
{
    for (uint32_t i = 0; i < serf->changes.count; i++) {
        const struct pending_event *pending = &serf->changes.pending[i];
        if (pending->identity && is_departure(pending->type) && !is_repetition(serf, pending))
            snapshot_write_departure(out, pending->type, pending->identity);
    }
}

bool serf_write_departure(const struct serf *serf, enum member_event_type type, struct span name,
                          struct buffer *out)
{
    uint32_t member = member_table_find(&serf->core.table, name);
    if (!is_departure(type) || member == MEMBER_NONE ||
        member_at(&serf->core.table, member)->last_event != 1 + type)
        return false;
    snapshot_write_departure(out, type, member_at(&serf->core.table, member)->identity);
    return true;
}

void departures_hand_out(struct serf *serf, const struct snapshot *restored)
{
    for (uint32_t i = 0; i < restored->departure_count; i++) {
        const struct snapshot_departure *departure = &restored->departures[i];
        bool left = departure->type == MEMBER_EVENT_LEAVE;
        struct outbox_member member = {.identity = intern_retain(departure->identity),
                                       .status = left ? STATUS_LEFT : STATUS_FAILED};
        outbox_member_event(&serf->core.outbox, departure->type, &member, 1);
    }
    serf->recording.departures_held = restored->departure_count > 0;
    record_members_delivered(serf);
}

void release_events(struct serf *serf)
{
    coalesce_flush(serf);
    events_flush(serf);
    queues_send_last(serf);
}

uint32_t serf_flush_events(struct serf *serf, uint64_t now)
{
    serf_enter(serf, now);
    release_events(serf);
    serf->recording.ended = true; /* later events are for the next start */
    uint32_t id = next_command_id(serf);
    command_done(serf, id, true, 0, NULL);
    serf_pump(serf);
    return id;
}

void coalesce_fini(struct serf *serf)
{
    for (uint32_t i = 0; i < serf->changes.count; i++)
        intern_release(serf->core.pool, serf->changes.pending[i].identity);
    free(serf->changes.pending);
    number_map_fini(&serf->changes.places);
}

/* --- transitions --- */

enum { PRUNES_MAX = 1024 }; /* members that wait to be forgotten */

struct prune {
    struct timer timer;
    uint32_t member;
};

static const char *address_of(const struct serf *serf, uint32_t member, char *text)
{
    struct endpoint endpoint = member_endpoint(&serf->core.table, member);
    return endpoint_address_text(&endpoint, text);
}

void serf_member_joined(struct serf *serf, uint32_t member)
{
    char address[ADDRESS_TEXT_SIZE];
    bool known = member_at(&serf->core.table, member)->in_serf;
    member_set_status(&serf->core.table, member, STATUS_ALIVE);
    if (!known)
        intents_apply(serf, member);
    serf_log(serf, LOG_LEVEL_INFO, "serf: EventMemberJoin: %.*s %s",
             SPAN_PRINT(member_name(&serf->core.table, member)), address_of(serf, member, address));
    serf->metrics.joined++;
    record_member(serf, member, true);
    if (rejoin_forget(serf, member_name(&serf->core.table, member)))
        serf->rejoin.comes_back = serf->recording.had_others;
    if (swim_has_remote_state(serf->swim)) /* else we lack what was missed */
        inquiry_found(serf, member_name(&serf->core.table, member));
    coalesce_event(serf, member, MEMBER_EVENT_JOIN);
}

void serf_member_departed(struct serf *serf, uint32_t member)
{
    char address[ADDRESS_TEXT_SIZE];
    const struct member_record *record = member_at(&serf->core.table, member);
    if (!record->in_serf)
        return;
    record_member(serf, member, false);
    policy_member_departed(serf);
    struct span name = member_name(&serf->core.table, member);
    enum member_status status = (enum member_status)record->status;
    /* It said goodbye itself, and only its intent got lost: Serf would call it failed. Or it has moved to another
     * address, and had no intent. Then nobody may hear from us that it leaves. */
    bool without_intent = status == STATUS_ALIVE && record->state == NODE_LEFT;
    if (without_intent)
        status = STATUS_LEAVING;
    switch (status) {
    case STATUS_LEAVING:
        serf->metrics.left++;
        member_set_status(&serf->core.table, member, STATUS_LEFT);
        member_at(&serf->core.table, member)->returning = without_intent;
        serf_log(serf, LOG_LEVEL_INFO, "serf: EventMemberLeave: %.*s %s", SPAN_PRINT(name),
                 address_of(serf, member, address));
        coalesce_event(serf, member, MEMBER_EVENT_LEAVE);
        break;
    case STATUS_ALIVE:
        serf->metrics.failed++;
        member_set_status(&serf->core.table, member, STATUS_FAILED);
        record_failed(serf, member);
        serf_log(serf, LOG_LEVEL_INFO, "serf: EventMemberFailed: %.*s %s", SPAN_PRINT(name),
                 address_of(serf, member, address));
        coalesce_event(serf, member, MEMBER_EVENT_FAILED);
        break;
    default:
        serf_log(serf, LOG_LEVEL_WARN, "serf: Bad state when leave: %u", record->status);
    }
}

void serf_member_updated(struct serf *serf, uint32_t member)
{
    if (!member_at(&serf->core.table, member)->in_serf)
        return;
    serf->metrics.updated++;
    serf_log(serf, LOG_LEVEL_INFO, "serf: EventMemberUpdate: %.*s",
             SPAN_PRINT(member_name(&serf->core.table, member)));
    coalesce_event(serf, member, MEMBER_EVENT_UPDATE);
}

void serf_member_conflict(struct serf *serf, uint32_t member, const struct endpoint *other)
{
    char mine[ENDPOINT_TEXT_SIZE], theirs[ENDPOINT_TEXT_SIZE];
    struct endpoint known = member_endpoint(&serf->core.table, member);
    endpoint_text(other, theirs);
    if (member == serf->core.self) {
        serf_log_limited(serf, LIMITED_CONFLICT, LOG_LEVEL_ERR,
                         "serf: Node name conflicts with another node at %s. Names must be "
                         "unique! (Resolution enabled: %s)",
                         theirs, serf->config.resolve_name_conflicts ? "true" : "false");
    } else
        serf_log_limited(serf, LIMITED_CONFLICT, LOG_LEVEL_WARN,
                         "serf: Name conflict for '%.*s' both %s and %s are claiming",
                         SPAN_PRINT(member_name(&serf->core.table, member)),
                         endpoint_text(&known, mine), theirs);
}

/* A failed member of which we now hear that it left: the time of its death stays. */
void serf_member_forced_left(struct serf *serf, uint32_t member)
{
    char address[ADDRESS_TEXT_SIZE];
    member_set_status(&serf->core.table, member, STATUS_LEFT);
    record_member(serf, member, false);
    serf_log(serf, LOG_LEVEL_INFO, "serf: EventMemberLeave (forced): %.*s %s",
             SPAN_PRINT(member_name(&serf->core.table, member)), address_of(serf, member, address));
    coalesce_event(serf, member, MEMBER_EVENT_LEAVE);
}

/* --- forgetting --- */

static void cancel_prune(struct serf *serf, uint32_t member)
{
    struct prune *prune = number_map_remove(&serf->prunes, member);
    if (!prune)
        return;
    timer_cancel(&serf->core.timers, &prune->timer);
    free(prune);
}

static void erase(struct serf *serf, uint32_t member)
{
    cancel_prune(serf, member);
    position_forget(serf, member);
    coalesce_event(serf, member, MEMBER_EVENT_REAP);
    member_leave_serf(&serf->core.table, member);
    member_free_if_unknown(&serf->core.table, member);
}

static void prune_now(struct serf *serf, uint32_t member)
{
    char address[ADDRESS_TEXT_SIZE];
    serf_log(serf, LOG_LEVEL_INFO, "serf: EventMemberReap (forced): %.*s %s",
             SPAN_PRINT(member_name(&serf->core.table, member)), address_of(serf, member, address));
    record_member(serf, member, false); /* after its departure, which may be held back */
    erase(serf, member);
}

/* A member that is only leaving gets the time to go, or to say that it stays; Serf blocks
 * all members meanwhile, and then hides one that is alive. */
void serf_prune(struct serf *serf, uint32_t member)
{
    if (member_at(&serf->core.table, member)->status != STATUS_LEAVING) {
        prune_now(serf, member);
        return;
    }
    if (number_map_find(&serf->prunes, member))
        return;
    if (serf->prunes.count >= PRUNES_MAX)
        serf_log_limited(serf, LIMITED_LIMIT, LOG_LEVEL_WARN,
                         "serf: Not pruning '%.*s': %u members wait to be pruned, the limit",
                         SPAN_PRINT(member_name(&serf->core.table, member)), serf->prunes.count);
    struct prune *prune = serf->prunes.count < PRUNES_MAX ? calloc(1, sizeof *prune) : NULL;
    if (!prune || !timer_heap_reserve(&serf->core.timers, 1) ||
        !number_map_insert(&serf->prunes, member, prune)) {
        free(prune);
        return;
    }
    prune->timer.kind = TIMER_PRUNE;
    prune->member = member;
    /* Serf sends for 5 s and waits for another one. */
    timer_set(&serf->core.timers, &prune->timer,
              serf->core.now + serf->config.broadcast_timeout + NANOSECONDS_PER_S);
}

void serf_prune_timer(struct serf *serf, struct timer *timer)
{
    uint32_t member = ((struct prune *)(void *)timer)->member;
    cancel_prune(serf, member);
    const struct member_record *record = member_at(&serf->core.table, member);
    if (record->status == STATUS_LEFT || record->status == STATUS_FAILED)
        prune_now(serf, member);
    else if (record->status == STATUS_LEAVING)
        serf_prune(serf, member); /* its death has yet to be noticed */
}

/* What the list's timeout is to this member: its own word, where tags may say so. */
static uint64_t timeout_of(struct serf *serf, uint32_t member, uint64_t timeout)
{
    if (!serf->timeout_tag)
        return timeout;
    struct tag_reader reader;
    struct span key, value;
    char text[64];
    int64_t own;
    if (!tag_reader_open(&reader, identity_meta(member_identity(&serf->core.table, member))))
        return timeout;
    while (tag_reader_next(&reader, &key, &value)) {
        if (!span_equal(key, atom_span(serf->timeout_tag)))
            continue;
        bool fits = value.size < sizeof text &&
                    !memchr(value.data ? (const char *)value.data : "", '\0', value.size);
        if (fits)
            snprintf(text, sizeof text, "%.*s", SPAN_PRINT(value));
        if (fits && duration_parse(text, &own) && own >= 0)
            return (uint64_t)own;
        serf_log_limited(serf, LIMITED_MEMBER, LOG_LEVEL_WARN,
                         "serf: The tag '%.*s' of '%.*s' is no duration such as 10m: the member is "
                         "remembered as long as others",
                         SPAN_PRINT(key), SPAN_PRINT(member_name(&serf->core.table, member)));
        break;
    }
    return timeout;
}

static bool is_overdue(struct serf *serf, uint32_t member)
{
    const struct member_record *record = member_at(&serf->core.table, member);
    if (!record->identity || !record->in_serf || member == serf->core.self)
        return false;
    if (record->status == STATUS_FAILED)
        return core_member_age(&serf->core, member) >
               timeout_of(serf, member, serf->config.reconnect_timeout);
    if (record->status == STATUS_LEFT)
        return core_member_age(&serf->core, member) >
               timeout_of(serf, member, serf->config.tombstone_timeout);
    return false;
}

void serf_reap(struct serf *serf)
{
    const struct member_table *table = &serf->core.table;
    if (table->status_count[STATUS_FAILED] + table->status_count[STATUS_LEFT] == 0)
        return;
    for (uint32_t member = 0; member < table->slot_count; member++) {
        if (!is_overdue(serf, member))
            continue;
        serf_log(serf, LOG_LEVEL_INFO, "serf: EventMemberReap: %.*s",
                 SPAN_PRINT(member_name(table, member)));
        if (member_at(table, member)->status == STATUS_FAILED)
            record_member(serf, member, false);
        erase(serf, member);
    }
}

/* --- reconnecting --- */

static bool is_failed(const void *context, uint32_t member)
{
    const struct serf *serf = context;
    const struct member_record *record = member_at(&serf->core.table, member);
    return record->in_serf && record->status == STATUS_FAILED;
}

static void reconnect_to(struct serf *serf, struct span name, const struct endpoint *to)
{
    char text[ENDPOINT_TEXT_SIZE];
    serf_log(serf, LOG_LEVEL_INFO, "serf: attempting reconnect to %.*s %s", SPAN_PRINT(name),
             endpoint_text(to, text));
    inquire(serf, INQUIRY_RECONNECT, name, to, 0);
}

/* Every member tries now and then, so that all together try each failed member about once an interval, however many
 * they are. Those that are remembered from before a restart, and have not been heard of, count as failed. */
void serf_reconnect(struct serf *serf)
{
    const struct member_table *table = &serf->core.table;
    uint32_t failed = table->status_count[STATUS_FAILED];
    uint32_t wanted = failed + rejoin_lost_count(serf);
    if (wanted == 0 || serf->state != SERF_ALIVE)
        return;
    uint32_t others = table->serf_count - failed - table->status_count[STATUS_LEFT];
    double probability = (double)wanted / (double)(others > 1 ? others : 1);
    if (random_unit(&serf->core.random) > probability) {
        serf_log(serf, LOG_LEVEL_DEBUG, "serf: forgoing reconnect for random throttling");
        return;
    }
    uint32_t drawn = wanted > failed ? (uint32_t)random_below(&serf->core.random, wanted) : 0;
    uint32_t member;
    if (failed == 0 || drawn >= failed) {
        const struct snapshot_peer *peer = rejoin_pick(serf, drawn - failed);
        reconnect_to(serf, atom_span(peer->name), &peer->endpoint);
    } else if (member_table_pick(table, &serf->core.random, 1, &member, is_failed, serf) > 0) {
        struct endpoint to = member_endpoint(table, member);
        reconnect_to(serf, member_name(table, member), &to);
    }
}
