/* Plain HTTP against a socket that the test serves by hand. test_kube_api.c covers TLS. */
#include "http_call.h"

#include "../os/loop_fixture.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <unistd.h>

static const char request[] = "GET / HTTP/1.1\r\n\r\n";

static struct {
    unsigned count, status;
    char body[64], error[256];
} outcome;

static struct loop *loop;
static int listener;
static struct http_call_config config;

static void on_done(void *context, const struct http_response *response, const char *error)
{
    (void)context;
    outcome.count++;
    outcome.status = response->status;
    snprintf(outcome.body, sizeof outcome.body, "%.*s", SPAN_PRINT(buffer_span(&response->body)));
    snprintf(outcome.error, sizeof outcome.error, "%s", error ? error : "");
}

static int set_up(void **state)
{
    (void)state;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof address;
    loop = loop_new();
    listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &size), 0);
    memset(&outcome, 0, sizeof outcome);
    config = (struct http_call_config){.host = "127.0.0.1",
                                       .port = ntohs(address.sin_port),
                                       .timeout = LOOP_TIMEOUT_NS,
                                       .request = span_text(request),
                                       .body_max = sizeof outcome.body - 1};
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    close(listener);
    loop_free(loop);
    return 0;
}

static void call(void)
{
    assert_non_null(http_call_start(loop, &config, on_done, NULL));
    assert_int_equal(outcome.count, 0);
    assert_true(loop_until(loop, &outcome.count, 1));
}

/* Starts a call, reads its request, sends `response` and closes the connection. */
static void call_and_answer(const char *response)
{
    assert_int_equal(listen(listener, 1), 0);
    assert_non_null(http_call_start(loop, &config, on_done, NULL));
    char received[sizeof request] = "";
    int client = -1;
    while (outcome.count == 0 && recv(client, received, sizeof received - 1, MSG_DONTWAIT) <= 0) {
        loop_turn(loop, false);
        if (client < 0)
            client = accept(listener, NULL, NULL);
    }
    assert_string_equal(received, request);
    assert_int_equal(write(client, response, strlen(response)), strlen(response));
    close(client);
    assert_true(loop_until(loop, &outcome.count, 1));
}

TEST_F(a_body_without_a_length_ends_with_the_connection, set_up, tear_down)
{
    call_and_answer("HTTP/1.1 404 Not Found\r\n\r\nmissing");
    assert_int_equal(outcome.status, 404);
    assert_string_equal(outcome.body, "missing");
    assert_string_equal(outcome.error, "");
}

TEST_F(a_truncated_response_is_an_error_that_keeps_what_arrived, set_up, tear_down)
{
    call_and_answer("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf");
    assert_int_equal(outcome.status, 200);
    assert_string_equal(outcome.body, "half");
    assert_string_not_equal(outcome.error, "");
}

TEST_F(a_call_without_a_request_succeeds_once_it_has_connected, set_up, tear_down)
{
    assert_int_equal(listen(listener, 1), 0);
    config.request = SPAN_EMPTY;
    call();
    assert_string_equal(outcome.error, "");
}

TEST_F(a_refused_connection_is_reported_from_the_loop, set_up, tear_down)
{
    call();
    assert_non_null(strstr(outcome.error, "connection refused"));
}

TEST_F(a_canceled_call_does_not_call_back, set_up, tear_down)
{
    http_call_cancel(http_call_start(loop, &config, on_done, NULL));
    loop_turn(loop, false);
    assert_int_equal(outcome.count, 0);
}
