#include "later_clock.h"
#include "loop_fixture.h"
#include "silent_listener.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "sockets.h"
#include "listener.h"

struct side {
    struct connection *connection;
    unsigned opened, ended, failed, drained, events;
    size_t received;
    uint8_t last[64]; /* the first bytes of what came last */
    char reason[256];
    bool free_on_data;
};

static struct side client, server;
static struct listener *listener;
static struct endpoint at;
static unsigned accepted;
static bool start_accepted;
static unsigned accept_failures;
static char accept_reason[128];
static struct buffer error;

static void on_opened(void *context)
{
    struct side *side = context;
    side->opened++;
}

static void on_received(void *context, struct span bytes)
{
    struct side *side = context;
    side->received += bytes.size;
    side->events++;
    memset(side->last, 0, sizeof side->last);
    memcpy(side->last, bytes.data, bytes.size < 63 ? bytes.size : 63);
    if (side->free_on_data) {
        connection_free(side->connection);
        side->connection = NULL;
    }
}

static void on_ended(void *context)
{
    ((struct side *)context)->ended++;
}

static void on_failed(void *context, const char *reason)
{
    struct side *side = context;
    side->failed++;
    snprintf(side->reason, sizeof side->reason, "%s", reason);
}

static void on_drained(void *context)
{
    ((struct side *)context)->drained++;
}

static struct connection_callbacks callbacks_for(struct side *side)
{
    return (struct connection_callbacks){side,     on_opened, on_received,
                                         on_ended, on_failed, on_drained};
}

static void on_accepted(void *context, struct connection *connection)
{
    struct connection_callbacks callbacks = callbacks_for(&server);
    (void)context;
    accepted++;
    connection_free(server.connection);
    server.connection = connection;
    if (start_accepted)
        connection_start(connection, &callbacks);
}

static void on_accept_failed(void *context, const char *reason)
{
    (void)context;
    accept_failures++;
    snprintf(accept_reason, sizeof accept_reason, "%s", reason);
}

static int set_up(void **state)
{
    struct loop *loop = loop_new();
    struct listener_callbacks callbacks = {NULL, on_accepted, on_accept_failed};
    *state = loop;
    clock_stands_at = 0;
    buffer_init(&error, 512);
    client = server = (struct side){0};
    accepted = accept_failures = 0;
    start_accepted = true;
    endpoint_from_text(&at, "127.0.0.1", 0);
    listener = loop ? listener_new(loop, &at, &callbacks, &error) : NULL;
    if (!listener)
        return -1;
    at = listener_bound(listener);
    return 0;
}

static int tear_down(void **state)
{
    connection_free(client.connection);
    connection_free(server.connection);
    listener_free(listener);
    loop_free(*state);
    buffer_fini(&error);
    return 0;
}

static void dial(struct loop *loop, const struct endpoint *to, uint64_t deadline)
{
    struct connection_callbacks callbacks = callbacks_for(&client);
    client.connection = connection_open(loop, to, deadline, &callbacks);
    assert_non_null(client.connection);
}

static void meet(struct loop *loop)
{
    dial(loop, &at, TIMER_NEVER);
    assert_true(loop_until(loop, &client.opened, 1));
    assert_true(loop_until(loop, &accepted, 1));
}

TEST_F(both_sides_talk_and_know_their_addresses, set_up, tear_down)
{
    struct loop *loop = *state;
    meet(loop);
    struct endpoint here = connection_local(client.connection);
    struct endpoint there = connection_remote(server.connection);
    assert_true(endpoint_equal(&here, &there));
    here = connection_remote(client.connection);
    assert_true(endpoint_equal(&here, &at));
    here = connection_local(server.connection);
    assert_true(endpoint_equal(&here, &at));
    assert_true(connection_write(client.connection, span_text("hello ")));
    assert_true(connection_write(client.connection, span_text("there")));
    assert_true(loop_until(loop, &server.events, 1));
    assert_string_equal((const char *)server.last, "hello there");
    assert_int_equal(client.drained, 1);
    assert_true(connection_write(server.connection, span_text("hi")));
    assert_true(loop_until(loop, &client.events, 1));
    assert_string_equal((const char *)client.last, "hi");
}

