/* Extra state exchanges, which complete the lists after many members have come.
 *
 * Gossip tells everybody of a new member with high probability only, and the usual exchanges repair the rest. That is
 * enough where members come and go all day. When more than a quarter of all members are new, gossip has more to tell
 * than fits: after 50 members have started together, it leaves 0.7 lists incomplete with the profile lan, and 40 with
 * local. A state says with one copy of a member's name what gossip says with ten. So each member makes an extra
 * exchange a moment later, and others while its list goes on growing. With each, and with each pause, an eighth of the
 * arrivals no longer counts: single members that come after a start cause no more. A newcomer to a small cluster
 * that hears of nobody else after its join has a whole list, and makes none. Nor does a member whose gossip goes to all
 * others at once. */
#include "swim_internal.h"

enum {
    CATCH_UPS_MAX = 1024, /* about so many members of a larger cluster make them */
    LARGE_CLUSTER = 256,  /* members; its second exchange finds what the first one missed */
    ASKERS_MAX = 2048,    /* members; more would keep one member busy for minutes */
    DOUBLINGS_MAX = 6,    /* to 40 s between exchanges */
};
enum { SPACING = 3, WAVE = 4 }; /* quiet times */

static const uint64_t longest_start = 60 * NANOSECONDS_PER_S;

static uint64_t quiet_time(const struct swim *swim)
{
    return swim->config.gossip_interval ? swim->config.gossip_interval : NANOSECONDS_PER_S / 2;
}

static bool many_are_new(const struct swim *swim)
{
    uint32_t members = swim->table.swim_count;
    return members > swim->config.gossip_nodes + 1 &&
           4 * (uint64_t)swim->catch_up.arrived > members;
}

/* The larger a cluster is, the more rarely a member may hear of newcomers although they keep coming. */
static bool is_long_ago(const struct swim *swim, uint64_t time)
{
    return swim->now >= time + swim->table.swim_count / LARGE_CLUSTER * SPACING * quiet_time(swim);
}

/* --- a crowd on one machine ---
 *
 * Each of N members passes on N arrivals twenty times, and random exchanges take log N rounds to complete the lists.
 * Separate machines do this side by side. Thousands of members on one machine leave no CPU time to the member that they
 * all join, take it for failed, and gossip about that as well. But that member knows everybody. So a member that waits
 * for the CPU passes on no arrivals, and asks the joined member for its list until that has nothing new. The requests
 * queue behind the joins, so work is only made as fast as it is done. A crowd also probes less often (probe.c). */

void catch_up_after_join(struct swim *swim, const struct endpoint *address)
{
    swim->catch_up.joined = MEMBER_NONE;
    for (uint32_t member = 0; member < swim->table.slot_count; member++) {
        if (!swim_is_other_alive(swim, member))
            continue;
        struct endpoint known = member_endpoint(&swim->table, member);
        if (endpoint_equal(&known, address))
            swim->catch_up.joined = member;
    }
}

bool catch_up_is_crowded(const struct swim *swim)
{
    return swim->now < swim->catch_up.start_ends && swim->waited > 0 &&
           swim->now < swim->waited + longest_start;
}

static bool joined_lives(const struct swim *swim)
{
    uint32_t joined = swim->catch_up.joined;
    return joined != MEMBER_NONE && member_is_live(member_at(&swim->table, joined));
}

bool catch_up_follows_crowd(const struct swim *swim)
{
    return catch_up_is_crowded(swim) && joined_lives(swim);
}

/* One request at a time. Its answer sets `checked`. */
static void ask_joined(struct swim *swim)
{
    struct catch_up *catch_up = &swim->catch_up;
    if (number_map_find(&swim->streams, catch_up->pull) || !is_long_ago(swim, catch_up->done))
        return;
    catch_up->done = swim->now;
    catch_up->pull = swim_pull(swim, catch_up->joined, longest_start);
}

