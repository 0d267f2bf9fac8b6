/* Netlink only wakes the watch up. It then reads the whole address table again, so lost or
 * reordered notifications do not matter. */
#include "address_watch.h"

#include "seed_addresses.h"
#include "time_units.h"

#include <sys/socket.h>
#include <unistd.h>

/* A network is often reconfigured in several steps, so wait this long after the first. */
#define DEBOUNCE_NS NANOSECONDS_PER_S
/* A restart of the network should not move the member, which its peers would see as a leave and a
 * join. So a fallback is used only after about the time that they need to detect a failure. */
#define FALLBACK_DELAY_NS (5 * NANOSECONDS_PER_S)

/* Probe intervals after which one of the members should have answered. */
enum { ANSWER_PROBES = 3 };

static void schedule(struct address_watch *watch, uint64_t delay)
{
    if (!watch->is_pending)
        loop_timer_set(&watch->update, loop_now() + delay);
    watch->is_pending = true;
}

static struct endpoint current_address(const struct address_watch *watch)
{
    const struct node *node = watch->config.node;
    return watch->config.advertises ? node_advertised(node) : node_bound(node);
}

/* --- whether other members can reach the current address --- */

/* Acks are sent to the advertised address, so an answered probe proves that it works. */
struct evidence {
    bool is_answered;
    bool has_live_members;
    uint64_t longest_alive; /* nanoseconds */
    struct endpoint member; /* any other member that has not left; address_size 0 if none */
};

static struct evidence collect_evidence(const struct address_watch *watch)
{
    const struct serf *serf = node_serf(watch->config.node);
    struct evidence evidence = {};
    struct member_view member;
    for (uint32_t position = 0; serf_next_member(serf, &position, &member);) {
        bool is_alive = member.status == STATUS_ALIVE;
        if (span_equal_text(member.name, watch->config.settings->node_name))
            continue;
        /* After a move, a member that is silent now may have answered at the previous address. */
        evidence.is_answered |= member.answered && (is_alive || !watch->has_moved);
        evidence.has_live_members |= is_alive;
        if (is_alive && member.age > evidence.longest_alive)
            evidence.longest_alive = member.age;
        if (is_alive || (member.status == STATUS_FAILED && !evidence.has_live_members))
            evidence.member = member.endpoint;
    }
    return evidence;
}

static bool route_leaves_from(const struct endpoint *destination, const struct endpoint *address)
{
    struct endpoint source;
    return destination->address_size > 0 && route_source(destination, &source) &&
           endpoint_address_equal(&source, address);
}

/* Returns whether no member answers at the current address, and the cluster is on the network of
 * `alternative`. Without the second condition, a member that is alone would move to any VPN that
 * takes the default route. */
static bool should_move_to(struct address_watch *watch, const struct evidence *evidence,
                           const struct endpoint *alternative)
{
    const struct address_watch_config *config = &watch->config;
    uint64_t answer_time = ANSWER_PROBES * node_probe_interval(config->node);
    if (evidence->is_answered)
        return false;
    /* New members get time to answer, unless only the new address has made the join possible. */
    if (evidence->has_live_members && evidence->longest_alive < answer_time && !watch->was_alone) {
        schedule(watch, answer_time - evidence->longest_alive);
        return false;
    }
    struct seed_addresses seeds = {};
    seed_addresses_collect(&seeds, config->settings, node_serf(config->node));
    for (size_t i = 0; i < seeds.count; i++)
        if (route_leaves_from(&seeds.items[i], alternative))
            return true;
    return route_leaves_from(&evidence->member, alternative);
}

/* --- moving --- */

static bool has_waited_for_fallback(struct address_watch *watch)
{
    uint64_t now = loop_now();
    if (watch->lost_at == 0)
        watch->lost_at = now;
    if (now - watch->lost_at >= FALLBACK_DELAY_NS)
        return true;
    schedule(watch, DEBOUNCE_NS);
    return false;
}

