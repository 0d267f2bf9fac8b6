/* Tests key commands while members join, leave or are wrongly declared failed. A command succeeds
 * when every current member has carried it out. */
#include "unit_test.h"

#include "keyring.h"
#include "virtual_network.h"

#include <stdio.h>

enum { MEMBERS = 5, LAST = MEMBERS - 1, NEWCOMER = MEMBERS };

static const char old_key[] = "0123456789abcdef", new_key[] = "fedcba9876543210";
static const enum key_operation operations[] = {KEY_INSTALL, KEY_USE, KEY_REMOVE, KEY_LIST};

struct cluster {
    struct network *network;
    struct keyring *keyrings[MEMBERS + 1];
};

static void start(struct cluster *cluster, uint32_t number)
{
    struct serf_config config = network_config();
    char name[16];
    snprintf(name, sizeof name, "n%u", number + 1);
    keyring_free(cluster->keyrings[number]);
    config.swim.keyring = cluster->keyrings[number] = keyring_new();
    keyring_add(config.swim.keyring, span_text(old_key));
    network_start(cluster->network, number, name, &config);
}

static void set_up(struct cluster *cluster)
{
    *cluster = (struct cluster){.network = network_new(17)};
    for (uint32_t i = 0; i < MEMBERS; i++) {
        start(cluster, i);
        if (i > 0)
            host_join(cluster->network, &cluster->network->hosts[i], "10.0.0.1");
    }
    assert_true(network_run_until(cluster->network, SECONDS(30), network_agrees));
    network_run(cluster->network, SECONDS(5));
}

static void tear_down(struct cluster *cluster)
{
    network_free(cluster->network);
    for (uint32_t i = 0; i <= MEMBERS; i++)
        keyring_free(cluster->keyrings[i]);
}

/* Gives all members the keys that the operation requires. */
static void prepare(struct cluster *cluster, enum key_operation operation, uint32_t count)
{
    for (uint32_t i = 0; i < count && operation != KEY_INSTALL; i++)
        keyring_add(cluster->keyrings[i], span_text(new_key));
}

static void start_command(struct cluster *cluster, enum key_operation operation)
{
    struct host *originator = &cluster->network->hosts[0];
    buffer_reset(&originator->answers);
    serf_keys(originator->serf, cluster->network->now, operation,
              span_text(operation == KEY_LIST ? "" : new_key), 0);
    host_drain(cluster->network, originator);
}

static bool is_answered(struct network *network)
{
    return network->hosts[0].answers.size > 0;
}

static void assert_answered(struct cluster *cluster, const char *expected)
{
    assert_true(network_run_until(cluster->network, SECONDS(20), is_answered));
    const char *report = buffer_text(&cluster->network->hosts[0].answers);
    if (!strstr(report, expected))
        fail_msg("expected: %s\nreport: %s", expected, report);
}

/* --- responses that arrive in one batch --- */

struct captured { /* datagrams sent to the originator */
    struct buffer bytes[256];
    uint32_t count;
};

static void collect(void *context, const struct host *from, const struct effect *effect)
{
    struct captured *captured = context;
    if (from->number == 0 || effect->packet.to.address[3] != 1 || captured->count == 256)
        return;
    struct buffer *datagram = &captured->bytes[captured->count++];
    buffer_init(datagram, 65536);
    buffer_append_span(datagram, effect->packet.datagram);
}

/* Pauses the originator briefly, and then delivers all responses at once, as its socket buffer
 * would. */
static void read_answers_at_once(struct cluster *cluster)
{
    struct captured captured = {.count = 0};
    struct host *originator = &cluster->network->hosts[0];
    cluster->network->look = collect;
    cluster->network->look_context = &captured;
    originator->paused = true;
    network_run(cluster->network, SECONDS(1));
    originator->paused = false;
    cluster->network->look = NULL;
    for (uint32_t i = 0; i < captured.count; i++) {
        host_deliver(cluster->network, originator, buffer_span(&captured.bytes[i]));
        buffer_fini(&captured.bytes[i]);
    }
}

