/* Compares a peer's state with the member table (see death_notice.h). */
#include "death_notice.h"

#include "datagram.h"
#include "swim_internal.h"

#include <stdlib.h>

/* Sets deaths[member] to the incarnation at which the state lacks each of our live members, and to
 * 0 for all others. An entry's own incarnation lets the member recognize a death that it has already
 * heard of. */
static struct swim_absence compare_state(const struct swim *swim, struct span message,
                                         uint32_t *deaths, bool *lists_local)
{
    const struct member_table *table = &swim->core->table;
    struct swim_absence absence = {0};
    struct push_pull_reader nodes;
    for (uint32_t member = 0; member < table->slot_count; member++)
        if (member_is_live(member_at(table, member)))
            deaths[member] = member_at(table, member)->incarnation;
    push_pull_open(&nodes, message);
    for (struct push_node_state node; push_pull_next(&nodes, &node);) {
        uint32_t member = swim_find_member(swim, node.name);
        absence.remote_live += node.state == NODE_ALIVE || node.state == NODE_SUSPECT;
        *lists_local |= member == swim->core->self;
        if (member != MEMBER_NONE)
            deaths[member] = node.state == NODE_DEAD && node.incarnation <= deaths[member]
                                 ? node.incarnation
                                 : 0;
    }
    for (uint32_t member = 0; member < table->slot_count; member++)
        absence.missing += deaths[member] > 0;
    absence.remote_state = push_pull_user_state(&nodes);
    return absence;
}

static void send_notices(struct swim *swim, const uint32_t *deaths)
{
    const struct member_table *table = &swim->core->table;
    for (uint32_t member = 0; member < table->slot_count; member++) {
        if (deaths[member] == 0 || member == swim->core->self)
            continue;
        struct suspect_message dead = {.incarnation = deaths[member],
                                       .node = member_name(table, member),
                                       .from = local_name(swim)};
        if (datagram_begin(swim, MESSAGE_DEAD, &suspect_structure, &dead))
            datagram_send_to_member(swim, member);
    }
}

void death_notice_on_state(struct swim *swim, struct span message)
{
    /* Contact is lost in both directions, so without a suspicion there has been no outage. */
    if (!swim->hooks.was_dropped || swim->metrics.suspect + swim->metrics.dead == 0)
        return;
    uint32_t *deaths = calloc(swim->core->table.slot_count, sizeof *deaths);
    if (!deaths)
        return;
    bool lists_local = false;
    struct swim_absence absence = compare_state(swim, message, deaths, &lists_local);
    if (swim->hooks.was_dropped(swim->hooks.context, &absence)) {
        swim->metrics.own_deaths += !lists_local; /* the merge has counted a listed death */
        send_notices(swim, deaths);
    }
    free(deaths);
}
