#include "loop_fixture.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "udp.h"

enum { MANY = 200 };

struct side {
    struct udp *udp;
    struct loop *loop;
    struct endpoint at;
    unsigned received, failed;
    size_t last_size;
    uint8_t last_first_byte;
    uint8_t order[MANY];
    struct endpoint from;
    int error_number;
    bool free_inside;
};

static struct side left, right;
static struct buffer error;

static void on_received(void *context, const struct endpoint *from, struct span datagram)
{
    struct side *side = context;
    side->from = *from;
    side->last_size = datagram.size;
    if (datagram.size > 0) {
        side->last_first_byte = datagram.data[0];
        if (side->received < MANY)
            side->order[side->received] = datagram.data[0];
    }
    side->received++;
    if (side->free_inside) {
        udp_free(side->udp);
        side->udp = NULL;
    }
}

static void on_failed(void *context, const struct endpoint *to, int error_number)
{
    struct side *side = context;
    (void)to;
    side->failed++;
    side->error_number = error_number;
}

static void count(void *context)
{
    ++*(unsigned *)context;
}

static bool open_side(struct side *side, struct loop *loop, const char *address)
{
    struct udp_callbacks callbacks = {side, on_received, on_failed};
    struct endpoint at = {0};
    *side = (struct side){.loop = loop};
    assert_true(address[0] == '\0' || endpoint_from_text(&at, address, 0));
    side->udp = udp_new(loop, &at, &callbacks, &error);
    if (!side->udp)
        return false;
    side->at = udp_bound(side->udp);
    return true;
}

static int open_loop(void **state)
{
    buffer_init(&error, 512);
    left = right = (struct side){0};
    *state = loop_new();
    return *state ? 0 : -1;
}

static int close_loop(void **state)
{
    udp_free(left.udp);
    udp_free(right.udp);
    loop_free(*state);
    buffer_fini(&error);
    return 0;
}

TEST_F(datagrams_leave_in_batches_and_arrive_whole_and_in_order, open_loop, close_loop)
{
    struct loop *loop = *state;
    assert_true(open_side(&left, loop, "127.0.0.1"));
    assert_true(open_side(&right, loop, "127.0.0.1"));
    uint8_t bytes[1400];
    for (unsigned i = 0; i < MANY; i++) {
        memset(bytes, (int)i, sizeof bytes);
        udp_send(left.udp, &right.at, span_make(bytes, sizeof bytes));
    }
    assert_true(loop_until(loop, &right.received, MANY));
    for (unsigned i = 0; i < MANY; i++)
        assert_int_equal(right.order[i], i);
    assert_int_equal(right.last_size, 1400);
    assert_true(endpoint_equal(&right.from, &left.at));
    assert_int_equal(udp_counters(left.udp)->sent, MANY);
    assert_int_equal(udp_counters(right.udp)->received, MANY);
}

TEST_F(one_turn_hands_over_a_bounded_number, open_loop, close_loop)
{
    enum { MORE = UDP_TURN_DATAGRAMS + MANY };
    struct loop *loop = *state;
    assert_true(open_side(&left, loop, "127.0.0.1"));
    assert_true(open_side(&right, loop, "127.0.0.1"));
    for (unsigned i = 0; i < MORE; i++)
        udp_send(left.udp, &right.at, span_text("x"));
    udp_flush(left.udp);
    assert_true(udp_receive(right.udp));
    assert_in_range(right.received, 1, UDP_TURN_DATAGRAMS);
    assert_true(loop_until(loop, &right.received, MORE));
    assert_false(udp_receive(right.udp));
}

/* Sends datagrams, with a turn of the loop after each, until `wanted` in a row came in their turn. */
static bool come_one_by_one(struct loop *loop, unsigned wanted)
{
    unsigned row = 0;
    for (int sent = 0; sent < 100 && row < wanted; sent++) {
        unsigned before = right.received;
        udp_send(left.udp, &right.at, span_text("x"));
        udp_flush(left.udp);
        loop_turn(loop, false);
        row = right.received == before + 1 ? row + 1 : 0;
    }
    return row == wanted;
}

