/* The client against an agent that says what the test prepared. */
#include "later_clock.h"
#include "scripted_agent.h"

#include <poll.h>

static void say_join_answer(struct script *script, int64_t num)
{
    const struct rpc_join_response response = {num};
    msgpack_write_structure(&script->said, &rpc_join_response_structure, MSGPACK_RPC, &response);
}

static char advice_text[512]; /* of the last open_client */

/* Opens a client; with `wanted`, opening must fail with these words. */
static struct rpc_client *open_client(struct script *script, const char *token, const char *wanted)
{
    struct buffer error, advice;
    buffer_init(&error, 4096);
    buffer_init(&advice, sizeof advice_text - 1);
    script_start(script);
    struct rpc_client *client = rpc_client_open(script->address, token, &error, &advice);
    assert_string_equal(buffer_text(&error), wanted ? wanted : "");
    assert_true((client == NULL) == (wanted != NULL));
    snprintf(advice_text, sizeof advice_text, "%s", buffer_text(&advice));
    buffer_fini(&error);
    buffer_fini(&advice);
    return client;
}

/* A join on a client whose handshake goes well; `wanted`: the error, "" when there is none. */
static void join_ends_with(struct script *script, const char *wanted)
{
    struct rpc_client *client = open_client(script, "", NULL);
    const struct rpc_join body = {0};
    struct span answer;
    struct buffer error;
    buffer_init(&error, 4096);
    bool good = rpc_client_call(client, RPC_JOIN, &body, RPC_WAIT, &answer, &error);
    assert_string_equal(buffer_text(&error), wanted);
    assert_true(good == (*wanted == '\0'));
    if (good)
        assert_memory_equal(answer.data, "\x81\xa3Num", 5);
    buffer_fini(&error);
    rpc_client_free(client);
    script_end(script);
}

TEST(an_answer_comes_byte_by_byte)
{
    struct script script;
    script_init(&script);
    say_header(&script, "", 1);
    say_header(&script, "", 2);
    say_join_answer(&script, 3);
    join_ends_with(&script, "");
}

TEST(an_error_is_the_agents_words_with_or_without_a_body)
{
    struct script script;
    script_init(&script);
    say_header(&script, "", 1);
    say_header(&script, "nobody there", 2);
    say_join_answer(&script, 0);
    join_ends_with(&script, "nobody there");
    script_init(&script);
    say_header(&script, "", 1);
    say_header(&script, "nobody there", 2);
    join_ends_with(&script, "nobody there");
    script_init(&script);
    say_header(&script, "", 1);
    say_header(&script, "Authentication required", 2);
    join_ends_with(&script, "Authentication required");
}

TEST(a_lost_connection_is_client_closed_or_eof)
{
    struct script script;
    script_init(&script);
    say_header(&script, "", 1);
    join_ends_with(&script, "client closed");
    script_init(&script);
    say_header(&script, "", 1);
    say_header(&script, "", 2);
    join_ends_with(&script, "EOF");
}

TEST(opening_fails_in_the_references_words)
{
    struct script script;
    script_init(&script);
    open_client(&script, "", "client closed");
    assert_non_null(
        strstr(advice_text, "closes the connection, as the gossip port of an agent (bind, 7946"));
    assert_non_null(strstr(advice_text, "or an agent that is shutting down"));
    script_end(&script);
    script_init(&script);
    say_header(&script, "Unsupported IPC version", 1);
    open_client(&script, "", "Unsupported IPC version");
    assert_string_equal(advice_text, "");
    script_end(&script);
    script_init(&script);
    say_header(&script, "", 1);
    say_header(&script, "Invalid authentication token", 2);
    open_client(&script, "x", "Invalid authentication token");
    script_end(&script);
}

