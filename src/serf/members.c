/* Member status transitions and reaping (see members.h). */
#include "members.h"

#include "duration.h"
#include "serf_internal.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

/* A prune that waits for its member to go down. */
struct prune {
    struct timer timer; /* must be first: the prune is found by a cast from its timer */
    uint32_t member;
};

/* --- transitions --- */

static const char *address_of(const struct serf *serf, uint32_t member, char *text)
{
    struct endpoint endpoint = member_endpoint(&serf->core.table, member);
    return endpoint_address_text(&endpoint, text);
}

void members_handle_join(struct serf *serf, uint32_t member, struct atom *identity)
{
    assert(member_at(&serf->core.table, member)->identity);
    char address[ADDRESS_TEXT_SIZE];
    bool known = member_at(&serf->core.table, member)->in_serf;
    member_set_status(&serf->core.table, member, STATUS_ALIVE);
    if (!known)
        intent_buffer_apply(serf, member);
    serf_log(serf, LOG_LEVEL_INFO, "serf: EventMemberJoin: %.*s %s",
             SPAN_PRINT(member_name(&serf->core.table, member)), address_of(serf, member, address));
    serf->metrics.joined++;
    record_member(serf, member, true);
    coalesce_member_event(serf, member, identity, MEMBER_EVENT_JOIN);
}

void members_handle_leave(struct serf *serf, uint32_t member, struct atom *identity)
{
    char address[ADDRESS_TEXT_SIZE];
    const struct member_record *record = member_at(&serf->core.table, member);
    assert(record->in_serf);
    record_member(serf, member, false);
    struct span name = member_name(&serf->core.table, member);
    enum member_status status = (enum member_status)record->status;
    /* The member announced its own departure, but no leave intent has arrived. Either the intent
     * was lost, which HashiCorp Serf would report as a failure, or the member is changing its
     * address and never sent one. Because of the second case, push/pull does not pass the leave
     * on at first. */
    bool without_intent = status == STATUS_ALIVE && record->state == NODE_LEFT;
    if (without_intent)
        status = STATUS_LEAVING;
    switch (status) {
    case STATUS_LEAVING:
        serf->metrics.left++;
        member_set_status(&serf->core.table, member, STATUS_LEFT);
        member_at(&serf->core.table, member)->no_intent = without_intent;
        serf_log(serf, LOG_LEVEL_INFO, "serf: EventMemberLeave: %.*s %s", SPAN_PRINT(name),
                 address_of(serf, member, address));
        coalesce_member_event(serf, member, identity, MEMBER_EVENT_LEAVE);
        break;
    case STATUS_ALIVE:
        serf->metrics.failed++;
        member_set_status(&serf->core.table, member, STATUS_FAILED);
        record_failed(serf, member);
        failed_members_note_failure(serf, member);
        serf_log(serf, LOG_LEVEL_INFO, "serf: EventMemberFailed: %.*s %s", SPAN_PRINT(name),
                 address_of(serf, member, address));
        coalesce_member_event(serf, member, identity, MEMBER_EVENT_FAILED);
        break;
    default:
        serf_log(serf, LOG_LEVEL_WARN, "serf: Bad state when leave: %u", record->status);
    }
}

void members_handle_update(struct serf *serf, uint32_t member, struct atom *identity)
{
    if (!member_at(&serf->core.table, member)->in_serf)
        return;
    serf->metrics.updated++;
    serf_log(serf, LOG_LEVEL_INFO, "serf: EventMemberUpdate: %.*s",
             SPAN_PRINT(member_name(&serf->core.table, member)));
    coalesce_member_event(serf, member, identity, MEMBER_EVENT_UPDATE);
}

void members_force_left(struct serf *serf, uint32_t member)
{
    assert(member_at(&serf->core.table, member)->status == STATUS_FAILED);
    char address[ADDRESS_TEXT_SIZE];
    member_set_status(&serf->core.table, member, STATUS_LEFT);
    record_member(serf, member, false);
    serf_log(serf, LOG_LEVEL_INFO, "serf: EventMemberLeave (forced): %.*s %s",
             SPAN_PRINT(member_name(&serf->core.table, member)), address_of(serf, member, address));
    coalesce_member_event(serf, member, member_at(&serf->core.table, member)->identity,
                          MEMBER_EVENT_LEAVE);
}

/* --- pruning and reaping --- */

static void cancel_prune(struct serf *serf, uint32_t member)
{
    struct prune *prune = number_map_remove(&serf->members.prunes, member);
    if (!prune)
        return;
    timer_cancel(&serf->core.timers, &prune->timer);
    free(prune);
}

static void erase(struct serf *serf, uint32_t member)
{
    assert(member != serf->core.self);
    assert(member_at(&serf->core.table, member)->in_serf);
    serf->failed_members.has_removed = true;
    cancel_prune(serf, member);
    coordinates_forget(serf, member);
    coalesce_member_event(serf, member, member_at(&serf->core.table, member)->identity,
                          MEMBER_EVENT_REAP);
    member_leave_serf(&serf->core.table, member);
    member_free_if_unknown(&serf->core.table, member);
}