TEST_F(a_busy_socket_gathers_datagrams_until_it_is_quiet_again, open_loop, close_loop)
{
    struct loop *loop = *state;
    assert_true(open_side(&left, loop, "127.0.0.1"));
    assert_true(open_side(&right, loop, "127.0.0.1"));
    assert_true(come_one_by_one(loop, 20));
    bool gathers = false;
    for (int tries = 0; tries < 1000 && !gathers; tries++)
        gathers = !come_one_by_one(loop, 90);
    assert_true(gathers);
    unsigned sent = (unsigned)udp_counters(left.udp)->sent;
    assert_true(loop_until(loop, &right.received, sent));
    bool calm = false;
    for (int tries = 0; tries < 1000 && !calm; tries++) {
        unsigned fired = 0;
        struct loop_timer pause;
        assert_true(loop_timer_init(&pause, loop, count, &fired));
        loop_timer_set(&pause, loop_now() + UINT64_C(10000000));
        assert_true(loop_until(loop, &fired, 1));
        loop_timer_fini(&pause);
        calm = come_one_by_one(loop, 20);
    }
    assert_true(calm);
}

TEST_F(a_socket_stops_gathering_datagrams_when_it_becomes_urgent, open_loop, close_loop)
{
    struct loop *loop = *state;
    assert_true(open_side(&left, loop, "127.0.0.1"));
    assert_true(open_side(&right, loop, "127.0.0.1"));
    bool gathers = false;
    for (int tries = 0; tries < 1000 && !gathers; tries++)
        gathers = !come_one_by_one(loop, 90);
    assert_true(gathers);
    udp_set_urgent(right.udp, true);
    loop_turn(loop, false);
    assert_int_equal(right.received, udp_counters(left.udp)->sent);
    for (int tries = 0; tries < 50; tries++)
        assert_true(come_one_by_one(loop, 90));
}

TEST_F(a_socket_that_serves_requests_never_gathers_datagrams, open_loop, close_loop)
{
    struct loop *loop = *state;
    assert_true(open_side(&left, loop, "127.0.0.1"));
    assert_true(open_side(&right, loop, "127.0.0.1"));
    assert_true(udp_serve_requests(right.udp, &error));
    for (int tries = 0; tries < 50; tries++)
        assert_true(come_one_by_one(loop, 90));
}

/* Of this process, bound to that port. */
static int find_socket(uint16_t port)
{
    for (int descriptor = 0; descriptor < 1024; descriptor++) {
        struct sockaddr_in address;
        socklen_t size = sizeof address;
        if (getsockname(descriptor, (struct sockaddr *)&address, &size) == 0 &&
            address.sin_family == AF_INET && ntohs(address.sin_port) == port)
            return descriptor;
    }
    fail_msg("no socket is bound to port %u", port);
    return -1;
}

TEST_F(the_receive_buffer_is_what_is_wanted_or_the_most_that_the_kernel_grants, open_loop,
       close_loop)
{
    int most = 0, granted = 0;
    socklen_t size = sizeof granted;
    FILE *file = fopen("/proc/sys/net/core/rmem_max", "r");
    if (!file)
        skip(); /* the kernel shows it in the first network namespace only */
    assert_int_equal(fscanf(file, "%d", &most), 1);
    fclose(file);
    assert_true(open_side(&left, *state, "127.0.0.1"));
    assert_int_equal(getsockopt(find_socket(left.at.port), SOL_SOCKET, SO_RCVBUF, &granted, &size),
                     0);
    /* The kernel doubles the size, for what it needs itself. */
    assert_int_equal(granted / 2, most < 4 * 1024 * 1024 ? most : 4 * 1024 * 1024);
}

