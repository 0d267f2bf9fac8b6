/* Tests rate limiting and eviction. Every resource that peers can consume has a limit, and a source
 * that exhausts it is evicted in favor of other sources. */
#include "unit_test.h"

#include "packet.h"
#include "serf_message.h"
#include "virtual_network.h"

#include <stdio.h>

#define HOG      "10.9.9.9"
#define NEIGHBOR "10.8.8.8"

static struct network *cluster(uint32_t members, const struct serf_config *config)
{
    struct network *network = network_new(71);
    for (uint32_t i = 0; i < members; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        network_start(network, i, name, config);
        if (i > 0)
            host_join(network, &network->hosts[i], "10.0.0.1");
    }
    assert_true(network_run_until(network, SECONDS(60), network_agrees));
    return network;
}

static uint32_t connect_from(struct network *network, const char *address)
{
    struct endpoint from;
    assert_true(endpoint_from_text(&from, address, 40000));
    uint32_t stream = serf_stream_accepted(network->hosts[0].serf, network->now, &from);
    host_drain(network, &network->hosts[0]);
    return stream;
}

static void feed(struct network *network, uint32_t stream, struct span bytes)
{
    serf_stream_data(network->hosts[0].serf, network->now, stream, bytes);
    host_drain(network, &network->hosts[0]);
}

/* Opens streams until the limit is reached, and sends an incomplete message on each. */
static void hog_streams(struct network *network, const char *address)
{
    static const uint8_t beginning[] = {MESSAGE_PUSH_PULL, 0x83};
    uint32_t stream;
    for (int i = 0; i < 1000 && (stream = connect_from(network, address)) != 0; i++)
        feed(network, stream, span_make(beginning, sizeof beginning));
    assert_int_equal(connect_from(network, address), 0);
}

static void expect_join(struct network *network)
{
    struct host *other = &network->hosts[1];
    host_join(network, other, "10.0.0.1");
    network_run(network, SECONDS(1) / 2);
    assert_true(other->done_ok);
}

TEST(stalled_streams_are_evicted_for_other_sources)
{
    struct network *network = cluster(2, NULL);
    hog_streams(network, HOG);
    for (int i = 0; i < 80; i++) /* almost an equal share */
        assert_int_not_equal(connect_from(network, NEIGHBOR), 0);
    expect_join(network);
    assert_true(host_logged(&network->hosts[0], "its place is needed for another stream"));
    network_free(network);
}

/* When a whole cluster starts at once, an evicted stream would only be retried. */
TEST(streams_from_many_sources_do_not_evict_each_other)
{
    struct network *network = cluster(2, NULL);
    static const uint8_t beginning[] = {MESSAGE_PUSH_PULL, 0x83};
    for (uint32_t i = 0; i < 600; i++) {
        char address[16];
        snprintf(address, sizeof address, "10.1.%u.%u", i / 200, i % 200 + 1);
        uint32_t stream = connect_from(network, address);
        assert_true((stream != 0) == (i < 192));
        if (stream)
            feed(network, stream, span_make(beginning, sizeof beginning));
    }
    network_free(network);
}

/* Behind NAT, a healthy member may share its address with a broken peer. */
TEST(old_streams_are_evicted_for_new_ones_from_the_same_source)
{
    struct network *network = cluster(2, NULL);
    hog_streams(network, "10.0.0.2");
    network_run(network, SECONDS(2));
    expect_join(network);
    network_free(network);
}

TEST(ipv6_subnet_counts_as_one_source)
{
    struct network *network = cluster(2, NULL);
    static const uint8_t beginning[] = {MESSAGE_PUSH_PULL, 0x83};
    uint32_t stream, number = 0;
    char address[32];
    do {
        snprintf(address, sizeof address, "fd00::%x", ++number);
        stream = connect_from(network, address);
        if (stream)
            feed(network, stream, span_make(beginning, sizeof beginning));
    } while (stream && number < 1000);
    assert_int_equal(stream, 0);
    expect_join(network);
    network_free(network);
}