TEST_F(bytes_written_before_the_connection_stands_are_sent, set_up, tear_down)
{
    struct loop *loop = *state;
    dial(loop, &at, TIMER_NEVER);
    assert_true(connection_write(client.connection, span_text("early")));
    assert_true(loop_until(loop, &server.events, 1));
    assert_string_equal((const char *)server.last, "early");
}

/* A tunnel may drop larger ones in silence. Then no answer to a join would ever arrive. */
TEST_F(the_other_side_answers_in_packets_that_fit_every_path, set_up, tear_down)
{
    union socket_address address;
    struct endpoint other;
    assert_true(endpoint_from_text(&other, "127.0.0.1", 0));
    socklen_t size = socket_address_make(&address, AF_INET, &other);
    int answerer = socket(AF_INET, SOCK_STREAM, 0), segment = 0;
    assert_int_equal(bind(answerer, &address.any, size), 0);
    assert_int_equal(listen(answerer, 1), 0);
    assert_int_equal(getsockname(answerer, &address.any, &size), 0);
    socket_address_read(&other, &address);
    dial(*state, &other, TIMER_NEVER);
    int accepted_by_other = accept(answerer, NULL, NULL);
    size = sizeof segment;
    assert_int_equal(getsockopt(accepted_by_other, IPPROTO_TCP, TCP_MAXSEG, &segment, &size), 0);
    assert_in_range(segment, 1, 1220); /* of IPv6's 1280 bytes */
    close(accepted_by_other);
    close(answerer);
}

TEST_F(a_refused_connect_is_told_in_the_references_words, set_up, tear_down)
{
    struct loop *loop = *state;
    char expected[128], address[ENDPOINT_TEXT_SIZE];
    listener_free(listener);
    listener = NULL;
    dial(loop, &at, TIMER_NEVER);
    assert_int_equal(client.failed, 0);
    assert_true(loop_until(loop, &client.failed, 1));
    snprintf(expected, sizeof expected, "dial tcp %s: connect: connection refused",
             endpoint_text(&at, address));
    assert_string_equal(client.reason, expected);
    assert_int_equal(client.opened, 0);
}

TEST_F(a_connect_that_hangs_ends_at_its_deadline, set_up, tear_down)
{
    struct loop *loop = *state;
    struct silent_listener silent;
    char expected[128], text[ENDPOINT_TEXT_SIZE];
    silent_listener_open(&silent);
    uint64_t deadline = loop_now() + 20000000;
    dial(loop, &silent.address, deadline);
    assert_true(loop_until(loop, &client.failed, 1));
    assert_true(loop_now() >= deadline);
    snprintf(expected, sizeof expected, "dial tcp %s: i/o timeout",
             endpoint_text(&silent.address, text));
    assert_string_equal(client.reason, expected);
    silent_listener_close(&silent);
}

TEST_F(the_end_of_the_peer_is_told_once_and_writing_goes_on, set_up, tear_down)
{
    struct loop *loop = *state;
    meet(loop);
    /* Closing with something written ends our side first and waits for the other. */
    assert_true(connection_write(client.connection, span_text("last words")));
    connection_close(client.connection, LOOP_TIMEOUT_NS);
    client.connection = NULL;
    assert_true(loop_until(loop, &server.ended, 1));
    assert_string_equal((const char *)server.last, "last words");
    assert_true(connection_write(server.connection, span_text("too late")));
    assert_true(loop_until(loop, &server.drained, 1));
    assert_int_equal(server.failed, 0);
    assert_int_equal(server.ended, 1);
}

TEST_F(closing_delivers_everything_although_the_peer_still_sends, set_up, tear_down)
{
    struct loop *loop = *state;
    size_t size = 3 * 1024 * 1024;
    uint8_t *bytes = calloc(1, size);
    assert_non_null(bytes);
    meet(loop);
    assert_true(connection_write(client.connection, span_text("unread by the server")));
    assert_true(loop_until(loop, &client.drained, 1));
    connection_set_reading(client.connection, true);
    assert_true(connection_write(server.connection, span_make(bytes, size)));
    connection_close(server.connection, LOOP_TIMEOUT_NS);
    server.connection = NULL;
    assert_true(loop_until(loop, &client.ended, 1));
    assert_int_equal(client.received, size);
    assert_int_equal(client.failed, 0);
    free(bytes);
}

