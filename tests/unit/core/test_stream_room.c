/* Which streams end when the unfinished ones hold more bytes than the limit
 * (src/swim/stream_failure.c). */
#include "unit_test.h"

#include "lone_member.h"
#include "swim.h"

enum { LIMIT = 10000, HOG = 8, OTHER = 9 };

static struct endpoint at(uint8_t last_byte)
{
    struct endpoint endpoint;
    uint8_t address[4] = {10, 9, 9, last_byte};
    endpoint_from_bytes(&endpoint, span_make(address, 4), 40000);
    return endpoint;
}

static struct lone *with_limit(void)
{
    struct swim_config config;
    struct endpoint hog = at(HOG), other = at(OTHER);
    swim_config_lan(&config);
    config.stream_bytes_max = LIMIT;
    struct lone *lone = lone_new(1, &config);
    assert_int_not_equal(source_of(&lone->pool.key, &hog), source_of(&lone->pool.key, &other));
    return lone;
}

static void feed(struct lone *lone, uint32_t stream, struct span bytes)
{
    swim_stream_data(&lone->swim, stream, bytes);
    lone_drain(lone);
}

/* A stream that has sent so many bytes of a longer message. */
static uint32_t stream_of(struct lone *lone, uint8_t source, size_t size)
{
    static const uint8_t filling[LIMIT];
    struct endpoint from = at(source);
    struct push_pull_header header = {.nodes = 1};
    struct buffer bytes;
    buffer_init(&bytes, 2 * LIMIT);
    message_write(&bytes, MESSAGE_PUSH_PULL, &push_pull_header_structure, &header);
    msgpack_write_map(&bytes, 1);
    msgpack_write_raw_text(&bytes, "Name");
    buffer_append_span(&bytes, span_make((const uint8_t[]){0xdb, 0, 0, 0x7f, 0xff}, 5));
    buffer_append_span(&bytes, span_make(filling, size - bytes.size));
    uint32_t stream = swim_stream_accepted(&lone->swim, &from);
    assert_int_not_equal(stream, 0);
    feed(lone, stream, buffer_span(&bytes));
    buffer_fini(&bytes);
    return stream;
}

static bool is_open(const struct lone *lone, uint32_t stream)
{
    return number_map_find(&lone->swim.streams, stream) != NULL;
}

TEST(streams_may_hold_as_much_as_the_limit)
{
    struct lone *lone = with_limit();
    uint32_t large = stream_of(lone, HOG, 6000), small = stream_of(lone, OTHER, 4000);
    assert_true(is_open(lone, large) && is_open(lone, small));
    feed(lone, small, span_text("x"));
    assert_false(is_open(lone, large));
    assert_true(is_open(lone, small));
    lone_free(lone);
}

TEST(what_streams_held_that_are_over_counts_no_more)
{
    struct lone *lone = with_limit();
    for (int i = 0; i < 5; i++) {
        uint32_t stream = stream_of(lone, HOG, 6000);
        assert_true(is_open(lone, stream));
        swim_stream_failed(&lone->swim, stream, "connection reset by peer");
        lone_drain(lone);
    }
    assert_int_equal(lone->swim.stream_bytes, 0);
    lone_free(lone);
}

TEST(of_the_source_that_holds_most_the_largest_stream_ends)
{
    struct lone *lone = with_limit();
    uint32_t first = stream_of(lone, HOG, 1500), largest = stream_of(lone, HOG, 2500),
             last = stream_of(lone, HOG, 2000), other = stream_of(lone, OTHER, 4000);
    feed(lone, other, span_text("x"));
    assert_false(is_open(lone, largest));
    assert_true(is_open(lone, first) && is_open(lone, last) && is_open(lone, other));
    lone_free(lone);
}

TEST(as_many_streams_end_as_are_needed)
{
    struct lone *lone = with_limit();
    uint32_t streams[3];
    for (int i = 0; i < 3; i++)
        streams[i] = stream_of(lone, HOG, 3000);
    uint32_t other = stream_of(lone, OTHER, 5000);
    assert_true(is_open(lone, other));
    assert_int_equal(
        is_open(lone, streams[0]) + is_open(lone, streams[1]) + is_open(lone, streams[2]), 1);
    assert_int_equal(lone->swim.stream_bytes, 8000);
    lone_free(lone);
}

TEST(a_stream_that_holds_most_itself_ends)
{
    struct lone *lone = with_limit();
    uint32_t small = stream_of(lone, OTHER, 4000), large = stream_of(lone, HOG, 6001);
    assert_true(is_open(lone, small));
    assert_false(is_open(lone, large));
    assert_int_equal(lone->swim.stream_bytes, 4000);
    lone_free(lone);
}
