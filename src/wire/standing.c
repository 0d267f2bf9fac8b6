/* The rule for a member's standing (see standing.h). */
#include "standing.h"

static constexpr char halted_cut_off[] = "cut-off";
static constexpr char halted_other_key[] = "wrong-key";

static enum standing_reason reason_for_joining(const struct standing_facts *facts)
{
    if (facts->key_conflict != KEY_CONFLICT_NONE)
        return STANDING_REFUSED;
    if (facts->knows_only_gossip)
        return STANDING_LEARNING;
    return facts->finds_no_peer ? STANDING_NO_ANSWER : STANDING_SEEKING;
}

/* Of two members with different keys, neither has the majority. The one that was cut off has missed
 * whatever happened, and has stopped its jobs already. */
static bool has_missed_rotation(const struct standing_facts *facts)
{
    return facts->key_conflict == KEY_CONFLICT_LOCKED_OUT ||
           (facts->key_conflict == KEY_CONFLICT_ONE_PEER && facts->is_cut_off);
}

struct standing standing_of(const struct standing_facts *facts)
{
    if (has_missed_rotation(facts))
        return (struct standing){STANDING_APART, STANDING_MISSED_ROTATION};
    if (facts->is_cut_off)
        return (struct standing){STANDING_APART, STANDING_CUT_OFF};
    if (facts->is_discovering || facts->list == MEMBER_LIST_NOT_JOINED || facts->knows_only_gossip)
        return (struct standing){STANDING_JOINING, reason_for_joining(facts)};
    if (facts->key_conflict == KEY_CONFLICT_NEWCOMER)
        return (struct standing){STANDING_APART, STANDING_OTHER_KEY};
    if (facts->list == MEMBER_LIST_ISOLATED)
        return (struct standing){STANDING_ALONE, STANDING_LOST_PEERS};
    if (facts->has_peers)
        return (struct standing){STANDING_CONNECTED, STANDING_HAS_PEERS};
    return (struct standing){STANDING_ALONE, facts->has_met ? STANDING_LAST : STANDING_FIRST};
}

enum member_list_state standing_list_state(struct standing standing)
{
    if (standing.kind == STANDING_JOINING)
        return MEMBER_LIST_NOT_JOINED;
    bool is_isolated = standing.kind == STANDING_APART || standing.reason == STANDING_LOST_PEERS;
    return is_isolated ? MEMBER_LIST_ISOLATED : MEMBER_LIST_USABLE;
}

const char *standing_trouble(struct standing standing)
{
    if (standing.reason == STANDING_CUT_OFF)
        return CUT_OFF_TEXT;
    return standing_has_other_key(standing) ? OTHER_KEY_TEXT : nullptr;
}

const char *standing_halt_name(struct standing standing)
{
    if (standing.reason == STANDING_CUT_OFF)
        return halted_cut_off;
    return standing_has_other_key(standing) ? halted_other_key : nullptr;
}

struct standing standing_from_stats(enum member_list_state list, struct span halted)
{
    bool has_other_key = span_equal_text(halted, halted_other_key);
    return standing_of(&(struct standing_facts){
        .list = list,
        .key_conflict = has_other_key ? KEY_CONFLICT_NEWCOMER : KEY_CONFLICT_NONE,
        .has_peers = true,
        .is_cut_off = span_equal_text(halted, halted_cut_off),
    });
}