TEST_F(closing_is_over_when_patience_is, set_up, tear_down)
{
    struct loop *loop = *state;
    size_t size = 8 * 1024 * 1024;
    uint8_t *bytes = calloc(1, size);
    assert_non_null(bytes);
    meet(loop);
    connection_set_reading(client.connection, false);
    assert_true(connection_write(server.connection, span_make(bytes, size)));
    connection_close(server.connection, 1000000);
    server.connection = NULL;
    /* What fits the kernel's buffers arrives, and then the reset. */
    uint64_t end = loop_now() + 5000000;
    struct loop_timer wake;
    assert_true(loop_timer_init(&wake, loop, nothing, NULL));
    loop_timer_set(&wake, end);
    while (loop_now() < end)
        loop_turn(loop, true);
    loop_timer_fini(&wake);
    connection_set_reading(client.connection, true);
    while (client.ended + client.failed == 0)
        loop_turn(loop, true);
    assert_true(client.received < size);
    free(bytes);
}

TEST_F(more_than_the_write_limit_is_refused_whole, set_up, tear_down)
{
    meet(*state);
    connection_set_write_limit(client.connection, 10);
    assert_true(connection_write(client.connection, span_text("12345678")));
    assert_false(connection_write(client.connection, span_text("abc")));
    assert_int_equal(connection_unsent(client.connection), 8);
    assert_true(connection_write(client.connection, span_text("ab")));
    assert_true(loop_until(*state, &server.events, 1));
    assert_string_equal((const char *)server.last, "12345678ab");
    assert_true(connection_write(client.connection, span_text("1234567890")));
}

TEST_F(a_reset_is_told_with_both_addresses, set_up, tear_down)
{
    struct loop *loop = *state;
    char expected[200], here[ENDPOINT_TEXT_SIZE], there[ENDPOINT_TEXT_SIZE];
    start_accepted = false;
    meet(loop);
    assert_true(connection_write(client.connection, span_text("never read")));
    assert_true(loop_until(loop, &client.drained, 1));
    struct endpoint local = connection_local(client.connection);
    snprintf(expected, sizeof expected, "read tcp %s->%s: read: connection reset by peer",
             endpoint_text(&local, here), endpoint_text(&at, there));
    /* Closing over unread bytes resets. */
    connection_free(server.connection);
    server.connection = NULL;
    assert_true(loop_until(loop, &client.failed, 1));
    assert_string_equal(client.reason, expected);
}

TEST_F(a_paused_connection_is_not_read, set_up, tear_down)
{
    struct loop *loop = *state;
    meet(loop);
    connection_set_reading(server.connection, false);
    assert_true(connection_write(client.connection, span_text("wait")));
    assert_true(loop_until(loop, &client.drained, 1));
    loop_turn(loop, false);
    assert_false(connection_receive(server.connection));
    assert_int_equal(server.events, 0);
    connection_set_reading(server.connection, true);
    connection_receive(server.connection);
    assert_string_equal((const char *)server.last, "wait");
}

TEST_F(freeing_inside_a_callback_is_allowed, set_up, tear_down)
{
    struct loop *loop = *state;
    meet(loop);
    server.free_on_data = true;
    assert_true(connection_write(client.connection, span_text("bye")));
    assert_true(loop_until(loop, &client.ended, 1));
    assert_null(server.connection);
}

TEST_F(a_loop_that_is_freed_takes_lingering_connections_along, set_up, tear_down)
{
    meet(*state);
    assert_true(connection_write(client.connection, span_text("bye")));
    connection_close(client.connection, LOOP_TIMEOUT_NS);
    client.connection = NULL;
    /* tear_down frees the loop; the leak checker is the judge. */
}

TEST_F(a_port_in_use_is_named_in_the_references_words, set_up, tear_down)
{
    char expected[128], address[ENDPOINT_TEXT_SIZE];
    struct listener_callbacks callbacks = {0};
    assert_null(listener_new(*state, &at, &callbacks, &error));
    snprintf(expected, sizeof expected, "listen tcp %s: bind: address already in use",
             endpoint_text(&at, address));
    assert_string_equal(buffer_text(&error), expected);
}

