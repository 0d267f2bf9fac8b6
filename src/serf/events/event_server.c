/* Serves slices within a rate limit (see event_server.h). */
#include "event_server.h"

#include "serf_internal.h"

#include <assert.h>

/* Returns how far a slice may run ahead of the rate: from half a second to a whole one. */
static uint64_t burst_for(const struct serf *serf, const struct event_slice *slice)
{
    assert(slice->from.ltime <= serf->clocks.event);
    uint64_t size = serf->window.size, remaining = serf->clocks.event - slice->from.ltime;
    return NANOSECONDS_PER_S - NANOSECONDS_PER_S / 2 * (remaining < size ? remaining : size) / size;
}

bool event_server_admit(struct serf *serf, const struct event_slice *slice)
{
    struct event_server *server = &serf->server;
    if (slice->bytes <= EVENT_SLICE_BYTES_INLINE && !slice->more)
        return true;
    if (server->paid_until < serf->core.now)
        server->paid_until = serf->core.now;
    if (server->paid_until - serf->core.now > burst_for(serf, slice)) {
        if (serf->core.now >= server->quiet_until)
            serf_log(serf, LOG_LEVEL_INFO,
                     "serf: Some members have to wait for past user events: the limit is %u bytes "
                     "per second",
                     (unsigned)EVENT_TRANSFER_BYTES_PER_S);
        server->quiet_until = serf->core.now + serf->config.swim.tcp_timeout;
        return false;
    }
    server->paid_until += slice->bytes * NANOSECONDS_PER_S / EVENT_TRANSFER_BYTES_PER_S;
    return true;
}

void event_server_expect(struct serf *serf, struct span name)
{
    serf->server.peer = crc32_ieee(name);
    serf->server.needed_until = serf->core.now + serf->config.swim.tcp_timeout / 2;
}

bool event_server_is_needed(const struct serf *serf)
{
    return serf->core.now < serf->server.needed_until;
}

/* "More" is set until a slice is empty, so the last request confirms that everything has arrived. */
void event_server_write_reply(struct serf *serf, struct span request, struct buffer *out)
{
    struct serf_push_pull state;
    struct event_summary theirs, ours = {0};
    struct event_slice slice = {0};
    if (event_summary_read_state(request, &state, &theirs) && theirs.limit > 0) {
        size_t limit = theirs.limit < EVENT_SLICE_BYTES_MAX ? theirs.limit : EVENT_SLICE_BYTES_MAX;
        slice = event_slice_select(serf, &theirs, theirs.next, limit);
        ours = (struct event_summary){.more = slice.bytes > 0, .next = slice.to};
        if (ours.more)
            event_server_expect(serf, theirs.name);
        else if (serf->server.peer == crc32_ieee(theirs.name) &&
                 theirs.next.id_ltime != SLICE_CURSOR_END)
            serf->server.needed_until = 0;
        if (!event_server_admit(serf, &slice)) {
            slice = (struct event_slice){0};
            ours.next = theirs.next;
        }
    }
    event_slice_write(serf, &slice, serf->clocks.event, &ours, out);
}
