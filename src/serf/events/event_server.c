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

/* Returns the peer's entry, or else the one that expires first. */
static struct fetching_peer *find_peer(struct event_server *server, uint32_t name_checksum)
{
    struct fetching_peer *oldest = server->peers;
    for (int i = 0; i < FETCHING_PEERS_MAX; i++) {
        if (server->peers[i].name_checksum == name_checksum)
            return &server->peers[i];
        if (server->peers[i].expected_until < oldest->expected_until)
            oldest = &server->peers[i];
    }
    return oldest;
}

void event_server_expect(struct serf *serf, struct span name)
{
    uint32_t checksum = crc32_ieee(name);
    *find_peer(&serf->server, checksum) =
        (struct fetching_peer){checksum, serf->core.now + serf->config.swim.tcp_timeout / 2};
}

void event_server_release(struct serf *serf, struct span name)
{
    uint32_t checksum = crc32_ieee(name);
    struct fetching_peer *peer = find_peer(&serf->server, checksum);
    if (peer->name_checksum == checksum)
        peer->expected_until = 0;
}

bool event_server_is_needed(const struct serf *serf)
{
    for (int i = 0; i < FETCHING_PEERS_MAX; i++)
        if (serf->core.now < serf->server.peers[i].expected_until)
            return true;
    return false;
}

/* "More" is set until a slice is empty, so the last request confirms that everything has arrived. */
void event_server_write_reply(struct serf *serf, struct span request, struct buffer *out)
{
    struct serf_push_pull state;
    struct event_summary theirs, ours = {};
    struct event_slice slice = {};
    if (event_summary_read_state(request, &state, &theirs) && theirs.limit > 0) {
        size_t limit = theirs.limit < EVENT_SLICE_BYTES_MAX ? theirs.limit : EVENT_SLICE_BYTES_MAX;
        slice = event_slice_select(serf, &theirs, theirs.next, limit);
        ours = (struct event_summary){
            .more = slice.bytes > 0, .next = slice.to, .stopping = serf->server.stopping};
        if (ours.more)
            event_server_expect(serf, theirs.name);
        else if (theirs.next.id_ltime != SLICE_CURSOR_END) /* or the sweep is still to come */
            event_server_release(serf, theirs.name);
        if (!event_server_admit(serf, &slice)) {
            slice = (struct event_slice){};
            ours.next = theirs.next;
        }
    }
    event_slice_write(serf, &slice, unsent_events_shown_clock(serf), &ours, out);
}
