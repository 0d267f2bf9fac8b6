/* The interfaces on which the multicast DNS groups are joined. */
#include "support.h"

#include "loop_fixture.h"
#include "multicast.h"
#include "own_network.h"

/* More interfaces than a single socket can join a group on (igmp_max_memberships). */
enum { MANY = 25 };

static struct loop *loop;
static struct multicast *multicast;
static unsigned received;

static void on_received(void *context, const struct multicast_peer *from, struct span datagram,
                        bool answer)
{
    (void)context;
    (void)from;
    (void)datagram;
    received += !answer;
}

static int begin(void **state)
{
    struct buffer error;
    (void)state;
    received = 0;
    multicast = NULL;
    loop = loop_new();
    struct multicast_config config = {
        .loop = loop, .ipv4 = true, .callbacks = {.received = on_received}};
    buffer_init(&error, 512);
    if (enter_own_network())
        multicast = multicast_new(&config, &error);
    buffer_fini(&error);
    return 0;
}

static int end(void **state)
{
    (void)state;
    multicast_free(multicast);
    loop_free(loop);
    return 0;
}

/* Adds a veth interface that is up and has an address. Its peer stays down. */
static bool add_interface(int number)
{
    char command[256];
    snprintf(
        command, sizeof command,
        "ip link add new%d type veth peer name peer%d && ip addr add 10.9.%d.1/24 dev new%d && "
        "ip link set new%d up",
        number, number, number, number, number);
    return system(command) == 0;
}

TEST_F(a_new_interface_is_joined_however_many_have_come_and_gone, begin, end)
{
    if (!multicast || !add_interface(0))
        skip();
    for (int i = 0; i < MANY; i++) {
        assert_int_equal(multicast_refresh(multicast), 1);
        assert_int_equal(system("ip link del new0"), 0);
        assert_true(add_interface(0));
    }
}

TEST_F(every_interface_is_joined_when_there_are_many, begin, end)
{
    if (!multicast || !add_interface(0))
        skip();
    for (int i = 1; i < MANY; i++)
        assert_true(add_interface(i));
    assert_int_equal(multicast_refresh(multicast), MANY);
    assert_int_equal(multicast_refresh(multicast), MANY);
    multicast_send_query(multicast, span_text("x"));
    assert_true(loop_until(loop, &received, MANY));
}