TEST_F(the_largest_and_the_empty_datagram_pass, open_loop, close_loop)
{
    struct loop *loop = *state;
    assert_true(open_side(&left, loop, "127.0.0.1"));
    assert_true(open_side(&right, loop, "127.0.0.1"));
    size_t size = 65507;
    uint8_t *bytes = malloc(size);
    assert_non_null(bytes);
    memset(bytes, 'z', size);
    udp_send(left.udp, &right.at, span_make(bytes, size));
    assert_true(loop_until(loop, &right.received, 1));
    assert_int_equal(right.last_size, size);
    assert_int_equal(right.last_first_byte, 'z');
    udp_send(left.udp, &right.at, SPAN_EMPTY);
    assert_true(loop_until(loop, &right.received, 2));
    assert_int_equal(right.last_size, 0);
    free(bytes);
}

TEST_F(a_refused_datagram_is_reported_and_the_others_leave, open_loop, close_loop)
{
    struct loop *loop = *state;
    struct endpoint other_family;
    assert_true(open_side(&left, loop, "127.0.0.1"));
    assert_true(open_side(&right, loop, "127.0.0.1"));
    assert_true(endpoint_from_text(&other_family, "::1", 9));
    static const uint8_t too_long[65508];
    udp_send(left.udp, &right.at, span_text("a"));
    udp_send(left.udp, &other_family, span_text("b"));
    udp_send(left.udp, &right.at, span_make(too_long, sizeof too_long));
    udp_send(left.udp, &right.at, span_text("d"));
    assert_int_equal(left.failed, 0);
    assert_true(loop_until(loop, &right.received, 2));
    assert_int_equal(right.order[0], 'a');
    assert_int_equal(right.order[1], 'd');
    assert_int_equal(left.failed, 2);
    assert_int_equal(left.error_number, EMSGSIZE);
}

/* Datagrams to this port go by an interface whose queue is full; 0: none do. */
static uint16_t full_port;

int __real_sendmmsg(int descriptor, struct mmsghdr *messages, unsigned count, int flags);
int __wrap_sendmmsg(int descriptor, struct mmsghdr *messages, unsigned count, int flags);

int __wrap_sendmmsg(int descriptor, struct mmsghdr *messages, unsigned count, int flags)
{
    unsigned free_count = 0;
    for (; free_count < count; free_count++) {
        const struct sockaddr_in *to = messages[free_count].msg_hdr.msg_name;
        if (full_port != 0 && ntohs(to->sin_port) == full_port)
            break;
    }
    if (count > 0 && free_count == 0) {
        errno = ENOBUFS;
        return -1;
    }
    return __real_sendmmsg(descriptor, messages, free_count, flags);
}

TEST_F(a_full_interface_costs_its_own_datagrams_only, open_loop, close_loop)
{
    assert_true(open_side(&left, *state, "127.0.0.1"));
    assert_true(open_side(&right, *state, "127.0.0.1"));
    full_port = left.at.port;
    udp_send(left.udp, &right.at, span_text("1"));
    udp_send(left.udp, &left.at, span_text("lost"));
    udp_send(left.udp, &right.at, span_text("2"));
    udp_send(left.udp, &left.at, span_text("lost"));
    udp_send(left.udp, &right.at, span_text("3"));
    udp_flush(left.udp);
    full_port = 0;
    assert_int_equal(udp_counters(left.udp)->dropped, 2);
    assert_true(loop_until(*state, &right.received, 3));
    assert_memory_equal(right.order, "123", 3);
    assert_int_equal(left.failed, 0);
}

TEST_F(what_no_process_takes_holds_up_no_other_datagram, open_loop, close_loop)
{
    struct endpoint nobody;
    assert_true(open_side(&left, *state, "127.0.0.1"));
    assert_true(open_side(&right, *state, "127.0.0.1"));
    assert_true(endpoint_from_text(&nobody, "127.0.0.1", 1));
    udp_send(left.udp, &nobody, span_text("x"));
    udp_flush(left.udp);
    udp_send(left.udp, &right.at, span_text("1"));
    udp_flush(left.udp);
    udp_send(right.udp, &left.at, span_text("2"));
    udp_flush(right.udp);
    udp_send(left.udp, &nobody, span_text("x"));
    udp_flush(left.udp);
    udp_receive(left.udp);
    assert_int_equal(left.received, 1);
    assert_true(loop_until(*state, &right.received, 1));
    assert_int_equal(left.failed, 0);
}

