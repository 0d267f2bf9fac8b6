/* Announces changes that the local member makes on purpose: new metadata, a new address, and
 * leaving. swim.h declares these functions. */
#include "datagram.h"
#include "state.h"
#include "swim_internal.h"

#include <assert.h>

bool swim_update_meta(struct swim *swim, struct span meta, uint64_t timeout)
{
    assert(meta.size <= LARGE_META_SIZE_MAX);
    struct core *core = swim->core;
    if (!local_meta_set(swim, meta))
        return false;
    /* The new broadcast may replace that of an earlier update. That must not be reported as the end
     * of the wait, which now applies to this update. */
    gossip_wait_cancel(swim, GOSSIP_WAIT_UPDATE);
    if (gossip_queue(swim, core->self, BROADCAST_ALIVE, SPAN_EMPTY, true) &&
        core_other_live_count(core) > 0)
        gossip_wait_begin(swim, GOSSIP_WAIT_UPDATE, timeout);
    else
        gossip_wait_end(swim, GOSSIP_WAIT_UPDATE, false);
    return true;
}

bool swim_set_address(struct swim *swim, const struct endpoint *address)
{
    struct core *core = swim->core;
    struct atom *old_identity = member_at(&core->table, core->self)->identity;
    struct endpoint old_address = swim->config.advertise;
    swim->config.advertise = *address;
    struct atom *identity =
        local_identity_intern(swim, local_name(swim), identity_meta(identity_of(old_identity)));
    if (!identity || !timer_heap_reserve(&core->timers, 1) || !swim_reserve_reports(swim)) {
        intern_release(core->pool, identity);
        swim->config.advertise = old_address;
        return false;
    }
    intern_retain(old_identity);
    member_table_set_identity(&core->table, core->self, identity);
    swim_report_member(swim, EFFECT_SWIM_UPDATE, core->self);
    address_conflict_vacate(swim, old_identity);
    return true;
}

void swim_prepare_leave(struct swim *swim)
{
    direct_update_flush(swim);
    local_advance_leave(swim, LEAVE_PREPARING);
    address_conflict_stop_local(swim);
}

void swim_leave(struct swim *swim, uint64_t timeout)
{
    swim_prepare_leave(swim);
    local_advance_leave(swim, LEAVE_ANNOUNCED);
    gossip_wait_begin(swim, GOSSIP_WAIT_LEAVE, timeout);
    struct suspect_message left = local_suspect_message(swim, swim->core->self);
    state_apply_dead(swim, &left);
    if (swim_rule_enabled(swim, SWIM_RULE_DIRECT_LEAVE))
        datagram_send_to_live(swim, RECIPIENTS_ALL, MESSAGE_DEAD, &suspect_structure, &left);
    if (core_other_live_count(swim->core) == 0 && gossip_wait_is_pending(swim, GOSSIP_WAIT_LEAVE))
        gossip_wait_end(swim, GOSSIP_WAIT_LEAVE, false);
}