/* Whoever only waits for records writes nothing, and would wait for ever. */
TEST(a_client_asks_the_kernel_to_notice_that_the_machine_is_gone)
{
    struct script script;
    script_init(&script);
    say_header(&script, "", 1);
    struct rpc_client *client = open_client(&script, "", NULL);
    int watched = 0;
    for (int descriptor = 0; descriptor < 64; descriptor++) {
        int on = 0;
        socklen_t size = sizeof on;
        if (getsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, &on, &size) == 0)
            watched += on;
    }
    assert_int_equal(watched, 1);
    rpc_client_free(client);
    script_end(&script);
}

static void count_record(void *context, uint64_t seq, struct span body)
{
    unsigned *count = context;
    assert_int_equal(seq, 9);
    assert_int_equal(body.size, 6);
    ++*count;
}

TEST(records_may_come_before_the_answer)
{
    struct script script;
    script_init(&script);
    say_header(&script, "", 1);
    say_header(&script, "", 9);
    say_join_answer(&script, 7);
    say_header(&script, "", 2);
    say_join_answer(&script, 1);
    say_header(&script, "", 9);
    say_join_answer(&script, 8);
    struct rpc_client *client = open_client(&script, "", NULL);
    unsigned count = 0;
    rpc_client_on_record(client, count_record, &count);
    const struct rpc_join body = {0};
    struct span answer;
    struct buffer error;
    buffer_init(&error, 4096);
    assert_true(rpc_client_call(client, RPC_JOIN, &body, RPC_WAIT, &answer, &error));
    assert_memory_equal(answer.data, "\x81\xa3Num\x01", 6);
    assert_int_equal(count, 1);
    rpc_client_listen(client);
    assert_int_equal(count, 2);
    buffer_fini(&error);
    rpc_client_free(client);
    script_end(&script);
}

TEST(what_another_service_says_is_told_with_the_right_port)
{
    static const struct {
        const char *said, *told;
    } services[] = {
        {"SSH-2.0-x\r\n", "speaks SSH; commands need the RPC port of an agent"},
        {"HTTP/1.1 400 Bad Request\r\n\r\n", "speaks HTTP; commands need the RPC port"},
        {"\x15\x03\x03", "speaks TLS; commands need the RPC port"},
        {"-ERR unknown command\r\n+OK", "answers \"-ERR unknown command\"; commands need"},
    };
    clock_stop(); /* the client waits only briefly for the rest of a foreign reply */
    for (size_t i = 0; i < sizeof services / sizeof services[0]; i++) {
        struct script script;
        script_init(&script);
        buffer_append_text(&script.said, services[i].said);
        open_client(&script, "", "client closed");
        if (!strstr(advice_text, services[i].told))
            fail_msg("%s", advice_text);
        script_end(&script);
    }
    clock_go_on();
}

/* The agent would close the connection, and not say why. */
TEST(a_payload_that_no_agent_takes_is_not_sent)
{
    static const char payload[RPC_STRING_SIZE_MAX + 1];
    const struct rpc_event event = {.name = span_text("deploy"),
                                    .payload = span_make(payload, sizeof payload)};
    struct script script;
    struct buffer error;
    buffer_init(&error, 4096);
    script_init(&script);
    say_header(&script, "", 1);
    script_start(&script);
    struct rpc_client *client = rpc_client_open(script.address, "", &error, &error);
    assert_false(rpc_client_call(client, RPC_EVENT, &event, RPC_WAIT, NULL, &error));
    assert_string_equal(buffer_text(&error),
                        "a string or payload in the request is longer than the limit of 64 KiB");
    assert_int_equal(rpc_client_failure(client), RPC_CLIENT_TOO_LARGE);
    rpc_client_free(client);
    buffer_fini(&error);
    script_end(&script);
}

