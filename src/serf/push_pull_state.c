/* The Serf layer's part of a push/pull (Serf specification, section 9): clocks, the Lamport time of
 * everybody's last intent, who left, and recent user events. Nothing that is learned here is
 * broadcast again: the other side has told everybody already. */
#include "serf_internal.h"

#include "array.h"

#include <stdlib.h>

/* --- old events ---
 *
 * States list the latest user events, and some of those are too old for this member. A newcomer runs none that were
 * sent before it came, unless a join asks to replay them. A member that was away runs what it missed, whichever way
 * it comes back. A member that joins another cluster runs nothing that was sent there before.
 *
 * A cluster is another one if this member has met none of those that the state lists. It has met those of whose last
 * join it knows the Lamport time: that comes from the member itself when it joins, or with the state of a cluster that
 * it is in. Gossip is no meeting, since it brings names before any exchange tells how many events there have been.
 *
 * Members that start together beside an old cluster may meet each other first. So a newcomer that arrives also leaves
 * out what a state lists together with members that it has not met. Events that gossip brings are new, and taken. Its
 * arrival ends one interval of regular exchanges after the first meeting: by then it has met all that were there. */

struct company { /* the others that a state lists */
    bool some_met, some_new;
};

static struct company look_at_company(const struct serf *serf, struct span status_ltimes)
{
    const struct member_table *table = &serf->core.table;
    struct msgpack_reader reader = msgpack_reader_of(status_ltimes);
    struct company company = {false, false};
    struct span name;
    uint64_t ltime;
    uint32_t count = 0;
    msgpack_read_map(&reader, &count);
    for (; count > 0 && msgpack_read_bytes(&reader, &name) == MSGPACK_OK &&
           msgpack_read_unsigned(&reader, UINT64_MAX, &ltime) == MSGPACK_OK;
         count--) {
        uint32_t member = member_table_find(table, name);
        if (member == MEMBER_NONE || member == serf->core.self)
            continue;
        bool met = member_at(table, member)->status_ltime > 0;
        company.some_met |= met;
        company.some_new |= !met && ltime > 0;
    }
    return company;
}

static bool is_arriving(const struct serf *serf)
{
    return serf->core.now < serf->settled_at;
}

/* Whether all that a state lists is for this member, whomever else it lists. */
static bool is_all_wanted(const struct serf *serf, uint32_t sync)
{
    for (const struct join *join = serf->joins.first; join; join = join->next)
        if (join->replay)
            return true;
    if (is_arriving(serf))
        return serf->rejoin.comes_back || serf->policy.replay;
    return !number_map_find(&serf->joins.syncs, sync);
}

/* A state has come: decides which user events are too old for this member. Called before anything
 * else of the state is merged. */
static void leave_out_old_events(struct serf *serf, uint32_t sync,
                                 const struct serf_push_pull *state)
{
    if (is_all_wanted(serf, sync))
        return;
    struct company company = look_at_company(serf, state->status_ltimes);
    bool is_first = serf->settled_at == UINT64_MAX;
    bool is_other = is_arriving(serf) ? is_first || company.some_new : !company.some_met;
    uint64_t *floor =
        is_first || !company.some_met ? &serf->event_min_time : &serf->listed_min_time;
    if (!is_other || state->event_ltime <= *floor)
        return;
    *floor = state->event_ltime;
    /* What is not wanted now is not wanted after a restart either. */
    record_event_time(serf, state->event_ltime - 1);
}

/* A state has been merged. */
static void old_events_settle(struct serf *serf)
{
    if (serf->settled_at == UINT64_MAX && core_other_live_count(&serf->core) > 0)
        serf->settled_at = serf->core.now + serf->config.swim.push_pull_interval;
}

/* --- members that had failed before ---
 *
 * A member that has just started knows nothing of those that failed before: gossip and the list of
 * members leave them out after a while. So members of cserf add them to the states that they exchange
 * in a join, under a key that Serf passes over. Only a newcomer learns from it, and only in its first
 * exchange: later, it would bring back members that others have removed. */

enum { FAILED_TOLD_MAX = 1000 };

