/* Tests which side yields when members with one label are split by their keys. */
#include "unit_test.h"

#include "keyring.h"
#include "virtual_network.h"

#include <stdio.h>

enum { PODS_MAX = 8, EXPIRY_S = 900 };

static const char old_key[] = "0123456789abcdef", new_key[] = "fedcba9876543210";

static struct network *network;
static struct keyring *keyrings[PODS_MAX];
static struct serf_config config;

static int begin(void **state)
{
    (void)state;
    network = network_new(5);
    config = network_config();
    config.swim.label = span_text("default/shop");
    return 0;
}

static int end(void **state)
{
    (void)state;
    network_free(network);
    for (uint32_t i = 0; i < PODS_MAX; i++) {
        keyring_free(keyrings[i]);
        keyrings[i] = NULL;
    }
    return 0;
}

/* Starts the pods from `first` to `last`, with both seed addresses of the manifests. A NULL key means
 * plaintext. */
static void start(uint32_t first, uint32_t last, const char *key)
{
    for (uint32_t i = first; i <= last; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i);
        keyring_free(keyrings[i]);
        config.swim.keyring = keyrings[i] = key ? keyring_new() : NULL;
        if (key)
            assert_int_equal(keyring_add(keyrings[i], span_text(key)), KEYRING_OK);
        struct host *host = network_start(network, i, name, &config);
        const struct span seeds[] = {span_text("headless"),
                                     span_text(ENDPOINT_TEXT(&network->service))};
        serf_retry_join(host->serf, network->now, seeds, 2,
                        &(struct retry_join){.interval = SECONDS(30), .may_be_balanced = true});
        host_drain(network, host);
    }
}

static void start_cluster(uint32_t last, const char *key)
{
    start(0, last, key);
    network_run(network, SECONDS(30));
    assert_true(network_agrees(network));
}

/* `expected` has a character for each host: N for a refused newcomer, L for a member that is locked
 * out, 1 for one that only a single lost peer refuses, and otherwise a dot. */
static void assert_conflicts_for(uint32_t seconds, const char *expected)
{
    for (uint32_t second = 0; second < seconds; second++) {
        char found[PODS_MAX + 1] = "";
        for (uint32_t i = 0; expected[i]; i++) {
            const struct serf *serf = network->hosts[i].serf;
            found[i] = ".N1L"[serf ? serf_standing_facts(serf).key_conflict : KEY_CONFLICT_NONE];
        }
        assert_string_equal(found, expected);
        network_run(network, SECONDS(1));
    }
}

static void assert_rollout_is_held(const char *before, const char *after)
{
    start_cluster(2, before);
    start(3, 4, after);
    network_run(network, SECONDS(1));
    assert_conflicts_for(60, "...NN");
    assert_int_equal(host_count(&network->hosts[3], STATUS_ALIVE), 2);
    for (uint32_t old = 0; old < 2; old++) {
        host_leave(network, &network->hosts[old]);
        network_run(network, SECONDS(10));
        network_kill(network, &network->hosts[old]);
        assert_conflicts_for(200, "...NN");
    }
    network_kill(network, &network->hosts[2]);
    network_run(network, SECONDS(10));
    assert_conflicts_for(60, ".....");
}

TEST_F(newcomers_with_another_key_yield_until_the_last_old_pod_is_gone, begin, end)
{
    assert_rollout_is_held(old_key, new_key);
}

TEST_F(newcomers_with_a_key_yield_to_a_cluster_without_one, begin, end)
{
    assert_rollout_is_held(NULL, new_key);
}

TEST_F(newcomers_without_a_key_yield_to_a_cluster_with_one, begin, end)
{
    assert_rollout_is_held(old_key, NULL);
}

TEST_F(a_conflict_expires_and_the_time_of_a_lone_newcomer_does_not_count, begin, end)
{
    start_cluster(1, old_key);
    start(2, 2, new_key);
    network_run(network, SECONDS(2 * EXPIRY_S));
    start(3, 3, new_key);
    network_run(network, SECONDS(1));
    assert_conflicts_for(EXPIRY_S - 40, "..NN");
    network_run(network, SECONDS(60));
    assert_conflicts_for(600, "....");
}

TEST_F(a_foreign_pod_behind_a_seed_address_is_no_conflict, begin, end)
{
    config.swim.label = span_text("default/other");
    start(0, 0, old_key);
    config.swim.label = span_text("default/shop");
    start(1, 3, new_key);
    assert_conflicts_for(60, "....");
    network_kill(network, &network->hosts[1]);
    network_kill(network, &network->hosts[2]);
    assert_conflicts_for(300, "....");
}

TEST_F(without_a_label_another_key_may_be_another_cluster, begin, end)
{
    config.swim.label = SPAN_EMPTY;
    start_cluster(1, old_key);
    start(2, 3, new_key);
    assert_conflicts_for(120, "....");
}