TEST(nobody_listening_is_connection_refused)
{
    int bound = socket(AF_INET, SOCK_STREAM, 0); /* bound, so that nobody else takes the port */
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    assert_int_equal(bind(bound, (struct sockaddr *)&address, size), 0);
    assert_int_equal(getsockname(bound, (struct sockaddr *)&address, &size), 0);
    char text[32], wanted[128];
    snprintf(text, sizeof text, "127.0.0.1:%u", ntohs(address.sin_port));
    snprintf(wanted, sizeof wanted, "dial tcp %s: connect: connection refused", text);
    struct buffer error;
    buffer_init(&error, 4096);
    assert_null(rpc_client_open(text, "", &error, &error));
    assert_string_equal(buffer_text(&error), wanted);
    buffer_fini(&error);
    close(bound);
}

/* An agent that keeps the connection open and says nothing more: a deadline that is over at once
 * ends the wait. */
TEST(a_silent_agent_is_given_up)
{
    struct script script;
    script_init(&script);
    say_header(&script, "", 1);
    script.silent = true;
    struct rpc_client *client = open_client(&script, "", NULL);
    struct span answer;
    struct buffer error;
    char wanted[128];
    snprintf(wanted, sizeof wanted, "no answer from %s within 0 s", script.address);
    buffer_init(&error, 4096);
    assert_false(rpc_client_call(client, RPC_STATS, NULL, 0, &answer, &error));
    assert_string_equal(buffer_text(&error), wanted);
    buffer_fini(&error);
    rpc_client_free(client);
    script_end(&script);
}

/* --- an agent with two addresses: nobody listens at the first one --- */

static int connect_times[2]; /* milliseconds that each address was given */
static unsigned connects = 2;
static bool first_is_silent;

int __real_poll(struct pollfd *entries, nfds_t count, int timeout);
int __wrap_poll(struct pollfd *entries, nfds_t count, int timeout);

int __wrap_poll(struct pollfd *entries, nfds_t count, int timeout)
{
    if (connects == 2 || count != 1 || entries->events != POLLOUT)
        return __real_poll(entries, count, timeout);
    connect_times[connects++] = timeout;
    if (connects == 2 || !first_is_silent)
        return __real_poll(entries, count, timeout);
    clock_offset_s += timeout / 1000 + 1;
    return 0;
}

/* A command without a host calls 127.0.0.1, then ::1. */
static struct rpc_client *call_second_address(struct script *script, struct buffer *error)
{
    struct sockaddr_in first = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct sockaddr_in6 second = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    socklen_t size = sizeof first;
    int bound = socket(AF_INET, SOCK_STREAM, 0), listener = socket(AF_INET6, SOCK_STREAM, 0);
    assert_int_equal(bind(bound, (struct sockaddr *)&first, size), 0);
    assert_int_equal(getsockname(bound, (struct sockaddr *)&first, &size), 0);
    second.sin6_port = first.sin_port;
    if (listener < 0 || bind(listener, (struct sockaddr *)&second, sizeof second) != 0)
        skip(); /* no IPv6 here */
    assert_int_equal(listen(listener, 1), 0);
    snprintf(script->address, sizeof script->address, ":%u", ntohs(first.sin_port));
    script->child = fork();
    if (script->child == 0)
        play(listener, script);
    close(listener);
    connects = 0;
    struct rpc_client *client = rpc_client_open(script->address, "", error, error);
    close(bound);
    return client;
}

TEST(an_address_that_refused_is_no_part_of_a_later_error)
{
    struct script script;
    struct buffer error;
    buffer_init(&error, 4096);
    script_init(&script);
    say_header(&script, "Unsupported IPC version", 1);
    first_is_silent = false;
    assert_null(call_second_address(&script, &error));
    assert_string_equal(buffer_text(&error), "Unsupported IPC version");
    buffer_fini(&error);
    script_end(&script);
}

TEST(a_silent_address_leaves_time_for_the_next_one)
{
    struct script script;
    struct buffer error;
    buffer_init(&error, 4096);
    script_init(&script);
    say_header(&script, "", 1);
    first_is_silent = true;
    struct rpc_client *client = call_second_address(&script, &error);
    assert_non_null(client);
    assert_true(connect_times[1] > 0);
    rpc_client_free(client);
    buffer_fini(&error);
    script_end(&script);
}