/* One member: its identity, and for how many seconds it has failed. */
struct failed_member {
    struct span address, meta, name, versions;
    uint64_t age;
    uint16_t port;
};

#define FIELD(place, name, type, member)                                                           \
    {                                                                                              \
        MSGPACK_NAME(name), type, offsetof(struct failed_member, member), place, false             \
    }

static const struct msgpack_field fields[] = {
    FIELD(0, "Addr", FIELD_BYTES, address), FIELD(1, "Age", FIELD_U64, age),
    FIELD(2, "Meta", FIELD_BYTES, meta),    FIELD(3, "Name", FIELD_STRING, name),
    FIELD(4, "Port", FIELD_U16, port),      FIELD(5, "Vsn", FIELD_BYTES, versions),
};
static const struct msgpack_structure structure = {fields, sizeof fields / sizeof fields[0]};

static void write_failed_members(const struct serf *serf, struct buffer *out)
{
    const struct member_table *table = &serf->core.table;
    uint32_t left = table->status_count[STATUS_FAILED];
    left = left < FAILED_TOLD_MAX ? left : FAILED_TOLD_MAX;
    msgpack_write_array(out, left);
    for (uint32_t member = 0; left > 0 && member < table->slot_count; member++) {
        const struct member_record *record = member_at(table, member);
        if (!record->identity || !record->in_serf || record->status != STATUS_FAILED)
            continue;
        const struct identity *identity = identity_of(record->identity);
        const struct failed_member failed = {
            .address = identity_address(identity),
            .meta = identity_meta(identity),
            .name = identity_name(identity),
            .versions = span_make(identity->versions, VERSIONS_SIZE),
            .age = core_member_age(&serf->core, member) / NANOSECONDS_PER_S,
            .port = identity->port,
        };
        msgpack_write_structure(out, &structure, MSGPACK_GOSSIP, &failed);
        left--;
    }
}

static bool is_well_formed(const struct serf *serf, const struct failed_member *failed)
{
    struct endpoint endpoint;
    return failed->name.size >= 1 && failed->name.size <= MEMBER_NAME_SIZE_MAX &&
           failed->meta.size <= META_SIZE_MAX && failed->versions.size == VERSIONS_SIZE &&
           endpoint_from_bytes(&endpoint, failed->address, failed->port) &&
           failed->age <= serf->config.reconnect_timeout / NANOSECONDS_PER_S;
}

static uint32_t add(struct serf *serf, const struct failed_member *failed)
{
    struct atom *identity = identity_intern(serf->core.pool, failed->name, failed->address,
                                            failed->port, failed->meta, failed->versions.data);
    uint32_t member = identity ? member_table_add(&serf->core.table, identity) : MEMBER_NONE;
    if (member == MEMBER_NONE)
        intern_release(serf->core.pool, identity);
    return member;
}

static void learn(struct serf *serf, const struct failed_member *failed)
{
    struct member_table *table = &serf->core.table;
    uint32_t member = member_table_find(table, failed->name);
    /* The membership core already has one that failed lately, as dead. */
    if (member != MEMBER_NONE &&
        (member_at(table, member)->in_serf || member_is_live(member_at(table, member))))
        return;
    if (member == MEMBER_NONE && (member = add(serf, failed)) == MEMBER_NONE)
        return;
    member_set_status(table, member, STATUS_FAILED);
    core_set_member_age(&serf->core, member, failed->age * NANOSECONDS_PER_S);
    serf_log(serf, LOG_LEVEL_INFO, "serf: Member had failed before: %.*s",
             SPAN_PRINT(failed->name));
}

/* Takes them over in the first exchange only. */
static void learn_failed_members(struct serf *serf, struct span encoded)
{
    struct msgpack_reader reader = msgpack_reader_of(encoded);
    struct failed_member failed;
    uint32_t count = 0;
    bool is_newcomer = !serf->has_exchanged;
    serf->has_exchanged = true;
    if (!is_newcomer || encoded.size == 0 || msgpack_read_array(&reader, &count) != MSGPACK_OK)
        return;
    for (; count > 0 && msgpack_read_structure(&reader, &structure, &failed) == MSGPACK_OK; count--)
        if (is_well_formed(serf, &failed))
            learn(serf, &failed);
}

