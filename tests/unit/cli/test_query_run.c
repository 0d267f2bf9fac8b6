/* The callbacks and the result of query_run, against a scripted agent. */
#include "scripted_agent.h"

#include "query_run.h"

struct seen {
    struct buffer text; /* a log of the callbacks */
    unsigned wanted;    /* satisfied after this many responses; 0 means never */
    unsigned responses;
};

static void on_dispatched(void *context)
{
    struct seen *seen = context;
    buffer_append_text(&seen->text, "dispatched;");
}

static void on_ack(void *context, struct span from)
{
    struct seen *seen = context;
    buffer_printf(&seen->text, "ack %.*s;", SPAN_PRINT(from));
}

static void on_response(void *context, struct span from, struct span payload)
{
    struct seen *seen = context;
    buffer_printf(&seen->text, "%.*s=%.*s;", SPAN_PRINT(from), SPAN_PRINT(payload));
    seen->responses++;
}

static void on_status(void *context, struct span from, uint8_t status, struct span output)
{
    struct seen *seen = context;
    buffer_printf(&seen->text, "%.*s: %u %.*s;", SPAN_PRINT(from), status, SPAN_PRINT(output));
}

static void on_gone(void *context, struct span name)
{
    struct seen *seen = context;
    buffer_printf(&seen->text, "gone %.*s;", SPAN_PRINT(name));
}

static bool is_satisfied(void *context)
{
    const struct seen *seen = context;
    return seen->wanted > 0 && seen->responses >= seen->wanted;
}

static void say_record(struct script *script, const char *type, const char *from,
                       const char *payload)
{
    const struct rpc_query_record record = {
        .from = span_text(from), .payload = span_text(payload), .type = span_text(type)};
    say_header(script, "", 2);
    msgpack_write_structure(&script->said, &rpc_query_record_structure, MSGPACK_RPC, &record);
}

static void say_member(struct buffer *out, const char *name, const char *status)
{
    const struct rpc_member member = {.name = span_text(name), .status = span_text(status)};
    msgpack_write_structure(out, &rpc_member_structure, MSGPACK_RPC, &member);
}

/* Runs a query against the script, and asserts its result, the log of callbacks and the error. */
static void assert_query(struct script *script, unsigned wanted, enum query_end end,
                         const char *expected_log, const char *expected_error)
{
    struct seen seen = {.wanted = wanted};
    struct buffer error;
    buffer_init(&error, 4096);
    buffer_init(&seen.text, 4096);
    const struct query_observer observer = {&seen,     on_dispatched, on_ack,       on_response,
                                            on_status, on_gone,       is_satisfied, 0};
    const struct rpc_query query = {.name = span_text("q")};
    script_start(script);
    struct rpc_client *client = rpc_client_open(script->address, "", &error, &error);
    assert_non_null(client);
    assert_int_equal(query_run(client, &query, &observer, &error), end);
    assert_string_equal(buffer_text(&seen.text), expected_log);
    assert_string_equal(buffer_text(&error), expected_error);
    rpc_client_free(client);
    script_end(script);
    buffer_fini(&error);
    buffer_fini(&seen.text);
}

static void begin_script(struct script *script, const char *error)
{
    script_init(script);
    say_header(script, "", 1);
    say_header(script, error, 2);
}

TEST(records_are_delivered_until_done)
{
    struct script script;
    begin_script(&script, "");
    say_record(&script, "ack", "n1", NULL);
    say_record(&script, "response", "n1", "42");
    say_record(&script, "status", "n2", "silent");
    say_record(&script, "done", "", NULL);
    say_record(&script, "ack", "n2", NULL);
    assert_query(&script, 0, QUERY_DONE, "dispatched;ack n1;n1=42;n2: 0 silent;", "");
}

TEST(records_without_a_sender_are_skipped)
{
    struct script script;
    begin_script(&script, "");
    say_record(&script, "ack", "", NULL);
    say_record(&script, "response", "", NULL);
    say_record(&script, "response", "n1", "42");
    say_record(&script, "done", "", NULL);
    assert_query(&script, 0, QUERY_DONE, "dispatched;n1=42;", "");
}

TEST(satisfied_query_ends_early)
{
    struct script script;
    begin_script(&script, "");
    say_record(&script, "response", "n1", "1");
    say_record(&script, "response", "n2", "2");
    say_record(&script, "response", "n3", "3");
    assert_query(&script, 2, QUERY_SATISFIED, "dispatched;n1=1;n2=2;", "");
}

TEST(rejected_query_is_not_reported_as_dispatched)
{
    struct script script;
    begin_script(&script, "query exceeds limit of 1024 bytes");
    assert_query(&script, 0, QUERY_REFUSED, "", "query exceeds limit of 1024 bytes");
}

TEST(lost_connection_is_not_reported_as_done)
{
    struct script script;
    begin_script(&script, "");
    say_record(&script, "ack", "n1", NULL);
    assert_query(&script, 0, QUERY_LOST, "dispatched;ack n1;", "client closed");
}

TEST(member_events_are_delivered_during_a_query)
{
    struct script script;
    begin_script(&script, "");
    say_header(&script, "", 9);
    msgpack_write_map(&script.said, 2);
    msgpack_write_string_text(&script.said, "Event");
    msgpack_write_string_text(&script.said, "member-failed");
    msgpack_write_string_text(&script.said, "Members");
    msgpack_write_array(&script.said, 2);
    say_member(&script.said, "n7", "failed");
    say_member(&script.said, "n8", "failed");
    say_record(&script, "done", "", NULL);
    assert_query(&script, 0, QUERY_DONE, "dispatched;gone n7;gone n8;", "");
}
