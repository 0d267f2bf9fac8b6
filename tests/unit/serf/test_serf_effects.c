/* Tests the contract between the core and its driver: the lifetime of the data in effects, and the
 * time passed to each call. */
#include "unit_test.h"

#include "serf_internal.h"
#include "virtual_network.h"

#include <stdio.h>

enum { ROUNDS = 200 };

static struct host *start(struct network *network, uint8_t protocol_version)
{
    struct serf_config config = network_config();
    config.user_coalesce_period = config.user_quiescent_period = 0;
    config.protocol_version = protocol_version;
    struct host *host = network_start(network, 0, "n1", &config);
    network_run(network, SECONDS(1));
    return host;
}

static void number_text(char text[16], int number)
{
    snprintf(text, 16, "%d", number);
}

/* Makes one call of each kind whose effects reference memory, with the round number as its data. */
static void call_all(struct host *host, uint64_t now, int round)
{
    char number[16];
    struct buffer error;
    number_text(number, round);
    buffer_init(&error, 256);
    struct tag tag = {span_text("round"), span_text(number)};
    serf_set_tags(host->serf, now, &tag, 1);
    serf_user_event(host->serf, now, span_text("deploy"), span_text(number), false, &error);
    serf_keys(host->serf, now, KEY_LIST, SPAN_EMPTY, 0);
    serf_force_leave(host->serf, now, SPAN_EMPTY, false);
    buffer_fini(&error);
}

TEST(effects_own_their_data_until_the_driver_takes_them)
{
    struct network *network = network_new(1);
    /* Protocol 3 has no queries, so key commands fail at once. */
    struct host *host = start(network, 3);
    for (int round = 0; round < ROUNDS; round++)
        call_all(host, network->now, round);
    const struct key_report *reports[ROUNDS];
    int events = 0, updates = 0, keys = 0, refusals = 0;
    struct effect effect;
    while (serf_next_effect(host->serf, &effect)) {
        char number[16];
        if (effect.kind == EFFECT_USER_EVENT) {
            number_text(number, events++);
            assert_true(span_equal_text(effect.user.name, "deploy"));
            assert_true(span_equal_text(effect.user.payload, number));
        } else if (effect.kind == EFFECT_MEMBER_EVENT) {
            number_text(number, updates++);
            struct span meta = effect.members.members[0].meta;
            assert_memory_equal(meta.data + meta.size - strlen(number), number, strlen(number));
        } else if (effect.kind == EFFECT_KEYS_DONE) {
            assert_true(span_equal_text(effect.keys.error, "Feature not supported"));
            assert_int_equal(effect.keys.report->responses, 0);
            /* A shared pointer would mean that a report was freed too early. */
            for (int i = 0; i < keys; i++)
                assert_ptr_not_equal(effect.keys.report, reports[i]);
            reports[keys++] = effect.keys.report;
        } else if (effect.kind == EFFECT_COMMAND_DONE && !effect.done.ok) {
            refusals += span_equal_text(effect.done.error, "a node name must have 1 to 255 bytes");
        }
    }
    assert_int_equal(events, ROUNDS);
    assert_int_equal(updates, ROUNDS);
    assert_int_equal(keys, ROUNDS);
    assert_int_equal(refusals, ROUNDS);
    network_free(network);
}

/* --- time --- */

static struct buffer ignored;

static void packet(struct serf *serf, uint64_t now)
{
    struct endpoint from;
    endpoint_from_text(&from, "10.0.0.9", 7946);
    serf_packet(serf, now, &from, span_text("x"));
}

static void packet_failed(struct serf *serf, uint64_t now)
{
    struct endpoint to;
    endpoint_from_text(&to, "10.0.0.9", 7946);
    serf_packet_failed(serf, now, &to);
}

static void stream(struct serf *serf, uint64_t now)
{
    struct endpoint from;
    endpoint_from_text(&from, "10.0.0.9", 7946);
    uint32_t id = serf_stream_accepted(serf, now, &from);
    serf_stream_data(serf, now, id, span_text("x"));
    serf_stream_ended(serf, now, id);
}

static void outgoing_stream(struct serf *serf, uint64_t now)
{
    serf_stream_opened(serf, now, 1);
    serf_stream_failed(serf, now, 1, ERROR_UNSPECIFIED, "broken");
}

static void resolved(struct serf *serf, uint64_t now)
{
    serf_resolved(serf, now, 1, NULL, 0, "no such host");
    serf_resolved_in_part(serf, now, 1, NULL, 0, "no such host");
}

static void join(struct serf *serf, uint64_t now)
{
    struct span address = span_text("10.0.0.9");
    serf_join(serf, now, &address, 1, false);
}

static void retry_join(struct serf *serf, uint64_t now)
{
    struct span address = span_text("10.0.0.9");
    serf_retry_join(serf, now, &address, 1, &(struct retry_join){.interval = SECONDS(30)});
}

static void force_leave(struct serf *serf, uint64_t now)
{
    serf_force_leave(serf, now, span_text("x"), false);
}

static void set_tags(struct serf *serf, uint64_t now)
{
    serf_set_tags(serf, now, NULL, 0);
}

static void user_event(struct serf *serf, uint64_t now)
{
    serf_user_event(serf, now, span_text("x"), SPAN_EMPTY, false, &ignored);
}

static void query(struct serf *serf, uint64_t now)
{
    struct serf_query_parameters parameters = {.name = span_text("x")};
    serf_query(serf, now, &parameters, &ignored);
}

static void respond(struct serf *serf, uint64_t now)
{
    serf_respond(serf, now, 1, SPAN_EMPTY, &ignored);
}

static void keys(struct serf *serf, uint64_t now)
{
    serf_keys(serf, now, KEY_LIST, SPAN_EMPTY, 0);
    serf_keyring_saved(serf, now, 1, NULL);
}

static void release(struct serf *serf, uint64_t now)
{
    serf_flush_events(serf, now);
}

static void leave(struct serf *serf, uint64_t now)
{
    serf_leave(serf, now);
}

TEST(no_call_moves_the_clock_backward)
{
    void (*const calls[])(struct serf *serf, uint64_t now) = {
        packet,  packet_failed, stream,      outgoing_stream, resolved,
        join,    retry_join,    force_leave, set_tags,        user_event,
        query,   respond,       keys,        serf_advance,    serf_record_clock,
        release, leave};
    struct network *network = network_new(1);
    buffer_init(&ignored, 4096);
    struct host *host = start(network, 5);
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        uint64_t before = host->serf->core.now;
        calls[i](host->serf, before - SECONDS(900));
        assert_true(host->serf->core.now == before);
        host_drain(network, host);
        network_run(network, SECONDS(1));
        assert_true(host->serf->core.now > before);
    }
    network_run(network, SECONDS(60));
    assert_int_equal(serf_state(host->serf), SERF_LEFT);
    buffer_fini(&ignored);
    network_free(network);
}