/* --- the own state --- */

static bool writable(const struct member_record *record)
{
    return record->identity && record->in_serf;
}

/* The time of whoever is on its way out is that of a leave intent, and would be read as a join's:
 * who then hears the intent itself has heard "newer" already, and never believes it. */
static bool has_joined_last(const struct member_record *record)
{
    return writable(record) && record->status != STATUS_LEAVING;
}

void write_local_state(void *context, bool join, struct buffer *out)
{
    const struct serf *serf = context;
    const struct member_table *table = &serf->core.table;
    bool some_failed = join && table->status_count[STATUS_FAILED] > 0;
    buffer_append_u8(out, SERF_PUSH_PULL);
    bool knows_time = serf->config.time_of_day > 0;
    msgpack_write_map(out, 6u + some_failed + knows_time);
    msgpack_write_raw_text(out, "EventLTime");
    msgpack_write_unsigned(out, serf->event_clock);
    msgpack_write_raw_text(out, "Events");
    write_event_ring(serf, out);
    if (some_failed) {
        msgpack_write_raw_text(out, "Failed");
        write_failed_members(serf, out);
    }
    msgpack_write_raw_text(out, "LTime");
    msgpack_write_unsigned(out, serf->clock);
    msgpack_write_raw_text(out, "LeftMembers");
    uint32_t left = 0;
    for (uint32_t member = 0; member < table->slot_count; member++)
        left += writable(member_at(table, member)) &&
                member_at(table, member)->status == STATUS_LEFT &&
                !member_at(table, member)->returning;
    msgpack_write_array(out, left);
    for (uint32_t member = 0; member < table->slot_count; member++)
        if (writable(member_at(table, member)) && member_at(table, member)->status == STATUS_LEFT &&
            !member_at(table, member)->returning)
            msgpack_write_raw(out, member_name(table, member));
    msgpack_write_raw_text(out, "QueryLTime");
    msgpack_write_unsigned(out, serf->query_clock);
    msgpack_write_raw_text(out, "StatusLTimes");
    msgpack_write_map(out, table->serf_count - table->status_count[STATUS_LEAVING]);
    for (uint32_t member = 0; member < table->slot_count; member++)
        if (has_joined_last(member_at(table, member))) {
            msgpack_write_raw(out, member_name(table, member));
            msgpack_write_unsigned(out, intent_time(serf, member));
        }
    if (knows_time) {
        msgpack_write_raw_text(out, "Time");
        msgpack_write_unsigned(out, record_time(serf));
    }
}

/* --- the names of those that left, with their times --- */

struct departed_name {
    struct span name; /* borrowed from the state */
    uint64_t ltime;
};

struct departed {
    struct siphash_key key;
    struct departed_name *names;
    uint32_t count;
    struct hash_index index;
};

static uint64_t departed_hash(const void *context, uint32_t item)
{
    const struct departed *departed = context;
    return siphash(&departed->key, departed->names[item].name);
}

static bool departed_has_name(const void *context, uint32_t item, const void *name)
{
    const struct departed *departed = context;
    return span_equal(departed->names[item].name, *(const struct span *)name);
}

static uint32_t departed_find(const struct departed *departed, struct span name)
{
    return hash_index_find(&departed->index, siphash(&departed->key, name), &name);
}

static bool departed_add(struct departed *departed, struct span name)
{
    if (departed_find(departed, name) != HASH_INDEX_NONE)
        return true;
    struct departed_name *names = array_extend(departed->names, departed->count, sizeof *names);
    if (!names)
        return false;
    departed->names = names;
    if (!hash_index_reserve(&departed->index))
        return false;
    names[departed->count] = (struct departed_name){.name = name};
    hash_index_insert(&departed->index, siphash(&departed->key, name), departed->count);
    departed->count++;
    return true;
}

static void departed_fini(struct departed *departed)
{
    hash_index_fini(&departed->index);
    free(departed->names);
}

