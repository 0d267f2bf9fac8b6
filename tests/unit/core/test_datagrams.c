/* What a member puts into a datagram (src/swim/gossip.c). */
#include "unit_test.h"

#include "lone_member.h"
#include "swim_internal.h"

#include <string.h>

#define S(n) ((uint64_t)(n)*NANOSECONDS_PER_S)

/* Says nothing but news, in datagrams of at most so many bytes. */
static struct lone *with_datagrams_of(uint32_t bytes)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    config.udp_buffer_size = bytes;
    return lone_new(1, &config);
}

static uint32_t largest(const struct lone *lone)
{
    uint32_t size = 0;
    for (uint32_t i = 0; i < lone->said_count; i++)
        if (lone->said[i].datagram_size > size)
            size = lone->said[i].datagram_size;
    return size;
}

TEST(news_fills_a_datagram_to_its_limit_and_no_further)
{
    static const char tags[] = "0123456789012345678901234567890123456789";
    uint32_t unused = UINT32_MAX;
    for (uint32_t limit = 600; limit < 640; limit++) {
        struct lone *lone = with_datagrams_of(limit);
        for (uint32_t member = 2; member <= 40; member++) /* of all sizes */
            lone_hears_alive_with(lone, member, 1, 5, tags + member);
        lone_run(lone, S(5));
        assert_true(largest(lone) <= limit);
        if (limit - largest(lone) < unused)
            unused = limit - largest(lone);
        lone_free(lone);
    }
    assert_int_equal(unused, SEAL_OVERHEAD_V1 - CRC_HEADER_SIZE); /* for encryption */
}

TEST(a_datagram_has_at_most_255_messages)
{
    struct lone *lone = with_datagrams_of(60000);
    for (uint32_t member = 2; member <= 600; member++)
        lone_hears_alive(lone, member, 1);
    lone_run(lone, S(1));
    uint32_t count = 0, most = 0;
    for (uint32_t i = 0; i < lone->said_count; i++) {
        count = i > 0 && lone->said[i].datagram == lone->said[i - 1].datagram ? count + 1 : 1;
        most = count > most ? count : most;
    }
    assert_int_equal(most, 255);
    lone_free(lone);
}

TEST(the_same_datagram_goes_to_each_of_some_members)
{
    struct lone *lone = with_datagrams_of(1400);
    struct ping_message ping = {.sequence = 7, .node = span_text("m9")};
    uint32_t members[3];
    lone_meets(lone, 4);
    for (uint32_t i = 0; i < 3; i++)
        members[i] = (uint32_t)(lone_record(lone, 2 + i) - lone->swim.table.records);
    assert_true(swim_begin_datagram(&lone->swim, MESSAGE_PING, &ping_structure, &ping));
    size_t bytes = swim_send_to_each(&lone->swim, members, 3);
    lone_drain(lone);
    assert_int_equal(lone->said_count, 3);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(lone->said[i].to, 2 + i);
        assert_int_equal(lone->said[i].sequence, 7);
        assert_true(lone->said[i].checked);
        assert_int_equal(3 * lone->said[i].datagram_size, bytes);
    }
    lone_free(lone);
}

/* A peer must not be able to fill the log. */
TEST(of_lines_that_peers_provoke_ten_are_logged_in_ten_seconds)
{
    static const uint8_t wrong[] = {99};
    struct lone *lone = with_datagrams_of(1400);
    struct endpoint from;
    endpoint_from_text(&from, "10.0.0.9", 7946);
    for (int i = 0; i < 26; i++) {
        if (i == 25)
            lone_run(lone, S(10));
        swim_packet(&lone->swim, &from, span_make(wrong, 1));
        lone_drain(lone);
    }
    uint32_t lines = 0;
    const char *text = buffer_text(&lone->log);
    for (const char *at = text; (at = strstr(at, "(99) not supported")); at++)
        lines++;
    assert_int_equal(lines, 11);
    assert_non_null(strstr(text, "15 lines like the next were left out"));
    lone_free(lone);
}

/* Twenty acks that nobody waits for, the last of them cut off or not. */
static size_t complaints_about_twenty_messages(bool is_cut)
{
    struct lone *lone = with_datagrams_of(1400);
    struct ack_message ack = {.sequence = 9999};
    struct endpoint from;
    struct buffer message, datagram;
    buffer_init(&message, 64);
    buffer_init(&datagram, 1400);
    message_write(&message, MESSAGE_ACK, &ack_structure, &ack);
    buffer_append_u8(&datagram, MESSAGE_COMPOUND);
    buffer_append_u8(&datagram, 20);
    for (int i = 0; i < 20; i++) {
        buffer_append_u8(&datagram, 0);
        buffer_append_u8(&datagram, (uint8_t)message.size);
    }
    for (int i = 0; i < 20; i++)
        buffer_append_span(&datagram, buffer_span(&message));
    endpoint_from_text(&from, "10.0.0.9", 7946);
    buffer_reset(&lone->log);
    swim_packet(&lone->swim, &from, span_make(datagram.data, datagram.size - is_cut));
    lone_drain(lone);
    size_t size = lone->log.size;
    buffer_fini(&message);
    buffer_fini(&datagram);
    lone_free(lone);
    return size;
}

TEST(only_a_message_that_is_cut_off_is_complained_about)
{
    assert_int_equal(complaints_about_twenty_messages(false), 0);
    assert_true(complaints_about_twenty_messages(true) > 0);
}