TEST_F(a_label_that_is_not_sent_proves_nothing, begin, end)
{
    config.swim.label_mode = LABEL_ACCEPT;
    start_cluster(1, old_key);
    start(2, 3, new_key);
    assert_conflicts_for(120, "....");
}

/* --- a stale seed node --- */

TEST_F(a_new_member_that_joins_an_established_one_does_not_yield_to_a_stale_seed, begin, end)
{
    start_cluster(0, new_key);
    start(1, 1, old_key);
    network_run(network, SECONDS(10));
    start(2, 2, new_key);
    network_run(network, SECONDS(2));
    assert_conflicts_for(60, ".N.");
}

TEST_F(a_new_member_that_joins_the_stale_seed_yields_to_the_others, begin, end)
{
    start_cluster(0, old_key);
    network_cut(network, &network->hosts[0], &(struct host){.number = 1}, true, true);
    network_cut(network, &network->hosts[0], &(struct host){.number = 2}, true, true);
    start(1, 2, new_key);
    network_run(network, SECONDS(60));
    network_heal(network);
    start(3, 3, old_key);
    network_run(network, SECONDS(5));
    assert_conflicts_for(60, "...N");
}

TEST_F(a_newcomer_whose_seeds_are_silent_at_first_still_yields_to_them, begin, end)
{
    start_cluster(1, old_key);
    for (uint32_t old = 0; old < 2; old++)
        network->links[2][old].connects_lost = true;
    start(2, 2, new_key);
    network_run(network, SECONDS(30));
    network_heal(network);
    start(3, 3, new_key);
    network_run(network, SECONDS(5));
    assert_conflicts_for(60, "..NN");
}

/* --- seed nodes that are down --- */

TEST_F(a_newcomer_that_has_waited_for_minutes_still_yields_if_it_meets_another_one_first, begin,
       end)
{
    start_cluster(1, old_key);
    network->service_down = true;
    network->stale_names = &network->hosts[0].endpoint;
    network->stale_name_count = 1;
    network->links[2][0].connects_lost = true;
    start(2, 2, new_key);
    network_run(network, SECONDS(90));
    network_heal(network);
    network->stale_names = nullptr;
    start(3, 3, new_key);
    network_run(network, SECONDS(5));
    assert_conflicts_for(60, "..NN");
}

static bool first_has_stopped_waiting(struct network *)
{
    return serf_standing_facts(network->hosts[0].serf).list != MEMBER_LIST_NOT_JOINED;
}

TEST_F(a_seed_node_that_has_just_stopped_waiting_does_not_yield_to_its_late_peer, begin, end)
{
    start(0, 1, old_key);
    const struct endpoint seeds[] = {network->hosts[0].endpoint, network->hosts[1].endpoint};
    network_kill(network, &network->hosts[1]);
    network->service_down = true;
    network->stale_names = seeds;
    network->stale_name_count = 2;
    assert_true(network_run_until(network, SECONDS(90), first_has_stopped_waiting));
    start(1, 1, new_key);
    network_run(network, SECONDS(1));
    assert_conflicts_for(60, ".N");
}

/* Two members find each other without their only seed node, which then starts with another key. */
static void start_stray_seed_after(uint32_t seconds)
{
    start(0, 0, new_key);
    network_kill(network, &network->hosts[0]);
    network->service_down = true;
    network->stale_names = &network->hosts[0].endpoint;
    network->stale_name_count = 1;
    start(1, 2, old_key);
    host_join(network, &network->hosts[1], ENDPOINT_TEXT(&network->hosts[2].endpoint));
    network_run(network, SECONDS(seconds));
    assert_true(network_agrees(network));
    start(0, 0, new_key);
    network_run(network, SECONDS(10));
}

TEST_F(members_that_have_done_without_their_seed_node_do_not_yield_to_it, begin, end)
{
    start_stray_seed_after(70);
    assert_conflicts_for(120, "...");
}

TEST_F(new_members_yield_to_a_seed_node_that_is_merely_late, begin, end)
{
    start_stray_seed_after(20);
    assert_conflicts_for(120, ".NN");
}

/* Replaces one pod at a time, as each of the steps that encrypt or label a running cluster does. */
static void roll_without_conflict(const char *key)
{
    for (uint32_t i = 0; i < 3; i++) {
        network_kill(network, &network->hosts[i]);
        assert_conflicts_for(20, "...");
        start(i, i, key);
        assert_conflicts_for(20, "...");
    }
    assert_true(network_agrees(network));
}

TEST_F(the_three_steps_that_encrypt_a_running_cluster_cause_no_conflict, begin, end)
{
    start_cluster(2, NULL);
    for (int step = 1; step <= 3; step++) {
        config.swim.verify_outgoing = step >= 2;
        config.swim.verify_incoming = step >= 3;
        roll_without_conflict(new_key);
    }
}

TEST_F(the_three_steps_that_label_a_running_cluster_cause_no_conflict, begin, end)
{
    static const enum label_mode steps[] = {LABEL_ACCEPT, LABEL_SEND, LABEL_STRICT};
    config.swim.label = SPAN_EMPTY;
    start_cluster(2, old_key);
    config.swim.label = span_text("default/shop");
    for (size_t step = 0; step < 3; step++) {
        config.swim.label_mode = steps[step];
        roll_without_conflict(old_key);
    }
}

