/* What a socket does when its send buffer is full, which never happens on loopback. */
#include "unit_test.h"

#include "udp.h"

#include <errno.h>
#include <limits.h>
#include <sys/socket.h>

enum { BURST = 1000 };

static unsigned refusals_left;

int __real_sendmmsg(int descriptor, struct mmsghdr *messages, unsigned count, int flags);
int __wrap_sendmmsg(int descriptor, struct mmsghdr *messages, unsigned count, int flags);

int __wrap_sendmmsg(int descriptor, struct mmsghdr *messages, unsigned count, int flags)
{
    if (refusals_left == 0)
        return __real_sendmmsg(descriptor, messages, count, flags);
    refusals_left--;
    errno = EAGAIN;
    return -1;
}

/* The socket sends to itself, and reads nothing. */
static struct udp_counters send_burst(unsigned refusals, bool serves_requests)
{
    struct loop *loop = loop_new();
    struct endpoint address;
    assert_non_null(loop);
    assert_true(endpoint_from_text(&address, "127.0.0.1", 0));
    struct udp *udp = udp_new(loop, &address, &(struct udp_callbacks){}, IGNORED_ERROR);
    assert_non_null(udp);
    assert_true(!serves_requests || udp_serve_requests(udp, IGNORED_ERROR));
    address = udp_bound(udp);
    refusals_left = refusals;
    for (int i = 0; i < BURST; i++)
        udp_send(udp, &address, span_text("x"));
    udp_flush(udp);
    const struct udp_counters counters = *udp_counters(udp);
    udp_free(udp);
    loop_free(loop);
    return counters;
}

TEST(burst_waits_for_space_instead_of_being_dropped)
{
    assert_int_equal(send_burst(1, false).sent, BURST);
}

TEST(buffer_that_stays_full_does_not_block_the_loop)
{
    assert_int_equal(send_burst(UINT_MAX, false).dropped, BURST);
}

TEST(server_drops_its_replies_instead_of_waiting)
{
    assert_int_equal(send_burst(1, true).dropped, UDP_SEND_BATCH);
}
