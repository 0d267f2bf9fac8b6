/* Commands about keys while members come, go, or are thought dead: they succeed when everybody who
 * is there has done what was asked. */
#include "unit_test.h"

#include "keyring.h"
#include "virtual_network.h"

#include <stdio.h>

enum { MEMBERS = 5, LAST = MEMBERS - 1, NEWCOMER = MEMBERS };

static const char old_key[] = "0123456789abcdef", new_key[] = "fedcba9876543210";
static const enum key_operation operations[] = {KEY_INSTALL, KEY_USE, KEY_REMOVE, KEY_LIST};

struct locked {
    struct network *network;
    struct keyring *keyrings[MEMBERS + 1];
};

static void start(struct locked *locked, uint32_t number)
{
    struct serf_config config = network_config();
    char name[16];
    snprintf(name, sizeof name, "n%u", number + 1);
    keyring_free(locked->keyrings[number]);
    config.swim.keyring = locked->keyrings[number] = keyring_new();
    keyring_add(config.swim.keyring, span_text(old_key));
    network_start(locked->network, number, name, &config);
}

static void set_up(struct locked *locked)
{
    *locked = (struct locked){.network = network_new(17)};
    for (uint32_t i = 0; i < MEMBERS; i++) {
        start(locked, i);
        if (i > 0)
            host_join(locked->network, &locked->network->hosts[i], "10.0.0.1");
    }
    assert_true(network_run_until(locked->network, SECONDS(30), network_agrees));
    network_run(locked->network, SECONDS(5));
}

static void tear_down(struct locked *locked)
{
    network_free(locked->network);
    for (uint32_t i = 0; i <= MEMBERS; i++)
        keyring_free(locked->keyrings[i]);
}

/* Makes all members ready for the operation. */
static void prepare(struct locked *locked, enum key_operation operation, uint32_t count)
{
    for (uint32_t i = 0; i < count && operation != KEY_INSTALL; i++)
        keyring_add(locked->keyrings[i], span_text(new_key));
}

static void ask(struct locked *locked, enum key_operation operation)
{
    struct host *asker = &locked->network->hosts[0];
    buffer_reset(&asker->answers);
    serf_keys(asker->serf, locked->network->now, operation,
              span_text(operation == KEY_LIST ? "" : new_key), 0);
    host_drain(locked->network, asker);
}

static bool is_answered(struct network *network)
{
    return network->hosts[0].answers.size > 0;
}

static void assert_answered(struct locked *locked, const char *expected)
{
    assert_true(network_run_until(locked->network, SECONDS(20), is_answered));
    const char *report = buffer_text(&locked->network->hosts[0].answers);
    if (!strstr(report, expected))
        fail_msg("expected: %s\nreport: %s", expected, report);
}

/* --- answers that come in one turn of the loop --- */

struct letters { /* datagrams to the member that asks */
    struct buffer bytes[256];
    uint32_t count;
};

static void collect(void *context, const struct host *from, const struct effect *effect)
{
    struct letters *letters = context;
    if (from->number == 0 || effect->packet.to.address[3] != 1 || letters->count == 256)
        return;
    struct buffer *letter = &letters->bytes[letters->count++];
    buffer_init(letter, 65536);
    buffer_append_span(letter, effect->packet.datagram);
}

/* The asker's process is stopped for a moment, and then finds them all in its socket. */
static void read_answers_at_once(struct locked *locked)
{
    struct letters letters = {.count = 0};
    struct host *asker = &locked->network->hosts[0];
    locked->network->look = collect;
    locked->network->look_context = &letters;
    asker->paused = true;
    network_run(locked->network, SECONDS(1));
    asker->paused = false;
    locked->network->look = NULL;
    for (uint32_t i = 0; i < letters.count; i++) {
        host_deliver(locked->network, asker, buffer_span(&letters.bytes[i]));
        buffer_fini(&letters.bytes[i]);
    }
}

static void assert_all_did_it(struct locked *locked, uint32_t members)
{
    char expected[64];
    snprintf(expected, sizeof expected, "nodes=%u responses=%u errors=0 error=", members, members);
    assert_answered(locked, expected);
    assert_null(strstr(buffer_text(&locked->network->hosts[0].answers), "reported"));
}

TEST(a_member_that_joins_meanwhile_is_counted_when_it_answers)
{
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++) {
        struct locked locked;
        set_up(&locked);
        start(&locked, NEWCOMER);
        prepare(&locked, operations[i], MEMBERS + 1);
        host_join(locked.network, &locked.network->hosts[NEWCOMER], "10.0.0.2");
        while (host_sees(&locked.network->hosts[1], "n6") != STATUS_ALIVE)
            network_run(locked.network, SECONDS(1) / 10000);
        assert_int_equal(host_sees(&locked.network->hosts[0], "n6"), STATUS_NONE);
        ask(&locked, operations[i]);
        read_answers_at_once(&locked);
        assert_all_did_it(&locked, MEMBERS + 1);
        tear_down(&locked);
    }
}

TEST(a_member_that_joins_late_gets_the_key)
{
    struct locked locked;
    set_up(&locked);
    struct host *slow = &locked.network->hosts[LAST];
    slow->paused = true;
    ask(&locked, KEY_INSTALL);
    network_run(locked.network, SECONDS(3) / 2); /* gossip has been quiet for long */
    start(&locked, NEWCOMER);
    host_join(locked.network, &locked.network->hosts[NEWCOMER], "10.0.0.2");
    network_run(locked.network, SECONDS(3) / 2);
    assert_int_equal(locked.network->hosts[0].answers.size, 0);
    assert_int_equal(keyring_count(locked.keyrings[NEWCOMER]), 2);
    assert_answered(&locked, "nodes=6 responses=5 errors=0 error=5/6 nodes reported success");
    tear_down(&locked);
}

TEST(a_member_that_is_thought_dead_is_counted_when_it_answers)
{
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++) {
        struct locked locked;
        set_up(&locked);
        struct host *host = &locked.network->hosts[LAST];
        prepare(&locked, operations[i], MEMBERS);
        host->paused = true;
        while (host_sees(&locked.network->hosts[0], host->name) != STATUS_FAILED)
            network_run(locked.network, SECONDS(1) / 10);
        ask(&locked, operations[i]);
        host->paused = false;
        read_answers_at_once(&locked);
        assert_all_did_it(&locked, MEMBERS);
        tear_down(&locked);
    }
}

TEST(a_member_that_leaves_meanwhile_is_not_missed)
{
    struct locked locked;
    set_up(&locked);
    struct host *host = &locked.network->hosts[LAST];
    network_cut(locked.network, &locked.network->hosts[0], host, true, true);
    ask(&locked, KEY_INSTALL);
    host_leave(locked.network, host);
    assert_answered(&locked, "nodes=4 responses=4 errors=0 error=\n");
    tear_down(&locked);
}

TEST(a_member_that_is_there_and_silent_is_missed_by_name)
{
    struct locked locked;
    set_up(&locked);
    locked.network->hosts[LAST].paused = true;
    ask(&locked, KEY_INSTALL);
    assert_answered(&locked, "nodes=5 responses=4 errors=0 error=4/5 nodes reported success"
                             " [n5: no answer]\n");
    tear_down(&locked);
}

TEST(a_change_reaches_everybody_although_datagrams_get_lost)
{
    struct locked locked;
    set_up(&locked);
    locked.network->packet_loss = 0.05;
    for (int i = 0; i < 40; i++) {
        ask(&locked, i % 2 ? KEY_REMOVE : KEY_INSTALL);
        assert_all_did_it(&locked, MEMBERS);
    }
    tear_down(&locked);
}