TEST(accept_errors_back_off_from_five_milliseconds_to_a_second)
{
    const unsigned expected_ms[] = {5, 10, 20, 40, 80, 160, 320, 640, 1000, 1000};
    uint64_t pause = 0;
    for (size_t i = 0; i < sizeof expected_ms / sizeof *expected_ms; i++) {
        pause = accept_backoff_next(pause);
        assert_int_equal(pause, expected_ms[i] * UINT64_C(1000000));
    }
}

TEST(accept_errors_are_told_ten_times_in_ten_seconds)
{
    const uint64_t second = UINT64_C(1000000000), start = 7 * second;
    struct accept_reports reports = {0};
    for (unsigned i = 0; i < 15; i++)
        assert_int_equal(accept_report_allowed(&reports, start + i), i < 10);
    assert_false(accept_report_allowed(&reports, start + 10 * second - 1));
    assert_int_equal(reports.suppressed, 6);
    assert_true(accept_report_allowed(&reports, start + 10 * second));
}

/* From now on the process can open no descriptor. Returns the limit from before. */
static struct rlimit forbid_descriptors(void)
{
    struct rlimit before, tight;
    int next = dup(0);
    assert_true(next >= 0);
    close(next);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    tight = (struct rlimit){(rlim_t)next, before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &tight), 0);
    return before;
}

static unsigned failures_after(struct loop *loop, uint64_t nanoseconds)
{
    unsigned before = accept_failures;
    clock_stands_at += nanoseconds;
    for (int i = 0; i < 5; i++)
        loop_turn(loop, false);
    return accept_failures - before;
}

TEST_F(the_pauses_of_a_listener_begin_anew_with_each_shortage, set_up, tear_down)
{
    struct loop *loop = *state;
    const uint64_t pauses[] = {ACCEPT_BACKOFF_MIN_NS, 2 * ACCEPT_BACKOFF_MIN_NS,
                               4 * ACCEPT_BACKOFF_MIN_NS};
    for (unsigned shortage = 1; shortage <= 2; shortage++) {
        connection_free(client.connection);
        dial(loop, &at, TIMER_NEVER);
        struct rlimit before = forbid_descriptors();
        clock_stop();
        unsigned first = failures_after(loop, 0), early = 0, due = 0;
        for (size_t i = 0; i < 3; i++) {
            early += failures_after(loop, pauses[i] - 1);
            due += failures_after(loop, 1);
        }
        clock_go_on();
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
        assert_int_equal(first, 1);
        assert_int_equal(early, 0);
        assert_int_equal(due, 3);
        assert_true(loop_until(loop, &accepted, shortage));
    }
}

TEST_F(failures_that_were_not_told_are_counted_in_the_next_line_alone, set_up, tear_down)
{
    struct loop *loop = *state;
    enum { FAILURES = 24 }; /* for more than one window, with lines left out in the first */
    unsigned lines = 1, counted = 0;
    uint64_t pause = 0;
    dial(loop, &at, TIMER_NEVER);
    struct rlimit before = forbid_descriptors();
    clock_stop();
    failures_after(loop, 0);
    for (int failure = 1; failure < FAILURES; failure++) {
        pause = accept_backoff_next(pause);
        if (failures_after(loop, pause) == 0)
            continue;
        lines++;
        counted += strstr(accept_reason, " times more since the last such line)") != NULL;
    }
    clock_go_on();
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    assert_in_range(lines, ACCEPT_REPORTS + 2, FAILURES - 2);
    assert_int_equal(counted, 1);
}

TEST_F(without_descriptors_a_listener_waits_and_then_accepts, set_up, tear_down)
{
    struct loop *loop = *state;
    char expected[128], address[ENDPOINT_TEXT_SIZE];
    dial(loop, &at, TIMER_NEVER);
    struct rlimit before = forbid_descriptors();
    bool failed = loop_until(loop, &accept_failures, 2);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    assert_true(failed);
    assert_int_equal(accepted, 0);
    snprintf(expected, sizeof expected, "accept tcp %s: accept4: too many open files",
             endpoint_text(&at, address));
    assert_string_equal(accept_reason, expected);
    assert_true(loop_until(loop, &accepted, 1));
}