TEST_F(bound_to_every_address_both_families_arrive, open_loop, close_loop)
{
    struct loop *loop = *state;
    assert_true(open_side(&right, loop, ""));
    struct endpoint to;
    assert_true(endpoint_from_text(&to, "127.0.0.1", right.at.port));
    assert_true(open_side(&left, loop, "127.0.0.1"));
    udp_send(left.udp, &to, span_text("4"));
    assert_true(loop_until(loop, &right.received, 1));
    assert_int_equal(right.from.address_size, 4);
    /* And back, from the socket that is bound to all. */
    udp_send(right.udp, &right.from, span_text("r"));
    assert_true(loop_until(loop, &left.received, 1));
    assert_int_equal(left.from.port, right.at.port);
    udp_free(left.udp);
    if (!open_side(&left, loop, "::1"))
        skip();
    assert_true(endpoint_from_text(&to, "::1", right.at.port));
    udp_send(left.udp, &to, span_text("6"));
    assert_true(loop_until(loop, &right.received, 2));
    assert_int_equal(right.from.address_size, 16);
}

TEST_F(a_port_in_use_is_named_in_the_references_words, open_loop, close_loop)
{
    char expected[128], address[ENDPOINT_TEXT_SIZE];
    struct udp_callbacks callbacks = {0};
    assert_true(open_side(&left, *state, "127.0.0.1"));
    assert_null(udp_new(*state, &left.at, &callbacks, &error));
    snprintf(expected, sizeof expected, "listen udp %s: bind: address already in use",
             endpoint_text(&left.at, address));
    assert_string_equal(buffer_text(&error), expected);
}

TEST_F(freeing_inside_a_callback_ends_the_callbacks, open_loop, close_loop)
{
    struct loop *loop = *state;
    assert_true(open_side(&left, loop, "127.0.0.1"));
    assert_true(open_side(&right, loop, "127.0.0.1"));
    right.free_inside = true;
    udp_send(left.udp, &right.at, span_text("1"));
    udp_send(left.udp, &right.at, span_text("2"));
    assert_true(loop_until(loop, &right.received, 1));
    loop_turn(loop, false);
    assert_int_equal(right.received, 1);
}

/* --- long turns --- */

static void use_up_slice(void)
{
    uint64_t end = loop_now() + LOOP_SLICE_NS;
    while (loop_now() < end) {
    }
}

/* Leaves a datagram in the socket of `right`, and one in its queue. */
static void serve_slow_request(void *context)
{
    (void)context;
    udp_send(left.udp, &right.at, span_text("ping"));
    udp_flush(left.udp);
    udp_send(right.udp, &left.at, span_text("ack"));
    use_up_slice();
}

static void note_counters(void *counters)
{
    *(struct udp_counters *)counters = *udp_counters(right.udp);
}

static struct udp_counters counters_after_slow_request(struct loop *loop)
{
    struct udp_counters counters = {0};
    struct loop_task slow, next;
    loop_task_init(&slow, loop, serve_slow_request, NULL);
    loop_task_init(&next, loop, note_counters, &counters);
    loop_defer(&slow);
    loop_defer(&next);
    loop_turn(loop, false);
    return counters;
}

TEST_F(a_long_turn_flushes_a_socket_only_if_it_has_asked_for_that, open_loop, close_loop)
{
    assert_true(open_side(&left, *state, "127.0.0.1"));
    assert_true(open_side(&right, *state, "127.0.0.1"));
    assert_int_equal(counters_after_slow_request(*state).sent, 0);
    udp_serve_on_yield(right.udp);
    assert_int_equal(counters_after_slow_request(*state).sent, 2);
    assert_int_equal(counters_after_slow_request(*state).sent, 3);
}

TEST_F(a_yield_outside_a_turn_delivers_nothing, open_loop, close_loop)
{
    assert_true(open_side(&left, *state, "127.0.0.1"));
    assert_true(open_side(&right, *state, "127.0.0.1"));
    udp_serve_on_yield(right.udp);
    loop_turn(*state, false);
    serve_slow_request(NULL);
    loop_yield(*state);
    assert_int_equal(right.received, 0);
}