static bool read_departed(struct departed *departed, struct span encoded)
{
    struct msgpack_reader reader = msgpack_reader_of(encoded);
    uint32_t count = 0;
    if (encoded.size == 0)
        return true;
    if (msgpack_read_array(&reader, &count) != MSGPACK_OK)
        return false;
    for (; count > 0; count--) {
        struct span name;
        if (msgpack_read_bytes(&reader, &name) != MSGPACK_OK || !departed_add(departed, name))
            return false;
    }
    return true;
}

/* --- merging --- */

/* Makes one pass over the StatusLTimes. */
static bool visit_ltimes(struct serf *serf, struct span encoded, struct departed *departed,
                         bool for_others)
{
    struct msgpack_reader reader = msgpack_reader_of(encoded);
    uint32_t count = 0;
    if (encoded.size == 0)
        return true;
    if (msgpack_read_map(&reader, &count) != MSGPACK_OK)
        return false;
    for (; count > 0; count--) {
        struct join_intent join;
        if (msgpack_read_bytes(&reader, &join.node) != MSGPACK_OK ||
            msgpack_read_unsigned(&reader, UINT64_MAX, &join.ltime) != MSGPACK_OK)
            return false;
        uint32_t item = departed->count ? departed_find(departed, join.node) : HASH_INDEX_NONE;
        if (for_others && item == HASH_INDEX_NONE)
            handle_join_intent(serf, &join, true);
        else if (!for_others && item != HASH_INDEX_NONE)
            departed->names[item].ltime = join.ltime;
    }
    return true;
}

/* With serf NULL the slot is only read. */
static bool merge_event_slot(struct serf *serf, struct span encoded)
{
    struct event_slot_message slot;
    struct msgpack_reader reader = msgpack_reader_of(encoded);
    uint32_t count = 0;
    if (msgpack_read_structure(&reader, &event_slot_structure, &slot) != MSGPACK_OK)
        return false;
    reader = msgpack_reader_of(slot.events);
    if (slot.events.size > 0 && msgpack_read_array(&reader, &count) != MSGPACK_OK)
        return false;
    for (; count > 0; count--) {
        struct event_slot_entry entry;
        if (msgpack_read_structure(&reader, &event_slot_entry_structure, &entry) != MSGPACK_OK)
            return false;
        struct user_event_message event = {
            .ltime = slot.ltime, .name = entry.name, .payload = entry.payload};
        if (serf && slot.ltime >= serf->listed_min_time)
            handle_user_event(serf, &event);
    }
    return true;
}

/* With serf NULL the events are only read. */
static bool merge_events(struct serf *serf, struct span encoded)
{
    struct msgpack_reader reader = msgpack_reader_of(encoded);
    uint32_t count = 0;
    if (encoded.size == 0)
        return true;
    if (msgpack_read_array(&reader, &count) != MSGPACK_OK)
        return false;
    for (; count > 0; count--) {
        size_t start = reader.offset;
        if (msgpack_skip(&reader) != MSGPACK_OK)
            return false;
        /* A nil reads as a slot without events. */
        if (!merge_event_slot(serf, span_make(encoded.data + start, reader.offset - start)))
            return false;
    }
    return true;
}

/* We hear that somebody left who is alive for all we know: a stale list, or one that is ahead of
 * the news. Nothing else that is learned here is broadcast, but without this nobody would ever tell
 * the member itself, who would refute it, and we would hold it leaving for good. */
static void tell_the_living(struct serf *serf, const struct leave_intent *leave)
{
    uint32_t member = member_table_find(&serf->core.table, leave->node);
    if (member == MEMBER_NONE || member == serf->core.self ||
        !member_at(&serf->core.table, member)->in_swim ||
        member_at(&serf->core.table, member)->state != NODE_ALIVE)
        return;
    BUFFER(message, 1024);
    serf_message_write(&message, SERF_LEAVE, &leave_intent_structure, leave);
    queue_message(serf, &serf->intents, buffer_span(&message), false);
}

