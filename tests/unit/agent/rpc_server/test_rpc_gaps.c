/* Tests the gap records that tell an RPC client where its streams are incomplete. */
#include "unit_test.h"

#include "server_fixture.h"

enum { FLOOD = 4000 }; /* records of 500 bytes: about twice RPC_UNREAD_SIZE_MAX */

static uint64_t open_stream(struct peer *peer, const char *type, bool gaps)
{
    peer_request(peer, RPC_STREAM, &(struct rpc_stream){.type = span_text(type), .gaps = gaps});
    expect_header(peer, peer->seq, "");
    return peer->seq;
}

static void flood(struct world *world)
{
    static const uint8_t payload[500];
    for (int i = 0; i < FLOOD; i++)
        rpc_server_send(world->server,
                        &(struct effect){.kind = EFFECT_USER_EVENT,
                                         .user = {.name = span_text("deploy"),
                                                  .payload = span_make(payload, sizeof payload)}});
}

/* Reads records up to the first gap record, which must have this reason. Returns their number plus
 * the gap's count. */
static uint64_t count_through_gap(struct peer *peer, uint64_t seq, const char *reason)
{
    struct rpc_gap_record gap;
    struct span body;
    for (uint64_t records = 0;; records++) {
        expect_header(peer, seq, "");
        assert_true(peer_next(peer, &body));
        if (!rpc_gap_read(body, &gap))
            continue;
        assert_true(span_equal_text(gap.reason, reason));
        return records + gap.count;
    }
}

static void report_missed(struct world *world, uint64_t count)
{
    rpc_server_send(world->server,
                    &(struct effect){.kind = EFFECT_EVENTS_MISSED, .missed.count = count});
}

TEST(slow_client_is_told_how_many_events_were_dropped_once_it_catches_up)
{
    struct world world;
    struct peer peer;
    world_open(&world, "");
    peer_introduce(&peer, &world);
    uint64_t seq = open_stream(&peer, "user", true);
    flood(&world);
    assert_int_equal(count_through_gap(&peer, seq, RPC_GAP_SLOW_CLIENT), FLOOD);
    expect_silence(&peer);
    peer_close(&peer);
    world_close(&world);
}

TEST(slow_monitor_is_told_how_many_lines_were_dropped)
{
    struct world world;
    struct peer peer;
    world_open(&world, "");
    peer_introduce(&peer, &world);
    peer_request(&peer, RPC_MONITOR,
                 &(struct rpc_monitor){.log_level = span_text("err"), .gaps = true});
    expect_header(&peer, peer.seq, "");
    agent_log_unsubscribe(world.log, &world.listener);
    for (int i = 0; i < FLOOD; i++)
        agent_log_printf(world.log, LOG_LEVEL_ERR, "agent: %0500d", i);
    agent_log_subscribe(world.log, &world.listener);
    assert_int_equal(count_through_gap(&peer, peer.seq, RPC_GAP_SLOW_CLIENT), FLOOD);
    peer_close(&peer);
    world_close(&world);
}

TEST(missed_events_are_reported_only_to_streams_that_want_gaps_and_user_events)
{
    struct world world;
    struct peer peer;
    world_open(&world, "");
    peer_introduce(&peer, &world);
    open_stream(&peer, "*", false);
    open_stream(&peer, "member-join,query", true);
    uint64_t seq = open_stream(&peer, "user:deploy", true);
    report_missed(&world, 7);
    assert_int_equal(count_through_gap(&peer, seq, RPC_GAP_MISSED), 7);
    expect_silence(&peer);
    peer_close(&peer);
    world_close(&world);
}
