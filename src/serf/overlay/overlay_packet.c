/* Overlay packets and their rate limit (see overlay_packet.h). */
#include "overlay_packet.h"

#include "serf_internal.h"

#include <assert.h>

bool overlay_append(struct serf *serf, struct span message, uint32_t copies)
{
    assert(message.size > 0 && message.size <= OVERLAY_MESSAGE_MAX);
    struct compound *compound = &serf->overlay.packet;
    size_t used = compound->parts.size + compound->count * COMPOUND_PART_OVERHEAD;
    if (compound->count > 0 &&
        (compound->count == COMPOUND_PARTS_MAX ||
         used + message.size + USER_MESSAGE_OVERHEAD > swim_gossip_limit(serf->swim)))
        return false;
    size_t begin = compound_begin(compound);
    buffer_append_u8(&compound->parts, MESSAGE_USER);
    buffer_append_span(&compound->parts, message);
    if (compound_end(compound, begin))
        for (uint32_t i = 0; i < copies; i++)
            measure(&serf->metrics.messages_sent, message.size);
    return true;
}

void overlay_charge(struct serf *serf, uint64_t bytes)
{
    overlay_pacer_charge_bytes(&serf->overlay.pacer, serf->core.now, bytes,
                               serf->config.event_bandwidth);
}
