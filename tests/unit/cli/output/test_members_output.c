/* The text and JSON output of `serf members`. */
#include "members_output.h"

#include "unit_test.h"

/* Appends a members response that is not sorted: n2 comes before n1, whose two tags are also out of
 * order. */
static void append_response(struct buffer *out)
{
    static const uint8_t address[] = {127, 0, 0, 1};
    static const uint8_t address6[16] = {[15] = 1};
    struct rpc_member member = {
        .addr = span_make(address6, 16),
        .delegate_cur = 5,
        .delegate_max = 5,
        .delegate_min = 2,
        .name = span_text("n2"),
        .port = 7946,
        .status = span_text("left"),
        .tags = span_make("\x80", 1),
    };
    msgpack_write_map(out, 1);
    msgpack_write_string_text(out, "Members");
    msgpack_write_array(out, 2);
    msgpack_write_structure(out, &rpc_member_structure, MSGPACK_RPC, &member);
    member.name = span_text("n1");
    member.addr = span_make(address, 4);
    member.status = span_text("alive");
    member.tags = span_make("\x82\xa4role\xa3web\xa2"
                            "dc\xa4"
                            "e<st",
                            19);
    msgpack_write_structure(out, &rpc_member_structure, MSGPACK_RPC, &member);
}

static void assert_output(bool json, bool detailed, const char *wanted)
{
    struct buffer answer, out, error;
    struct member_list list;
    buffer_init(&answer, 4096);
    buffer_init(&out, 4096);
    buffer_init(&error, 4096);
    append_response(&answer);
    assert_true(member_list_read(&list, buffer_span(&answer), &error));
    assert_true(json ? members_json(&list, detailed, &out) : members_text(&list, detailed, &out));
    assert_string_equal(buffer_text(&out), wanted);
    member_list_fini(&list);
    buffer_fini(&answer);
    buffer_fini(&out);
    buffer_fini(&error);
}

TEST(members_and_tags_are_sorted)
{
    assert_output(false, false,
                  "n1  127.0.0.1:7946  alive  dc=e<st,role=web\nn2  [::1]:7946      left\n");
    assert_output(
        false, true,
        "n1  127.0.0.1:7946  alive  dc=e<st,role=web  Protocol Version: 5  Available Protocol "
        "Range: [2, 5]\n"
        "n2  [::1]:7946      left                     Protocol Version: 5  Available Protocol "
        "Range: [2, 5]\n");
}

TEST(json_matches_hashicorp_serf)
{
    assert_output(
        true, false,
        "{\n  \"members\": [\n    {\n      \"name\": \"n1\",\n"
        "      \"addr\": \"127.0.0.1:7946\",\n      \"port\": 7946,\n      \"tags\": {\n"
        "        \"dc\": \"e\\u003cst\",\n        \"role\": \"web\"\n      },\n"
        "      \"status\": \"alive\",\n      \"protocol\": {\n        \"max\": 5,\n"
        "        \"min\": 2,\n        \"version\": 5\n      }\n    },\n    {\n"
        "      \"name\": \"n2\",\n      \"addr\": \"[::1]:7946\",\n      \"port\": 7946,\n"
        "      \"tags\": {},\n      \"status\": \"left\",\n      \"protocol\": {\n"
        "        \"max\": 5,\n        \"min\": 2,\n        \"version\": 5\n      }\n    }\n"
        "  ]\n}\n");
}

/* Scripts take the first member of the list. */
TEST(live_members_come_first)
{
    struct rpc_member members[] = {
        {.name = span_text("a"), .status = span_text("failed")},
        {.name = span_text("b"), .status = span_text("alive")},
        {.name = span_text("c"), .status = span_text("left")},
        {.name = span_text("d"), .status = span_text("alive")},
    };
    struct member_list list = {.members = members, .count = 4};
    char names[5] = "";
    member_list_order_alive_first(&list);
    for (size_t i = 0; i < list.count; i++)
        names[i] = (char)list.members[i].name.data[0];
    assert_string_equal(names, "bdac");
}

TEST(since_and_failures_appear_only_in_detailed_json)
{
    struct rpc_member member = {
        .name = span_text("n1"),
        .status = span_text("failed"),
        .tags = span_make("\x80", 1),
        .since = 1766468652,
        .failures = 3,
    };
    const struct member_list list = {.members = &member, .count = 1};
    struct buffer out;
    buffer_init(&out, 4096);
    assert_true(members_text(&list, true, &out));
    assert_non_null(strstr(buffer_text(&out), "Range: [0, 0]\n"));
    buffer_reset(&out);
    assert_true(members_json(&list, true, &out));
    assert_non_null(strstr(buffer_text(&out),
                           "},\n      \"since\": \"2025-12-23T05:44:12Z\",\n      "
                           "\"failures\": 3\n    }"));
    buffer_reset(&out);
    assert_true(members_text(&list, false, &out) && members_json(&list, false, &out));
    assert_null(strstr(buffer_text(&out), "ince"));
    buffer_fini(&out);
}

TEST(empty_list_is_a_blank_line_or_null)
{
    struct member_list list = {};
    struct buffer out;
    buffer_init(&out, 4096);
    assert_true(members_text(&list, false, &out));
    assert_string_equal(buffer_text(&out), "\n");
    buffer_reset(&out);
    assert_true(members_json(&list, false, &out));
    assert_string_equal(buffer_text(&out), "{\n  \"members\": null\n}\n");
    buffer_fini(&out);
}

TEST(malformed_responses_are_rejected)
{
    static const struct span bad[] = {
        {(const uint8_t *)"\xc1", 1},
        {(const uint8_t *)"\x81\xa7Members\x91\x01", 11},
        {(const uint8_t *)"\x81\xa7Members\x01", 10},
    };
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        struct member_list list;
        struct buffer error;
        buffer_init(&error, 256);
        assert_false(member_list_read(&list, bad[i], &error));
        assert_string_equal(buffer_text(&error), "malformed response");
        buffer_fini(&error);
    }
}
