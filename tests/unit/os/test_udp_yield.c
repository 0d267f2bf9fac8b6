/* How much of a long turn goes to a socket that is served on yield. The clock stands still, except
 * for the time that datagrams and requests take. */
#include "later_clock.h"
#include "loop_fixture.h"

#include <poll.h>

#include "udp.h"

enum { BACKLOG = 32, REQUESTS = 4 };

static void on_expensive_datagram(void *context, const struct endpoint *from, struct span datagram)
{
    (void)context;
    (void)from;
    (void)datagram;
    clock_stands_at += UDP_TURN_NS;
}

static void on_slow_request(void *context)
{
    (void)context;
    clock_stands_at += LOOP_SLICE_NS;
}

/* Returns how many datagrams of a backlog one turn delivers. */
static uint64_t delivered_in_a_turn(bool serves_on_yield, size_t request_count)
{
    const struct udp_callbacks callbacks = {.received = on_expensive_datagram};
    struct loop_task requests[REQUESTS];
    struct endpoint at;
    struct loop *loop = loop_new();
    assert_non_null(loop);
    assert_true(endpoint_from_text(&at, "127.0.0.1", 0));
    struct udp *udp = udp_new(loop, &at, &callbacks, IGNORED_ERROR);
    assert_non_null(udp);
    at = udp_bound(udp);
    clock_stop();
    if (serves_on_yield)
        udp_serve_on_yield(udp);
    for (unsigned i = 0; i < BACKLOG; i++)
        udp_send(udp, &at, span_text("x"));
    udp_flush(udp);
    struct pollfd ready = {.fd = loop_descriptor(loop), .events = POLLIN};
    assert_int_equal(poll(&ready, 1, loop_milliseconds_until(loop_now() + LOOP_TIMEOUT_NS)), 1);
    for (size_t i = 0; i < request_count; i++) {
        loop_task_init(&requests[i], loop, on_slow_request, NULL);
        loop_defer(&requests[i]);
    }
    loop_turn(loop, false);
    uint64_t delivered = udp_counters(udp)->received;
    udp_free(udp);
    loop_free(loop);
    return delivered;
}

TEST(a_backlog_of_datagrams_does_not_earn_itself_more_of_a_turn)
{
    assert_int_equal(delivered_in_a_turn(true, 0), delivered_in_a_turn(false, 0));
}

TEST(a_backlog_of_datagrams_is_still_read_after_each_slow_request)
{
    assert_int_equal(delivered_in_a_turn(true, REQUESTS),
                     delivered_in_a_turn(false, REQUESTS) + REQUESTS);
}