TEST(incomplete_messages_are_evicted_at_the_byte_limit)
{
    struct serf_config config = network_config();
    config.swim.stream_bytes_max = 20000;
    struct network *network = cluster(2, &config);
    static uint8_t half[4500];
    struct buffer bytes;
    buffer_init(&bytes, 65536);
    struct push_pull_header header = {.nodes = 1000, .join = true};
    message_write(&bytes, MESSAGE_PUSH_PULL, &push_pull_header_structure, &header);
    msgpack_write_map(&bytes, 1);
    msgpack_write_raw_text(&bytes, "Name");
    buffer_append_u8(&bytes, 0xdb); /* header of a 16,000-byte string */
    buffer_append_span(&bytes, span_make((const uint8_t[]){0, 0, 0x3e, 0x80}, 4));
    buffer_append_span(&bytes, span_make(half, sizeof half));
    for (int i = 0; i < 4; i++)
        feed(network, connect_from(network, HOG), buffer_span(&bytes));
    assert_false(host_logged(&network->hosts[0], "more bytes than the limit"));
    size_t left = config.swim.stream_bytes_max - 4 * bytes.size;
    feed(network, connect_from(network, HOG), span_make(bytes.data, left - 100));
    expect_join(network);
    assert_true(host_logged(&network->hosts[0], "more bytes than the limit from=" HOG));
    assert_false(host_logged(&network->hosts[0], "more bytes than the limit from=10.0.0.2"));
    buffer_fini(&bytes);
    network_free(network);
}

static void send_from(struct network *network, const char *address, enum message_type type,
                      const struct msgpack_structure *structure, const void *message)
{
    struct buffer bytes;
    buffer_init(&bytes, 4096);
    message_write(&bytes, type, structure, message);
    host_deliver_from(network, &network->hosts[0], address, buffer_span(&bytes));
    buffer_fini(&bytes);
}

static uint32_t traced(struct network *network, const char *text)
{
    uint32_t times = 0;
    for (const char *p = buffer_text(&network->trace); (p = strstr(p, text)); p++)
        times++;
    return times;
}

TEST(indirect_pings_of_one_source_do_not_starve_other_sources)
{
    struct network *network = cluster(2, NULL);
    struct indirect_ping_message request = {.sequence = 1,
                                            .node = span_text("silent"),
                                            .target = span_make((const uint8_t[4]){10, 7, 7, 7}, 4),
                                            .port = 7946};
    for (int i = 0; i < 3000; i++)
        send_from(network, HOG, MESSAGE_INDIRECT_PING, &indirect_ping_structure, &request);
    assert_true(host_logged(&network->hosts[0], "Refusing an indirect ping"));
    network->tracing = true;
    for (int i = 0; i < 100; i++)
        send_from(network, NEIGHBOR, MESSAGE_INDIRECT_PING, &indirect_ping_structure, &request);
    assert_int_equal(traced(network, "n1 10.7.7.7:7946 "), 100);
    network_free(network);
}

/* Members behind NAT request acks at an address other than the source of their pings. */
TEST(redirected_acks_are_rate_limited_per_source)
{
    struct network *network = cluster(2, NULL);
    struct ping_message ping = {.sequence = 1,
                                .node = span_text("n1"),
                                .source_port = 53,
                                .source_address = span_make((const uint8_t[4]){10, 7, 7, 7}, 4)};
    for (int i = 0; i < 1000; i++)
        send_from(network, HOG, MESSAGE_PING, &ping_structure, &ping);
    network->tracing = true;
    send_from(network, HOG, MESSAGE_PING, &ping_structure, &ping);
    assert_int_equal(traced(network, "n1 10.7.7.7:53 "), 0);
    send_from(network, NEIGHBOR, MESSAGE_PING, &ping_structure, &ping);
    assert_int_equal(traced(network, "n1 10.7.7.7:53 "), 1);
    network_free(network);
}

static void ask(struct network *network, uint32_t number, uint64_t timeout)
{
    struct query_message query = {.ltime = 10 + number / 512,
                                  .id = number,
                                  .address = span_make((const uint8_t[4]){10, 0, 0, 2}, 4),
                                  .port = 7946,
                                  .source_node = span_text("n2"),
                                  .timeout_ns = (int64_t)timeout,
                                  .name = span_text("q")};
    struct buffer bytes;
    buffer_init(&bytes, 4096);
    buffer_append_u8(&bytes, MESSAGE_USER);
    serf_message_write(&bytes, SERF_QUERY, &query_structure, &query);
    host_deliver_from(network, &network->hosts[0], HOG, buffer_span(&bytes));
    buffer_fini(&bytes);
}

TEST(query_with_a_long_timeout_is_evicted_for_a_short_one)
{
    struct network *network = cluster(2, NULL);
    for (uint32_t i = 0; i < 1100; i++)
        ask(network, i, SECONDS(3600));
    assert_true(host_logged(&network->hosts[0], "Not answering query 'q'"));
    buffer_reset(&network->hosts[0].events);
    ask(network, 1100, SECONDS(1));
    assert_non_null(strstr(buffer_text(&network->hosts[0].events), "query q"));
    network_free(network);
}
