/* Tests of clients that stop reading. The test controls the clock, so no real minute passes. */
#include "unit_test.h"

#include "server_fixture.h"
#include "later_clock.h"

/* More than the socket buffers hold. */
enum { MEGABYTE = 1024 * 1024, RESPONSE_SIZE = 32 * MEGABYTE };

static void a_minute_passes(struct world *world)
{
    clock_offset_s += 60;
    for (int i = 0; i < 20; i++)
        turn(world);
}

static void asks_for_much(struct peer *peer, struct world *world)
{
    clock_offset_s = 0; /* the loop's timerfd does not see the fake clock */
    world_open(world, "");
    peer_introduce(peer, world);
    fake.stats_size = RESPONSE_SIZE;
    peer_request(peer, RPC_STATS, NULL);
    for (int i = 0; i < 20; i++)
        turn(world);
}

/* Reads until `size` bytes have arrived or the server closes the connection. */
static void reads(struct peer *peer, size_t size)
{
    uint64_t end = loop_now() + PATIENCE_NS;
    while (peer->input.size < size && !peer->closed && loop_now() < end) {
        turn(peer->world);
        peer_receive(peer);
    }
}

TEST(a_client_that_reads_nothing_for_a_minute_is_disconnected)
{
    static const char line[] = "[WARN] agent.ipc: Closing client ";
    struct world world;
    struct peer peer;
    asks_for_much(&peer, &world);
    a_minute_passes(&world); /* the socket buffers still accept some data */
    assert_int_equal(count_logged(&world, line), 0);
    a_minute_passes(&world);
    assert_int_equal(count_logged(&world, line), 1);
    a_minute_passes(&world);
    reads(&peer, RESPONSE_SIZE);
    assert_true(peer.closed);
    assert_true(peer.input.size < RESPONSE_SIZE);
    peer_close(&peer);
    world_close(&world);
}

TEST(a_client_that_reads_slowly_is_served)
{
    struct world world;
    struct peer peer;
    asks_for_much(&peer, &world);
    for (size_t size = 4 * MEGABYTE; size < RESPONSE_SIZE; size += 4 * MEGABYTE) {
        reads(&peer, size);
        a_minute_passes(&world);
    }
    reads(&peer, RESPONSE_SIZE);
    assert_false(peer.closed);
    assert_true(peer.input.size >= RESPONSE_SIZE);
    peer_close(&peer);
    world_close(&world);
}
