/* Tests pods that find each other, but are refused by a seed node outside their cluster. */
#include "unit_test.h"

#include "keyring.h"
#include "virtual_network.h"

#include <stdio.h>

enum { PODS = 3, MACHINE = PODS, CONFIRMED_S = 100, RECHECKED_S = 95 };

static struct network *network;
static struct keyring *old_keys, *new_keys;
static struct serf_config ours, rotated;

static int begin(void **state)
{
    (void)state;
    network = network_new(5);
    ours = rotated = network_config();
    ours.tombstone_timeout = ours.reconnect_timeout = SECONDS(60);
    ours.swim.keyring = old_keys = keyring_new();
    rotated.swim.keyring = new_keys = keyring_new();
    assert_int_equal(keyring_add(old_keys, span_text("0123456789abcdef")), KEYRING_OK);
    assert_int_equal(keyring_add(new_keys, span_text("fedcba9876543210")), KEYRING_OK);
    return 0;
}

static int end(void **state)
{
    (void)state;
    network_free(network);
    keyring_free(old_keys);
    keyring_free(new_keys);
    return 0;
}

static void start(uint32_t first, uint32_t count, const struct serf_config *config)
{
    for (uint32_t i = first; i < first + count; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i);
        network_start(network, i, name, config);
    }
}

static void set_seeds(const char *address)
{
    for (uint32_t i = 0; i < PODS; i++)
        host_retry_join(network, &network->hosts[i], address, 0);
}

/* The seed name resolves to all running hosts. */
static void start_pods_beside(const struct serf_config *machine)
{
    start(0, PODS, &ours);
    start(MACHINE, 1, machine);
    set_seeds("headless");
}

static uint32_t count_reports(void)
{
    struct endpoint address;
    uint64_t since;
    uint32_t count = 0;
    for (uint32_t i = 0; i < PODS; i++)
        for (uint32_t position = 0;
             serf_next_refusing_seed(network->hosts[i].serf, &position, &address, &since); count++)
            assert_true(endpoint_equal(&address, &network->hosts[MACHINE].endpoint));
    return count;
}

static void assert_reports_for(uint32_t seconds, uint32_t reports)
{
    for (uint32_t i = 0; i < seconds; i++) {
        assert_int_equal(count_reports(), reports);
        network_run(network, SECONDS(1));
    }
}

static void assert_locked_out_by(const struct serf_config *machine)
{
    start_pods_beside(machine);
    network_run(network, SECONDS(CONFIRMED_S));
    assert_int_equal(host_count(&network->hosts[0], STATUS_ALIVE), PODS);
    assert_reports_for(3600, PODS);
}

/* Makes the seed name resolve to the first `count` hosts, whether or not they are running. */
static void pin_seed_name(uint32_t count)
{
    static struct endpoint addresses[PODS + 1];
    for (uint32_t i = 0; i < count; i++)
        addresses[i] = network->hosts[i].endpoint;
    network->stale_names = addresses;
    network->stale_name_count = count;
}

TEST_F(a_seed_with_another_key_is_reported_and_tried_about_once_a_minute, begin, end)
{
    assert_locked_out_by(&rotated);
    assert_in_range(host_logged_times(&network->hosts[0], "failed to join 10.0.0.4"), 40, 90);
}

TEST_F(a_seed_without_the_label_is_reported, begin, end)
{
    struct serf_config unlabeled = ours;
    ours.swim.label = span_text("default/shop");
    assert_locked_out_by(&unlabeled);
}

TEST_F(a_seed_without_encryption_is_reported, begin, end)
{
    assert_locked_out_by(NULL);
}

TEST_F(the_report_ends_as_soon_as_the_seed_has_been_joined, begin, end)
{
    assert_locked_out_by(&rotated);
    network_kill(network, &network->hosts[MACHINE]);
    start(MACHINE, 1, &ours);
    assert_true(network_run_until(network, SECONDS(RECHECKED_S), network_agrees));
    assert_reports_for(300, 0);
}

TEST_F(the_report_ends_when_the_seed_is_down, begin, end)
{
    assert_locked_out_by(&rotated);
    pin_seed_name(PODS + 1);
    network_kill(network, &network->hosts[MACHINE]);
    network_run(network, SECONDS(RECHECKED_S));
    assert_reports_for(300, 0);
}

TEST_F(the_report_ends_when_the_seed_is_removed_from_the_configuration, begin, end)
{
    assert_locked_out_by(&rotated);
    set_seeds("10.0.0.1");
    assert_reports_for(300, 0);
}

TEST_F(a_reused_address_in_a_stale_dns_answer_is_not_reported, begin, end)
{
    start_pods_beside(&rotated);
    assert_reports_for(45, 0);
    pin_seed_name(PODS);
    assert_reports_for(600, 0);
}

TEST_F(the_reused_address_of_a_former_member_is_not_reported, begin, end)
{
    start_pods_beside(&ours);
    assert_true(network_run_until(network, SECONDS(30), network_agrees));
    network_kill(network, &network->hosts[MACHINE]);
    network_start(network, MACHINE, "foreign", &rotated);
    assert_reports_for(3600, 0);
    assert_int_equal(host_sees(&network->hosts[0], "n3"), STATUS_NONE);
}

TEST_F(the_seed_is_reported_after_a_rollout_in_which_many_old_pods_refused_too, begin, end)
{
    start(0, PODS, &ours);
    start(MACHINE, 25, &rotated);
    set_seeds("headless");
    network_run(network, SECONDS(600));
    pin_seed_name(PODS + 1);
    network_run(network, SECONDS(RECHECKED_S + CONFIRMED_S));
    assert_reports_for(300, PODS);
}
