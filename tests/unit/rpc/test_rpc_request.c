#include "capture.h"
#include "rpc_request.h"

#include "unit_test.h"

static struct buffer scratch;

static const char handshake_hex[] = "82a7436f6d6d616e64a968616e647368616b65a353657101"
                                    "81a756657273696f6e01";
static const char members_hex[] = "82a7436f6d6d616e64a76d656d62657273a353657102";
static const char join_hex[] =
    "82a7436f6d6d616e64a46a6f696ea353657103"
    "82a84578697374696e6792a93132372e302e302e31a93132372e302e302e39a65265706c6179c3";

TEST(requests_are_read_byte_by_byte)
{
    struct buffer bytes;
    buffer_init(&bytes, 4096);
    append_hex(&bytes, handshake_hex);
    append_hex(&bytes, members_hex);
    append_hex(&bytes, join_hex);
    struct rpc_request_parser parser;
    rpc_request_parser_init(&parser, RPC_REQUEST_SIZE_MAX);
    size_t start = 0, found = 0, size;
    static const enum rpc_command wanted[] = {RPC_HANDSHAKE, RPC_MEMBERS, RPC_JOIN};
    for (size_t end = 1; end <= bytes.size; end++) {
        struct rpc_request request;
        /* a copy of its own, so that a read past the end is a read out of bounds */
        struct buffer piece;
        buffer_init(&piece, 4096);
        buffer_append(&piece, bytes.data + start, end - start);
        enum rpc_request_status status =
            rpc_request_parse(&parser, buffer_span(&piece), &scratch, &request, &size);
        if (status == RPC_REQUEST_READY) {
            assert_int_equal(request.command, wanted[found++]);
            assert_int_equal(request.header.seq, found);
            assert_int_equal(size, end - start);
            start = end;
        } else {
            assert_int_equal(status, RPC_REQUEST_SHORT);
        }
        buffer_fini(&piece);
    }
    assert_int_equal(found, 3);
    assert_int_equal(start, bytes.size);
    buffer_fini(&bytes);
}

/* What a parser that got these bytes at once says. */
static enum rpc_request_status parse_bytes(struct span bytes, struct rpc_request *request)
{
    struct rpc_request_parser parser;
    size_t size;
    rpc_request_parser_init(&parser, RPC_REQUEST_SIZE_MAX);
    return rpc_request_parse(&parser, bytes, &scratch, request, &size);
}

static enum rpc_request_status parse_hex(const char *hex)
{
    struct buffer bytes;
    struct rpc_request request;
    buffer_init(&bytes, 4096);
    append_hex(&bytes, hex);
    enum rpc_request_status status = parse_bytes(buffer_span(&bytes), &request);
    buffer_fini(&bytes);
    return status;
}

TEST(pipelined_requests_are_taken_one_at_a_time)
{
    struct buffer bytes;
    struct rpc_request request;
    struct rpc_request_parser parser;
    size_t size;
    buffer_init(&bytes, 4096);
    append_hex(&bytes, members_hex);
    append_hex(&bytes, members_hex);
    rpc_request_parser_init(&parser, RPC_REQUEST_SIZE_MAX);
    assert_int_equal(rpc_request_parse(&parser, buffer_span(&bytes), &scratch, &request, &size),
                     RPC_REQUEST_READY);
    assert_int_equal(size, bytes.size / 2);
    buffer_fini(&bytes);
}

TEST(garbage_is_refused_at_once)
{
    struct rpc_request request;
    assert_int_equal(parse_bytes(span_text("GET / HTTP/1.1\r\n\r\n"), &request),
                     RPC_REQUEST_BAD_HEADER);
    assert_int_equal(parse_hex("c1"), RPC_REQUEST_BAD_HEADER);
    assert_int_equal(parse_hex("a3616263"), RPC_REQUEST_BAD_HEADER);       /* a string */
    assert_int_equal(parse_hex("81a3536571a178"), RPC_REQUEST_BAD_HEADER); /* Seq "x" */
    assert_int_equal(parse_hex("82a7436f6d6d616e64a968616e647368616b65a353657101"
                               "81a756657273696f6ea178"),
                     RPC_REQUEST_BAD_BODY); /* Version "x" */
}