/* After an answer without news, one exchange with a random member shows whether others know more. */
static void follow_crowd(struct swim *swim)
{
    struct catch_up *catch_up = &swim->catch_up;
    if (catch_up->checked > catch_up->grown && is_long_ago(swim, catch_up->grown)) {
        catch_up->joined = MEMBER_NONE;
        catch_up->due = 1;
    } else {
        ask_joined(swim);
    }
}

/* Crowded members pass nothing on, so the others may hear little of a start. They check a list that stands still. */
static void check_list(struct swim *swim)
{
    struct catch_up *catch_up = &swim->catch_up;
    if (catch_up->checked > catch_up->grown || !is_long_ago(swim, catch_up->grown))
        return;
    if (joined_lives(swim) && swim->table.swim_count <= ASKERS_MAX) {
        ask_joined(swim);
    } else {
        catch_up->checked = swim->now;
        swim_push_pull_random(swim);
    }
}

/* --- exchanges with random members --- */

void catch_up_after_arrivals(struct swim *swim, uint32_t count, bool heard)
{
    struct catch_up *catch_up = &swim->catch_up;
    if (count == 0 || swim->config.push_pull_interval == 0 ||
        !swim_follows(swim, SWIM_RULE_CATCH_UP))
        return;
    uint64_t waves = (swim->now - catch_up->grown) / (WAVE * quiet_time(swim));
    catch_up->heard &= waves == 0;
    for (; waves > 0 && catch_up->arrived > 0; waves--)
        catch_up->arrived = catch_up->arrived * 7 / 8;
    if (catch_up->arrived == 0)
        catch_up->made = 0;
    catch_up->arrived += count;
    catch_up->heard |= heard;
    catch_up->grown = swim->now;
    if (swim->table.swim_count > LARGE_CLUSTER && many_are_new(swim))
        catch_up->start_ends = swim->now + longest_start;
    if (!timer_armed(&catch_up->timer))
        timer_set(&swim->timers, &catch_up->timer,
                  swim->now + quiet_time(swim) + random_below(&swim->random, quiet_time(swim) / 2));
}

/* While the list of a large cluster grows, exchanges become rarer. When it stands still, the next one comes soon. */
static bool may_wait(const struct swim *swim, uint64_t pause)
{
    const struct catch_up *catch_up = &swim->catch_up;
    uint32_t limit = swim->table.swim_count / LARGE_CLUSTER;
    uint32_t doublings = catch_up->made < limit ? catch_up->made : limit;
    return catch_up->made > 0 && swim->now < catch_up->grown + pause &&
           swim->now < catch_up->done + (pause << doublings);
}

static void make_due_exchange(struct swim *swim)
{
    struct catch_up *catch_up = &swim->catch_up;
    catch_up->due--;
    catch_up->arrived -= catch_up->arrived / 8;
    catch_up->done = swim->now;
    catch_up->made += catch_up->made < DOUBLINGS_MAX;
    if (random_below(&swim->random, swim->table.swim_count) < CATCH_UPS_MAX)
        swim_push_pull_random(swim);
}

/* False when there is nothing left to do. */
static bool exchange_if_due(struct swim *swim)
{
    struct catch_up *catch_up = &swim->catch_up;
    if (catch_up->grown > catch_up->done && catch_up->heard && many_are_new(swim))
        catch_up->due = swim->table.swim_count > LARGE_CLUSTER ? 2 : 1;
    if (catch_up->due > 0) {
        make_due_exchange(swim);
        return true;
    }
    bool starts = swim->now < catch_up->start_ends;
    if (starts)
        check_list(swim);
    return starts;
}

void catch_up_timer(struct swim *swim)
{
    uint64_t pause = SPACING * quiet_time(swim);
    if (catch_up_follows_crowd(swim))
        follow_crowd(swim);
    else if (!may_wait(swim, pause) && !exchange_if_due(swim))
        return;
    timer_set(&swim->timers, &swim->catch_up.timer, swim->now + pause);
}