static bool merge_members(struct serf *serf, const struct serf_push_pull *state)
{
    struct departed departed = {.key = serf->core.pool->key};
    hash_index_init(&departed.index, &departed, departed_hash, departed_has_name);
    bool complete =
        read_departed(&departed, state->left_members) &&
        (departed.count == 0 || visit_ltimes(serf, state->status_ltimes, &departed, false));
    for (uint32_t i = 0; complete && i < departed.count; i++) {
        /* One more than the recorded time, so that a join of the same time does not hide it. */
        uint64_t ltime = departed.names[i].ltime;
        struct leave_intent leave = {.node = departed.names[i].name,
                                     .ltime = ltime == UINT64_MAX ? ltime : ltime + 1};
        if (handle_leave_intent(serf, &leave))
            tell_the_living(serf, &leave);
    }
    complete = complete && visit_ltimes(serf, state->status_ltimes, &departed, true);
    departed_fini(&departed);
    return complete;
}

/* Reads all of it once before anything is changed: a state that is broken in the middle must not
 * have been half believed. */
static bool state_is_well_formed(const struct serf_push_pull *state)
{
    struct msgpack_reader reader = msgpack_reader_of(state->left_members);
    struct span name;
    uint64_t ltime;
    uint32_t count = 0;
    if (state->left_members.size > 0 && msgpack_read_array(&reader, &count) != MSGPACK_OK)
        return false;
    for (; count > 0; count--)
        if (msgpack_read_bytes(&reader, &name) != MSGPACK_OK)
            return false;
    reader = msgpack_reader_of(state->status_ltimes);
    if (state->status_ltimes.size > 0 && msgpack_read_map(&reader, &count) != MSGPACK_OK)
        return false;
    for (; count > 0; count--)
        if (msgpack_read_bytes(&reader, &name) != MSGPACK_OK ||
            msgpack_read_unsigned(&reader, UINT64_MAX, &ltime) != MSGPACK_OK)
            return false;
    return merge_events(NULL, state->events);
}

/* One entry for each address; the oldest one gives way. */
static void note_clock(struct serf *serf, const struct endpoint *from, uint64_t time)
{
    struct peer_clock *clocks = serf->metrics.peer_clocks, *place = clocks;
    for (int i = 0; i < PEER_CLOCKS; i++) {
        if (clocks[i].at > 0 && endpoint_address_equal(&clocks[i].peer, from)) {
            place = &clocks[i];
            break;
        }
        if (clocks[i].at < place->at)
            place = &clocks[i];
    }
    *place = (struct peer_clock){.peer = *from, .time = time, .at = serf->core.now};
    place->peer.port = 0;
}

static void state_malformed(struct serf *serf)
{
    serf_log_limited(serf, LIMITED_USER_MESSAGE, LOG_LEVEL_ERR,
                     "serf: Failed to decode remote state: malformed state");
}

void merge_remote_state(struct serf *serf, struct span bytes, uint32_t sync,
                        const struct endpoint *from)
{
    if (bytes.size == 0)
        return;
    if (bytes.data[0] != SERF_PUSH_PULL) {
        serf_log_limited(serf, LIMITED_USER_MESSAGE, LOG_LEVEL_ERR,
                         "serf: Remote state has bad type prefix: %u", bytes.data[0]);
        return;
    }
    struct serf_push_pull state;
    if (!message_read(span_from(bytes, 1), &serf_push_pull_structure, &state) ||
        !state_is_well_formed(&state)) {
        state_malformed(serf);
        return;
    }
    if (!ltime_is_sane(serf, "a state", state.ltime) ||
        !ltime_is_sane(serf, "a state", state.event_ltime) ||
        !ltime_is_sane(serf, "a state", state.query_ltime))
        return;
    /* The times in a state are the next ones that are unused. */
    if (state.ltime > 0)
        clock_witness(&serf->clock, state.ltime - 1);
    if (state.event_ltime > 0)
        clock_witness(&serf->event_clock, state.event_ltime - 1);
    if (state.query_ltime > 0)
        clock_witness(&serf->query_clock, state.query_ltime - 1);
    leave_out_old_events(serf, sync, &state);
    learn_failed_members(serf, state.failed);
    if (state.time > 0 && state.time <= UINT32_MAX && serf->config.time_of_day > 0)
        note_clock(serf, from, state.time);
    bool complete = merge_members(serf, &state);
    if (!merge_events(serf, state.events) || !complete)
        state_malformed(serf);
    old_events_settle(serf);
}
