/* Decides whether the scripts of a turn start once the handlers' queue has reached them.
 *
 * A turn can wait for minutes behind other handlers, so it changes nothing until its scripts are
 * due, and is withdrawn if its rollout has ended by then. */
#include "service_turns.h"

#include <assert.h>

void queued_turn_withdraw(struct service_turns *turns)
{
    assert(turns->is_queued);
    turn_emit(turns, TURN_EFFECT_REFUSE)->scripts = turns->scripts;
    turn_forget(turns);
    turns->is_queued = false;
    turns->record.owner = turns->previous_owner;
}

static void admit_turn(struct service_turns *turns)
{
    turns->is_queued = false;
    if (turns->replaces_release)
        turn_erase_version(turns);
    else
        turn_emit(turns, TURN_EFFECT_ADMIT)->scripts = turns->scripts;
}

/* A machine with many services queues as many catch-ups at boot. A deploy must not time out behind
 * them. */
static bool must_give_way(const struct service_turns *turns)
{
    if (!turn_is_of_catch_up(turns->record.owner))
        return false;
    for (const struct service_turns *other = turns->participant->services; other;
         other = other->next)
        if (other->is_queued && !turn_is_of_catch_up(other->record.owner))
            return true;
    return false;
}

void participant_scripts_due(struct participant *participant, uint64_t now, const void *scripts)
{
    struct service_turns *turns = participant->services;
    while (turns && turns->scripts != scripts)
        turns = turns->next;
    assert(turns && turns->is_queued);
    participant->now = now;
    turns->is_due = true;
    if (must_give_way(turns))
        queued_turn_withdraw(turns);
    else if (!turns->needs_poll)
        admit_turn(turns);
}

void queued_turn_confirm(struct service_turns *turns, const struct turn_request *poll)
{
    if (!turns->is_queued || poll->rollout != turns->record.owner)
        return;
    /* Even a poll that is outranked or late gets the report "queued". Its rollout may end on that, and
     * list the instance as untouched. */
    turns->needs_poll = true;
    if (poll->rank < turns->record.rank || turns->participant->now >= turns->expires_at)
        return;
    turns->withdrawal_due = turns->participant->now + TURN_BUSY_NS;
    if (!turn_has_undecided_scripts(turns))
        queued_turn_withdraw(turns); /* A reload or a full queue has dropped it. */
    else if (turns->is_due)
        admit_turn(turns);
}

bool queued_turn_is_behind_catch_up(const struct service_turns *turns)
{
    if (!turns->is_queued)
        return false;
    for (const struct service_turns *other = turns->participant->services; other;
         other = other->next)
        if (turn_is_of_catch_up(other->record.owner) && !other->is_queued &&
            turn_has_undecided_scripts(other))
            return true;
    return false;
}

void queued_turn_make_way(struct service_turns *turns, const struct turn_request *start)
{
    if (start->extended && !turns->is_extended && start->rollout == turns->record.owner &&
        queued_turn_is_behind_catch_up(turns))
        queued_turn_withdraw(turns);
}