TEST(announced_lengths_are_refused_before_they_arrive)
{
    assert_int_equal(parse_hex("dbffffffff"), RPC_REQUEST_BAD_HEADER);
    assert_int_equal(parse_hex("82a7436f6d6d616e64dbffffffff"), RPC_REQUEST_BAD_HEADER);
    assert_int_equal(parse_hex("82a7436f6d6d616e64c600010001"), RPC_REQUEST_BAD_HEADER);
    assert_int_equal(parse_hex("82a7436f6d6d616e64c600010000"), RPC_REQUEST_SHORT);
    assert_int_equal(parse_hex("82a7436f6d6d616e64a46a6f696ea353657103"
                               "81a84578697374696e67dbffffffff"),
                     RPC_REQUEST_BAD_BODY);
}

TEST(deep_nesting_is_refused)
{
    uint8_t bytes[64];
    struct rpc_request request;
    memset(bytes, 0x91, sizeof bytes);
    assert_int_equal(parse_bytes(span_make(bytes, sizeof bytes), &request), RPC_REQUEST_BAD_HEADER);
}

TEST(a_whole_request_is_limited)
{
    struct buffer bytes;
    struct rpc_request request;
    buffer_init(&bytes, 4 * RPC_REQUEST_SIZE_MAX);
    append_hex(&bytes, "82a7436f6d6d616e64a46a6f696ea353657103"
                       "81a84578697374696e67ddffffffff");
    enum rpc_request_status status = RPC_REQUEST_SHORT;
    struct rpc_request_parser parser;
    size_t size;
    rpc_request_parser_init(&parser, RPC_REQUEST_SIZE_MAX);
    while (status == RPC_REQUEST_SHORT && bytes.size < 2 * RPC_REQUEST_SIZE_MAX) {
        uint8_t *piece = buffer_extend(&bytes, 64 * 1024);
        assert_non_null(piece);
        memset(piece, 0xa0, 64 * 1024);
        status = rpc_request_parse(&parser, buffer_span(&bytes), &scratch, &request, &size);
    }
    assert_int_equal(status, RPC_REQUEST_BAD_BODY);
    assert_true(bytes.size <= RPC_REQUEST_SIZE_MAX + 2 * 64 * 1024);
    buffer_fini(&bytes);
}

TEST(nothing_is_inherited_from_the_request_before)
{
    struct buffer bytes;
    struct rpc_request request;
    struct rpc_request_parser parser;
    size_t size;
    buffer_init(&bytes, 4096);
    append_hex(&bytes, members_hex);
    append_hex(&bytes, "81a7436f6d6d616e64a76d656d62657273"); /* no Seq */
    append_hex(&bytes, "81a7436f6d6d616e64a0");               /* an empty Command, no Seq */
    rpc_request_parser_init(&parser, RPC_REQUEST_SIZE_MAX);
    size_t offset = 0;
    assert_int_equal(rpc_request_parse(&parser, buffer_span(&bytes), &scratch, &request, &size),
                     RPC_REQUEST_READY);
    assert_int_equal(request.header.seq, 2);
    offset += size;
    assert_int_equal(rpc_request_parse(&parser, span_from(buffer_span(&bytes), offset), &scratch,
                                       &request, &size),
                     RPC_REQUEST_READY);
    assert_int_equal(request.header.seq, 0);
    offset += size;
    assert_int_equal(rpc_request_parse(&parser, span_from(buffer_span(&bytes), offset), &scratch,
                                       &request, &size),
                     RPC_REQUEST_READY);
    assert_int_equal(request.command, RPC_COMMAND_COUNT);
    buffer_fini(&bytes);
}

