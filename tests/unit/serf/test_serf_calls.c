/* Tests that every entry point in serf.h advances the core's clock, so that no input is processed
 * with a stale time. */
#include "unit_test.h"

#include "serf_node.h"

#define assert_updates_time(call)                                                                  \
    do {                                                                                           \
        now++;                                                                                     \
        call;                                                                                      \
        assert_int_equal(serf->core.now, now);                                                     \
    } while (0)

TEST(every_network_input_updates_the_clock)
{
    struct serf_node *node = serf_node_new(NULL);
    struct serf *serf = node->serf;
    struct endpoint peer;
    uint64_t now = node->network->now;
    endpoint_from_text(&peer, "10.0.0.2", 7946);
    assert_updates_time(serf_packet(serf, now, &peer, SPAN_EMPTY));
    assert_updates_time(serf_packet_failed(serf, now, &peer));
    assert_updates_time(serf_stream_accepted(serf, now, &peer));
    assert_updates_time(serf_stream_opened(serf, now, 99));
    assert_updates_time(serf_stream_failed(serf, now, 99, ERROR_UNSPECIFIED, "EOF"));
    assert_updates_time(serf_stream_data(serf, now, 99, SPAN_EMPTY));
    assert_updates_time(serf_stream_ended(serf, now, 99));
    assert_updates_time(serf_resolved(serf, now, 99, &peer, 1, NULL));
    assert_updates_time(serf_resolved_in_part(serf, now, 99, &peer, 1, NULL));
    assert_updates_time(serf_advance(serf, now));
    serf_node_free(node);
}

TEST(every_command_updates_the_clock)
{
    struct serf_node *node = serf_node_new(NULL);
    struct serf *serf = node->serf;
    struct span address = span_text("10.0.0.2"), name = span_text("x");
    struct retry_join retry = {.interval = SECONDS(30)};
    struct serf_query_parameters query = {.name = name};
    struct buffer error;
    uint64_t now = node->network->now;
    buffer_init(&error, 1024);
    assert_updates_time(serf_join(serf, now, &address, 1, false));
    assert_updates_time(serf_retry_join(serf, now, &address, 1, &retry));
    assert_updates_time(serf_force_leave(serf, now, name, false));
    assert_updates_time(serf_set_tags(serf, now, NULL, 0));
    assert_updates_time(serf_user_event(serf, now, name, SPAN_EMPTY, false, &error));
    assert_updates_time(serf_user_event_awaited(serf, now, name, SPAN_EMPTY, false, SECONDS(1)));
    assert_updates_time(serf_query(serf, now, &query, &error));
    assert_updates_time(serf_respond(serf, now, 99, SPAN_EMPTY, &error));
    assert_updates_time(serf_keys(serf, now, KEY_LIST, SPAN_EMPTY, 0));
    assert_updates_time(serf_keyring_saved(serf, now, 99, NULL));
    assert_updates_time(serf_flush_events(serf, now));
    assert_updates_time(serf_record_clock(serf, now));
    assert_updates_time(serf_leave(serf, now));
    buffer_fini(&error);
    serf_node_free(node);
}

TEST(clock_never_goes_backward)
{
    struct serf_node *node = serf_node_new(NULL);
    uint64_t now = node->network->now;
    serf_advance(node->serf, now - SECONDS(1));
    assert_int_equal(node->serf->core.now, now);
    serf_node_free(node);
}