static bool move_to(struct address_watch *watch, const struct endpoint *next)
{
    const struct address_watch_config *config = &watch->config;
    struct endpoint previous = current_address(watch);
    BUFFER(error, 512);
    if (config->rebinds && !node_rebind(config->node, next, &error)) {
        agent_log_printf(config->log, LOG_LEVEL_ERR,
                         "agent: The address of this machine is %s now, but this member still uses "
                         "%s, where others may be unable to reach it:  %s; restart the agent",
                         ADDRESS_TEXT(next), ADDRESS_TEXT(&previous), buffer_text(&error));
        return false;
    }
    agent_log_printf(config->log, LOG_LEVEL_INFO,
                     "agent: The address of this machine is %s now: %s it in place of %s",
                     ADDRESS_TEXT(next), config->advertises ? "advertising" : "listening on",
                     ADDRESS_TEXT(&previous));
    if (config->advertises)
        node_advertise(config->node, next);
    watch->has_moved = true;
    return true;
}

static void follow_table(struct address_watch *watch, const struct interface_table *table)
{
    struct endpoint current = current_address(watch), next;
    enum address_move move =
        address_choose_next(table, &watch->config.scope, &watch->primary, &current, &next);
    if (move != ADDRESS_TO_FALLBACK)
        watch->lost_at = 0;
    struct evidence evidence = collect_evidence(watch);
    watch->is_reached = evidence.is_answered;
    if (move == ADDRESS_STAYS ||
        (move == ADDRESS_IF_UNREACHABLE && !should_move_to(watch, &evidence, &next)) ||
        (move == ADDRESS_TO_FALLBACK && !has_waited_for_fallback(watch)) || !move_to(watch, &next))
        return;
    watch->lost_at = 0;
    if (move == ADDRESS_OFF_BRIDGE || move == ADDRESS_IF_UNREACHABLE)
        watch->primary = *interface_table_find(table, &next);
}

static void on_update(void *context)
{
    struct address_watch *watch = context;
    struct interface_table table;
    watch->is_pending = false;
    if (interface_table_read(&table, IGNORED_ERROR))
        follow_table(watch, &table);
    watch->was_alone = false;
    interface_table_fini(&table);
}

static void on_notification(void *context)
{
    struct address_watch *watch = context;
    char discarded[4096];
    while (recv(watch->netlink.descriptor, discarded, sizeof discarded, 0) > 0)
        continue;
    watch->was_alone |= !node_has_others(watch->config.node);
    schedule(watch, DEBOUNCE_NS);
}

void address_watch_on_members_changed(struct address_watch *watch)
{
    if (watch->netlink.loop && (!watch->is_reached || watch->has_moved))
        schedule(watch, DEBOUNCE_NS);
}

/* --- lifetime --- */

static struct interface_address describe(const struct endpoint *address)
{
    struct interface_address description = {.address = *address};
    struct interface_table table;
    if (interface_table_read(&table, IGNORED_ERROR) && interface_table_find(&table, address))
        description = *interface_table_find(&table, address);
    interface_table_fini(&table);
    return description;
}

void address_watch_start(struct address_watch *watch, const struct address_watch_config *config)
{
    *watch = (struct address_watch){.config = *config};
    struct endpoint address = current_address(watch);
    watch->primary = describe(&address);
    int descriptor = interface_changes_open();
    if (descriptor < 0)
        return;
    if (!loop_timer_init(&watch->update, config->loop, on_update, watch) ||
        !loop_watch_init(&watch->netlink, config->loop, descriptor, on_notification, watch)) {
        close(descriptor);
        return;
    }
    loop_watch_set(&watch->netlink, LOOP_READ);
    schedule(watch, DEBOUNCE_NS); /* for a change since the address was chosen */
}

void address_watch_stop(struct address_watch *watch)
{
    loop_timer_fini(&watch->update);
    if (!watch->netlink.loop)
        return;
    loop_watch_fini(&watch->netlink);
    close(watch->netlink.descriptor);
}