TEST(objects_without_a_command_are_passed_over)
{
    static const char *const strays[] = {"80",            /* {} */
                                         "90",            /* [] */
                                         "c0",            /* nil */
                                         "de0000",        /* {}, in the longest form but one */
                                         "81a178a179",    /* {"x": "y"} */
                                         "81a353657107"}; /* {"Seq": 7} */
    for (size_t i = 0; i < sizeof strays / sizeof strays[0]; i++) {
        struct buffer bytes;
        struct rpc_request request;
        struct rpc_request_parser parser;
        size_t size = 0;
        buffer_init(&bytes, 4096);
        append_hex(&bytes, strays[i]);
        size_t stray = bytes.size;
        append_hex(&bytes, members_hex);
        rpc_request_parser_init(&parser, RPC_REQUEST_SIZE_MAX);
        assert_int_equal(rpc_request_parse(&parser, buffer_span(&bytes), &scratch, &request, &size),
                         RPC_REQUEST_NONE);
        assert_int_equal(size, stray);
        assert_int_equal(rpc_request_parse(&parser, span_from(buffer_span(&bytes), size), &scratch,
                                           &request, &size),
                         RPC_REQUEST_READY);
        assert_int_equal(request.command, RPC_MEMBERS);
        buffer_fini(&bytes);
    }
}

/* {"command": "members"}: its client waits, and is told. */
TEST(a_command_in_the_wrong_letter_case_is_an_unknown_one)
{
    assert_int_equal(parse_hex("81a7636f6d6d616e64a76d656d62657273"), RPC_REQUEST_READY);
}

TEST(texts_and_payloads_may_have_any_size_up_to_the_limit)
{
    static uint8_t text[RPC_STRING_SIZE_MAX + 1];
    static const size_t sizes[] = {
        0, 31, 32, 255, 256, 65535, RPC_STRING_SIZE_MAX, RPC_STRING_SIZE_MAX + 1};
    memset(text, 'x', sizeof text);
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        struct span part = span_make(text, sizes[i]);
        const struct rpc_event event = {.name = part, .payload = part};
        struct rpc_request request;
        struct buffer bytes;
        buffer_init(&bytes, RPC_REQUEST_SIZE_MAX);
        append_hex(&bytes, "82a7436f6d6d616e64a56576656e74a353657101");
        msgpack_write_structure(&bytes, &rpc_event_structure, MSGPACK_RPC, &event);
        bool fits = sizes[i] <= RPC_STRING_SIZE_MAX;
        assert_int_equal(parse_bytes(buffer_span(&bytes), &request),
                         fits ? RPC_REQUEST_READY : RPC_REQUEST_BAD_BODY);
        if (fits)
            assert_true(span_equal(request.event.name, part) &&
                        span_equal(request.event.payload, part));
        buffer_fini(&bytes);
    }
}

/* An event whose payload "aé" is [97, 195, 169], as Rust's serde writes it. */
TEST(a_payload_may_be_a_list_of_numbers)
{
    struct buffer bytes;
    struct rpc_request request;
    struct rpc_request_parser parser;
    size_t size;
    buffer_init(&bytes, 4096);
    append_hex(&bytes, "82a7436f6d6d616e64a56576656e74a353657101"
                       "83a44e616d65a178a75061796c6f61649361ccc3cca9a8436f616c65736365c3");
    rpc_request_parser_init(&parser, RPC_REQUEST_SIZE_MAX);
    assert_int_equal(rpc_request_parse(&parser, buffer_span(&bytes), &scratch, &request, &size),
                     RPC_REQUEST_READY);
    assert_int_equal(size, bytes.size);
    assert_true(span_equal_text(request.event.name, "x"));
    assert_true(span_equal_text(request.event.payload, "a\xc3\xa9"));
    assert_true(request.event.coalesce);
    buffer_fini(&bytes);
}

/* Every byte of a good request changed to every value: an answer, and no read out of bounds. */
TEST(no_single_byte_breaks_the_parser)
{
    struct buffer bytes;
    struct rpc_request request;
    buffer_init(&bytes, 4096);
    append_hex(&bytes, join_hex);
    for (size_t i = 0; i < bytes.size; i++) {
        uint8_t right = bytes.data[i];
        for (unsigned value = 0; value < 256; value++) {
            bytes.data[i] = (uint8_t)value;
            (void)parse_bytes(buffer_span(&bytes), &request);
        }
        bytes.data[i] = right;
    }
    buffer_fini(&bytes);
}

static int init_scratch(void **state)
{
    (void)state;
    buffer_init(&scratch, RPC_REQUEST_SIZE_MAX);
    return 0;
}

static int free_scratch(void **state)
{
    (void)state;
    buffer_fini(&scratch);
    return 0;
}

TEST_GROUP(init_scratch, free_scratch)
