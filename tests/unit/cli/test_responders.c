/* Which members a query waits for, given the member list of a scripted agent. */
#include "scripted_agent.h"

#include "responders.h"

enum { LONG_VALUE_SIZE = 400 };

static struct script script;
static struct rpc_client *client;
static struct responders responders;
static struct buffer error;
static size_t failing_count; /* calloc fails for this number of elements */

void *__real_calloc(size_t count, size_t size);
void *__wrap_calloc(size_t count, size_t size);

void *__wrap_calloc(size_t count, size_t size)
{
    return count == failing_count ? NULL : __real_calloc(count, size);
}

/* Appends a map with the single key "s", or an empty map if `value` is NULL. */
static void append_tag(struct buffer *out, const char *value)
{
    msgpack_write_map(out, value != NULL);
    if (!value)
        return;
    msgpack_write_string_text(out, "s");
    msgpack_write_string_text(out, value);
}

static void say_member(const char *name, const char *value)
{
    BUFFER(tags, 1024);
    append_tag(&tags, value);
    const struct rpc_member member = {
        .name = span_text(name), .status = span_text("alive"), .tags = buffer_span(&tags)};
    msgpack_write_structure(&script.said, &rpc_member_structure, MSGPACK_RPC, &member);
}

/* The live members are n1 with s=api,web,db, n2 with a long value of s, and n3 without tags. */
static bool fetch(struct span nodes, const char *pattern)
{
    char long_value[LONG_VALUE_SIZE + 1] = "";
    BUFFER(filter, 2048);
    memset(long_value, 'x', LONG_VALUE_SIZE);
    append_tag(&filter, pattern);
    const struct rpc_query query = {.filter_nodes = nodes, .filter_tags = buffer_span(&filter)};
    buffer_init(&error, 4096);
    script_init(&script);
    for (uint64_t seq = 1; seq <= 3; seq++)
        say_header(&script, "", seq);
    msgpack_write_map(&script.said, 1);
    msgpack_write_string_text(&script.said, "Members");
    msgpack_write_array(&script.said, 3);
    say_member("n3", NULL);
    say_member("n1", "api,web,db");
    say_member("n2", long_value);
    script_start(&script);
    client = rpc_client_open(script.address, "", &error, &error);
    return responders_fetch(&responders, client, &query, RPC_ANSWER_TIMEOUT_NS, &error);
}

static void finish(void)
{
    responders_fini(&responders);
    rpc_client_free(client);
    script_end(&script);
    buffer_fini(&error);
}

static void assert_silent(const char *expected)
{
    BUFFER(names, 256);
    responders_append_silent(&responders, &names);
    assert_string_equal(buffer_text(&names), expected);
}

static void assert_selects(const char *pattern, const char *expected)
{
    assert_true(fetch(SPAN_EMPTY, pattern));
    assert_silent(expected);
    finish();
}

TEST(only_live_members_in_the_node_filter_are_pending)
{
    assert_true(fetch(span_text("\x93\xa2n1\xa2n3\xa2n9"), NULL));
    assert_int_equal(responders.pending, 2);
    responders_mark(&responders, span_text("n2"), RESPONDER_ANSWERED);
    responders_mark(&responders, span_text("n9"), RESPONDER_ANSWERED);
    assert_int_equal(responders.pending, 2);
    assert_silent("n1, n3");
    responders_mark(&responders, span_text("n1"), RESPONDER_ANSWERED);
    responders_mark(&responders, span_text("n1"), RESPONDER_GONE); /* the answer still counts */
    assert_int_equal(responders.pending, 1);
    responders_mark(&responders, span_text("n3"), RESPONDER_GONE);
    assert_int_equal(responders.pending, 0);
    assert_silent("n3 (gone)");
    finish();
}

TEST(tag_filter_selects_the_members_that_agents_would)
{
    assert_selects("web", "n1");
    assert_selects(".*web.*", "n1");
    assert_selects("^web", "");
    assert_selects("db$|^x", "n1, n2");
    assert_selects("^$", "n3");
    assert_selects("", "n1, n2, n3");
    assert_selects("\\Qapi,", "n1"); /* the quotation extends to the end of the pattern */
}

TEST(invalid_pattern_leaves_the_set_empty)
{
    assert_false(fetch(SPAN_EMPTY, "a)(b"));
    assert_true(span_starts_with(buffer_span(&error), "Failed to compile regex: "));
    responders_mark(&responders, span_text("n1"), RESPONDER_GONE);
    assert_silent("");
    finish();
}

TEST(allocation_failure_leaves_the_set_empty)
{
    failing_count = 4; /* the states of three members, plus one */
    assert_false(fetch(SPAN_EMPTY, NULL));
    failing_count = 0;
    assert_string_equal(buffer_text(&error), "out of memory");
    assert_silent("");
    finish();
}
