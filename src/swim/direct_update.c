/* Direct delivery of the local member's metadata (see direct_update.h). */
#include "direct_update.h"

#include "datagram.h"
#include "swim_internal.h"

static const uint64_t datagram_cost = NANOSECONDS_PER_S / DIRECT_UPDATE_DATAGRAMS_PER_S;

static uint32_t tokens_for(uint32_t peers)
{
    if (peers > DIRECT_RECIPIENTS_MAX)
        return DIRECT_RECIPIENTS_MAX;
    return peers > 0 && peers < DIRECT_UPDATE_DATAGRAMS_PER_S ? DIRECT_UPDATE_DATAGRAMS_PER_S
                                                              : peers;
}

/* Takes `datagrams` tokens from the bucket. Returns false, and takes none, if it has fewer. */
static bool take_tokens(struct direct_update *update, uint64_t now, uint32_t datagrams)
{
    uint64_t full_at = (update->full_at > now ? update->full_at : now) + datagrams * datagram_cost;
    if (full_at > now + DIRECT_RECIPIENTS_MAX * datagram_cost)
        return false;
    update->full_at = full_at;
    return true;
}

static void send_alive(struct swim *swim)
{
    struct alive_message alive = local_alive_message(swim);
    datagram_send_to_live(swim, RECIPIENTS_ALL, MESSAGE_ALIVE, &alive_structure, &alive);
    swim->direct_update.is_held_back = false;
}

void direct_update_send(struct swim *swim)
{
    if (!swim_rule_enabled(swim, SWIM_RULE_DIRECT_UPDATE))
        return;
    if (take_tokens(&swim->direct_update, swim->core->now,
                    tokens_for(core_other_live_count(swim->core))))
        send_alive(swim);
    else
        swim->direct_update.is_held_back = true;
}

void direct_update_flush(struct swim *swim)
{
    if (swim->direct_update.is_held_back)
        send_alive(swim);
}