/* --- a missed rotation --- */

static void change_keys(enum key_operation operation, const char *key)
{
    serf_keys(network->hosts[0].serf, network->now, operation, span_text(key), 0);
    host_drain(network, &network->hosts[0]);
    network_run(network, SECONDS(20));
}

static void cut_off(uint32_t first, uint32_t last)
{
    for (uint32_t inside = first; inside <= last; inside++)
        for (uint32_t outside = 0; outside < first; outside++)
            network_cut(network, &network->hosts[inside], &network->hosts[outside], true, true);
    network_run(network, SECONDS(120));
}

static void finish_rotation_and_heal(void)
{
    change_keys(KEY_INSTALL, new_key);
    change_keys(KEY_USE, new_key);
    change_keys(KEY_REMOVE, old_key);
    network_heal(network);
    network_run(network, SECONDS(35));
}

TEST_F(of_two_members_the_one_that_missed_the_rotation_is_refused_until_it_restarts, begin, end)
{
    start_cluster(1, old_key);
    cut_off(1, 1);
    finish_rotation_and_heal();
    assert_conflicts_for(300, ".1");
    network_kill(network, &network->hosts[1]);
    start(1, 1, new_key);
    assert_conflicts_for(60, "..");
    assert_true(network_agrees(network));
}

TEST_F(a_member_that_has_the_new_key_but_does_not_use_it_is_locked_out, begin, end)
{
    start_cluster(2, old_key);
    change_keys(KEY_INSTALL, new_key);
    cut_off(2, 2);
    finish_rotation_and_heal();
    network_run(network, SECONDS(60)); /* It may first have to declare its peers failed again. */
    assert_conflicts_for(300, "..L");
}

TEST_F(the_pods_of_one_node_are_locked_out_together, begin, end)
{
    start_cluster(4, old_key);
    cut_off(3, 4);
    finish_rotation_and_heal();
    network_run(network, SECONDS(60));
    assert_conflicts_for(300, "...LL");
}

TEST_F(a_partition_without_a_rotation_locks_no_member_out, begin, end)
{
    start_cluster(2, old_key);
    cut_off(2, 2);
    network_heal(network);
    assert_conflicts_for(120, "...");
    assert_true(network_agrees(network));
}

TEST_F(a_member_that_restarts_with_a_wrong_key_does_not_lock_the_majority_out, begin, end)
{
    start_cluster(2, old_key);
    network_kill(network, &network->hosts[2]);
    network_run(network, SECONDS(60));
    start(2, 2, new_key);
    network_run(network, SECONDS(1));
    assert_conflicts_for(600, "..N");
}

TEST_F(the_only_peer_that_restarts_with_a_wrong_key_does_not_lock_the_survivor_out, begin, end)
{
    start_cluster(1, old_key);
    network_kill(network, &network->hosts[1]);
    network_run(network, SECONDS(60));
    start(1, 1, new_key);
    network_run(network, SECONDS(10));
    assert_conflicts_for(600, "1N");
    const struct standing_facts facts = serf_standing_facts(network->hosts[0].serf);
    assert_int_equal(standing_of(&facts).kind, STANDING_ALONE);
}

TEST_F(the_survivor_of_two_is_not_locked_out_by_a_replacement_with_a_stale_key, begin, end)
{
    start_cluster(1, old_key);
    finish_rotation_and_heal();
    network_kill(network, &network->hosts[1]);
    network_run(network, SECONDS(60));
    start(2, 2, old_key);
    network_run(network, SECONDS(1));
    assert_conflicts_for(300, "..N");
}

TEST_F(the_last_old_pod_of_a_rollout_is_not_locked_out_because_of_an_earlier_failure, begin, end)
{
    start_cluster(2, old_key);
    network_kill(network, &network->hosts[2]);
    network_run(network, SECONDS(60));
    start(3, 4, new_key);
    host_leave(network, &network->hosts[1]);
    network_run(network, SECONDS(10));
    network_kill(network, &network->hosts[1]);
    assert_conflicts_for(300, "...NN");
}

TEST_F(a_member_is_locked_out_even_if_it_has_reaped_its_peers, begin, end)
{
    config.reconnect_timeout = SECONDS(60);
    start_cluster(2, old_key);
    cut_off(2, 2);
    finish_rotation_and_heal();
    assert_int_equal(host_count(&network->hosts[2], STATUS_FAILED), 0);
    assert_conflicts_for(300, "..L");
}

TEST_F(a_member_that_nothing_restarts_is_not_locked_out_forever, begin, end)
{
    start_cluster(1, old_key);
    cut_off(1, 1);
    finish_rotation_and_heal();
    network_run(network, SECONDS(EXPIRY_S + 60));
    assert_conflicts_for(600, "..");
}