static void prune_now(struct serf *serf, uint32_t member)
{
    assert(member_at(&serf->core.table, member)->status != STATUS_LEAVING);
    char address[ADDRESS_TEXT_SIZE];
    serf_log(serf, LOG_LEVEL_INFO, "serf: EventMemberReap (forced): %.*s %s",
             SPAN_PRINT(member_name(&serf->core.table, member)), address_of(serf, member, address));
    /* This drops the failure record, so that the next instance does not try to reconnect. */
    record_member(serf, member, false);
    erase(serf, member);
}

void members_prune(struct serf *serf, uint32_t member)
{
    assert(member != serf->core.self);
    if (member_at(&serf->core.table, member)->status != STATUS_LEAVING) {
        prune_now(serf, member);
        return;
    }
    if (number_map_find(&serf->members.prunes, member))
        return;
    if (serf->members.prunes.count >= PRUNES_MAX)
        serf_log_limited(serf, LIMITED_LIMIT, LOG_LEVEL_WARN,
                         "serf: Not pruning '%.*s': %u members wait to be pruned, the limit",
                         SPAN_PRINT(member_name(&serf->core.table, member)),
                         serf->members.prunes.count);
    struct prune *prune = serf->members.prunes.count < PRUNES_MAX ? calloc(1, sizeof *prune) : NULL;
    if (!prune || !timer_heap_reserve(&serf->core.timers, 1) ||
        !number_map_insert(&serf->members.prunes, member, prune)) {
        free(prune);
        return;
    }
    prune->timer.kind = TIMER_PRUNE;
    prune->member = member;
    /* A leaving HashiCorp Serf agent broadcasts for up to 5 s, and then waits one more second. */
    timer_set(&serf->core.timers, &prune->timer,
              serf->core.now + serf->config.broadcast_timeout + NANOSECONDS_PER_S);
}

void members_prune_timer(struct serf *serf, struct timer *timer)
{
    assert(timer->kind == TIMER_PRUNE);
    uint32_t member = ((struct prune *)(void *)timer)->member;
    cancel_prune(serf, member);
    const struct member_record *record = member_at(&serf->core.table, member);
    if (record->status == STATUS_LEFT || record->status == STATUS_FAILED)
        prune_now(serf, member);
    else if (record->status == STATUS_LEAVING)
        members_prune(serf, member); /* it is not down yet, so wait again */
}

/* Returns how long a departed member is kept: the duration in its timeout tag if it has a valid
 * one, and otherwise `timeout`. */
static uint64_t reap_timeout(struct serf *serf, uint32_t member, uint64_t timeout)
{
    if (!serf->members.timeout_tag)
        return timeout;
    struct tag_reader reader;
    struct span key, value;
    char text[64];
    int64_t tag_value;
    if (!tag_reader_open(&reader, identity_meta(member_identity(&serf->core.table, member))))
        return timeout;
    while (tag_reader_next(&reader, &key, &value)) {
        if (!span_equal(key, atom_span(serf->members.timeout_tag)))
            continue;
        bool fits = value.size < sizeof text &&
                    !memchr(value.data ? (const char *)value.data : "", '\0', value.size);
        if (fits)
            snprintf(text, sizeof text, "%.*s", SPAN_PRINT(value));
        if (fits && duration_parse(text, &tag_value) && tag_value >= 0)
            return (uint64_t)tag_value;
        serf_log_limited(serf, LIMITED_MEMBER, LOG_LEVEL_WARN,
                         "serf: The tag '%.*s' of '%.*s' is no duration such as 10m: using the "
                         "default timeout for this member",
                         SPAN_PRINT(key), SPAN_PRINT(member_name(&serf->core.table, member)));
        break;
    }
    return timeout;
}

static bool has_expired(struct serf *serf, uint32_t member)
{
    const struct member_record *record = member_at(&serf->core.table, member);
    if (!record->identity || !record->in_serf || member == serf->core.self)
        return false;
    if (record->status == STATUS_FAILED)
        return core_member_age(&serf->core, member) >
               reap_timeout(serf, member, serf->config.reconnect_timeout);
    if (record->status == STATUS_LEFT)
        return core_member_age(&serf->core, member) >
               reap_timeout(serf, member, serf->config.tombstone_timeout);
    return false;
}

void members_reap(struct serf *serf)
{
    const struct member_table *table = &serf->core.table;
    if (table->status_count[STATUS_FAILED] + table->status_count[STATUS_LEFT] == 0)
        return;
    for (uint32_t member = 0; member < table->slot_count; member++) {
        if (!has_expired(serf, member))
            continue;
        serf_log(serf, LOG_LEVEL_INFO, "serf: EventMemberReap: %.*s",
                 SPAN_PRINT(member_name(table, member)));
        bool has_failed = member_at(table, member)->status == STATUS_FAILED;
        if (has_failed)
            record_member(serf, member, false);
        erase(serf, member);
        if (has_failed)
            list_trust_failed_member_reaped(serf);
    }
}