static void assert_all_succeeded(struct cluster *cluster, uint32_t members)
{
    char expected[64];
    snprintf(expected, sizeof expected, "nodes=%u responses=%u errors=0 error=", members, members);
    assert_answered(cluster, expected);
    assert_null(strstr(buffer_text(&cluster->network->hosts[0].answers), "reported"));
}

TEST(member_that_joins_during_a_command_is_counted_when_it_responds)
{
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++) {
        struct cluster cluster;
        set_up(&cluster);
        start(&cluster, NEWCOMER);
        prepare(&cluster, operations[i], MEMBERS + 1);
        host_join(cluster.network, &cluster.network->hosts[NEWCOMER], "10.0.0.2");
        while (host_sees(&cluster.network->hosts[1], "n6") != STATUS_ALIVE)
            network_run(cluster.network, SECONDS(1) / 10000);
        assert_int_equal(host_sees(&cluster.network->hosts[0], "n6"), STATUS_NONE);
        start_command(&cluster, operations[i]);
        read_answers_at_once(&cluster);
        assert_all_succeeded(&cluster, MEMBERS + 1);
        tear_down(&cluster);
    }
}

TEST(member_that_joins_after_the_broadcast_still_gets_the_key)
{
    struct cluster cluster;
    set_up(&cluster);
    struct host *slow = &cluster.network->hosts[LAST];
    slow->paused = true;
    start_command(&cluster, KEY_INSTALL);
    network_run(cluster.network, SECONDS(3) / 2); /* The broadcast has long finished. */
    start(&cluster, NEWCOMER);
    host_join(cluster.network, &cluster.network->hosts[NEWCOMER], "10.0.0.2");
    network_run(cluster.network, SECONDS(3) / 2);
    assert_int_equal(cluster.network->hosts[0].answers.size, 0);
    assert_int_equal(keyring_count(cluster.keyrings[NEWCOMER]), 2);
    assert_answered(&cluster, "nodes=6 responses=5 errors=0 error=5/6 nodes reported success");
    tear_down(&cluster);
}

TEST(member_wrongly_declared_failed_is_counted_when_it_responds)
{
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++) {
        struct cluster cluster;
        set_up(&cluster);
        struct host *host = &cluster.network->hosts[LAST];
        prepare(&cluster, operations[i], MEMBERS);
        host->paused = true;
        while (host_sees(&cluster.network->hosts[0], host->name) != STATUS_FAILED)
            network_run(cluster.network, SECONDS(1) / 10);
        start_command(&cluster, operations[i]);
        host->paused = false;
        read_answers_at_once(&cluster);
        assert_all_succeeded(&cluster, MEMBERS);
        tear_down(&cluster);
    }
}

TEST(member_that_leaves_during_a_command_is_not_reported_missing)
{
    struct cluster cluster;
    set_up(&cluster);
    struct host *host = &cluster.network->hosts[LAST];
    network_cut(cluster.network, &cluster.network->hosts[0], host, true, true);
    start_command(&cluster, KEY_INSTALL);
    host_leave(cluster.network, host);
    assert_answered(&cluster, "nodes=4 responses=4 errors=0 error=\n");
    tear_down(&cluster);
}

TEST(unresponsive_member_is_reported_by_name)
{
    struct cluster cluster;
    set_up(&cluster);
    cluster.network->hosts[LAST].paused = true;
    start_command(&cluster, KEY_INSTALL);
    assert_answered(&cluster, "nodes=5 responses=4 errors=0 error=4/5 nodes reported success"
                              " [n5: no answer]\n");
    tear_down(&cluster);
}

TEST(key_change_reaches_every_member_despite_packet_loss)
{
    struct cluster cluster;
    set_up(&cluster);
    cluster.network->packet_loss = 0.05;
    for (int i = 0; i < 40; i++) {
        start_command(&cluster, i % 2 ? KEY_REMOVE : KEY_INSTALL);
        assert_all_succeeded(&cluster, MEMBERS);
    }
    tear_down(&cluster);
}
