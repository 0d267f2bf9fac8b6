/* Tests the diagnosis rules against a fake core, whose member list and counters the tests set. */
#include "unit_test.h"

#include "clock_findings.h"
#include "diagnose.h"
#include "protocol_version.h"
#include "serf_metrics.h"
#include "swim_metrics.h"

#include <stdio.h>

enum { MEMBERS_MAX = 26 };

static struct member_view members[MEMBERS_MAX];
static uint32_t member_count;
static struct swim_metrics swim_counters;
static struct serf_metrics serf_counters;
static const char *join_failure;
static uint64_t join_failing_since;
static bool is_rejoining;
static uint32_t missing_count;
static struct local_health local;
static struct event_loss missed;
static struct findings findings;

/* --- the fake core --- */

void serf_stats(const struct serf *serf, struct serf_stats *stats)
{
    (void)serf;
    *stats = (struct serf_stats){.members = member_count};
    for (uint32_t i = 0; i < member_count; i++)
        stats->failed += members[i].status == STATUS_FAILED;
}

bool serf_next_member(const struct serf *serf, uint32_t *position, struct member_view *member)
{
    (void)serf;
    if (*position >= member_count)
        return false;
    *member = members[(*position)++];
    return true;
}

bool serf_find_member(const struct serf *serf, struct span name, struct member_view *member)
{
    for (uint32_t position = 0; serf_next_member(serf, &position, member);)
        if (span_equal(member->name, name))
            return true;
    return false;
}

bool serf_coordinate(const struct serf *serf, struct span name, struct coordinate *coordinate)
{
    (void)serf;
    (void)name;
    (void)coordinate;
    return false;
}

const struct swim_metrics *serf_swim_metrics(const struct serf *serf)
{
    (void)serf;
    return &swim_counters;
}

const struct serf_metrics *serf_metrics(const struct serf *serf)
{
    (void)serf;
    return &serf_counters;
}

const char *serf_join_failure(const struct serf *serf, uint64_t *since)
{
    (void)serf;
    *since = join_failing_since;
    return join_failure;
}

bool serf_next_refusing_seed(const struct serf *serf, uint32_t *position, struct endpoint *address,
                             uint64_t *since)
{
    (void)serf;
    (void)position;
    (void)address;
    (void)since;
    return false;
}

bool serf_next_foreign_seed(const struct serf *serf, uint32_t *position, struct foreign_seed *seed)
{
    (void)serf;
    (void)position;
    (void)seed;
    return false;
}

bool serf_next_missing_member(const struct serf *serf, uint32_t *position, struct span *name)
{
    (void)serf;
    *name = span_make(&"xyz"[*position], 1);
    return (*position)++ < missing_count;
}

bool serf_is_rejoining(const struct serf *serf)
{
    (void)serf;
    return is_rejoining;
}

/* --- helpers --- */

static struct endpoint address(uint8_t last)
{
    return (struct endpoint){.address = {10, 0, 0, last}, .address_size = 4, .port = 7946};
}

/* Starts over with the members "a", "b", ... at 10.0.0.0, 10.0.0.1, ..., the live ones first. */
static void make_cluster(uint32_t alive, uint32_t failed)
{
    member_count = alive + failed;
    for (uint32_t i = 0; i < member_count; i++)
        members[i] = (struct member_view){.name = span_make(&"abcdefghijklmnopqrstuvwxyz"[i], 1),
                                          .endpoint = address((uint8_t)i),
                                          .status = i < alive ? STATUS_ALIVE : STATUS_FAILED};
    swim_counters = (struct swim_metrics){};
    serf_counters = (struct serf_metrics){};
    local = (struct local_health){.standing = {STANDING_CONNECTED, STANDING_HAS_PEERS}};
    is_rejoining = false;
    missing_count = 0;
}

static void reject_gossip(enum rejection_reason kind, struct endpoint from)
{
    swim_counters.rejections[kind][0] = (struct rejection){
        .from = from, .first = loop_now(), .last = loop_now(), .count = 1, .confirmed = true};
}

static void set_age(uint32_t member, uint64_t seconds)
{
    members[member].age = seconds * NANOSECONDS_PER_S;
}

static void sample_clock(uint8_t member, int ahead, bool verified)
{
    uint64_t now = loop_now();
    struct peer_clock *sample = &serf_counters.peer_clocks[member];
    *sample =
        (struct peer_clock){address(member), (uint64_t)(unix_time_of(now) + ahead), now, verified};
    sample->peer.port = 0;
}

/* Puts 24 members into the racks r1 to r4, and fails this many in each of r2 and r4. */
static void fail_in_two_racks(uint32_t failed)
{
    static const char *const metas[] = {"\xff\x81\xa4rack\xa2r1", "\xff\x81\xa4rack\xa2r2",
                                        "\xff\x81\xa4rack\xa2r3", "\xff\x81\xa4rack\xa2r4"};
    make_cluster(24, 0);
    for (uint32_t i = 0; i < 24; i++) {
        members[i].meta = span_text(metas[i / 6]);
        if (i / 6 % 2 == 1 && i % 6 < failed)
            members[i].status = STATUS_FAILED;
    }
}

/* Runs the rules, and returns the first finding of this kind or NULL. */
static const struct finding *find(enum finding_kind kind)
{
    static const struct node_metrics node_counters;
    static const struct member_history history;
    findings_fini(&findings);
    diagnose(&(struct diagnose_input){.node_metrics = &node_counters,
                                      .member_history = &history,
                                      .census = &(struct service_census){},
                                      .node_name = span_text("a"),
                                      .now = 100000,
                                      .probe_interval = NANOSECONDS_PER_S,
                                      .local = local,
                                      .missed = missed},
             &findings);
    for (size_t i = 0; i < findings.count; i++)
        if (findings.items[i].kind == kind)
            return &findings.items[i];
    return NULL;
}

static void assert_finding(enum finding_kind kind, bool urgent, const char *what)
{
    const struct finding *finding = find(kind);
    assert_non_null(finding);
    assert_string_equal(finding->what, what);
    assert_int_equal(finding->urgent, urgent);
}

static int tear_down(void **state)
{
    (void)state;
    findings_fini(&findings);
    return 0;
}

/* --- tests --- */

TEST_F(a_healthy_cluster_has_no_findings, NULL, tear_down)
{
    make_cluster(3, 0);
    assert_null(find(FINDING_ALONE));
    assert_int_equal(findings.count, 0);
}

TEST_F(a_cut_names_the_network_policy_unless_it_is_presumed_for_lack_of_a_witness, NULL, tear_down)
{
    for (uint32_t alive = 1; alive <= 5; alive += 4) { /* with a partition's finding, and without */
        make_cluster(alive, 2);
        local.standing = (struct standing){STANDING_APART, STANDING_CUT_OFF};
        local.unreachable_api_server = "10.96.0.1:443";
        const char *fix = find(FINDING_CUT_OFF)->fix;
        assert_true(fix && strstr(fix, "NetworkPolicy") && strstr(fix, "delete this pod"));
        local.presumes_cut = true;
        fix = find(FINDING_CUT_OFF)->fix;
        assert_true(fix && strstr(fix, "`serf force-leave NAME` for each, and jobs resume"));
    }
}

TEST_F(losing_exactly_half_of_the_members_is_a_partition, NULL, tear_down)
{
    make_cluster(3, 3);
    assert_finding(FINDING_CUT_OFF, true, "This agent lost 3 of 5 other members");
}

TEST_F(losing_fewer_than_half_of_the_members_is_not_a_partition, NULL, tear_down)
{
    make_cluster(4, 3);
    assert_null(find(FINDING_CUT_OFF));
    assert_finding(FINDING_FAILED, true, "3 members failed");
}

TEST_F(four_failed_probes_in_a_row_suggest_isolation, NULL, tear_down)
{
    make_cluster(6, 0);
    swim_counters.probes_unanswered = 3;
    assert_null(find(FINDING_CUT_OFF));
    swim_counters.probes_unanswered = 4;
    assert_non_null(find(FINDING_CUT_OFF));
}

TEST_F(rejected_gossip_from_a_foreign_node_is_not_urgent, NULL, tear_down)
{
    make_cluster(3, 0);
    reject_gossip(REJECTED_KEY, address(99));
    reject_gossip(REJECTED_LABEL, address(99));
    assert_finding(FINDING_KEY_DIFFERS, false, "Gossip with 10.0.0.99:7946 can't be decrypted");
    assert_finding(FINDING_LABEL_DIFFERS, false,
                   "Gossip with 10.0.0.99:7946 has no label or that of another cluster");
}

TEST_F(a_peer_that_is_rejected_in_both_directions_counts_once, NULL, tear_down)
{
    make_cluster(1, 0);
    struct rejection *rejections = swim_counters.rejections[REJECTED_KEY];
    reject_gossip(REJECTED_KEY, address(99));
    rejections[1] = rejections[0];
    rejections[0].from.port = 0; /* an incoming stream */
    assert_finding(FINDING_KEY_DIFFERS, false, "Gossip with 10.0.0.99:7946 can't be decrypted");
    rejections[1].last = 0;
    assert_finding(FINDING_KEY_DIFFERS, false, "Gossip with 10.0.0.99 can't be decrypted");
}

TEST_F(rejected_gossip_from_a_member_is_urgent, NULL, tear_down)
{
    make_cluster(3, 0);
    set_age(1, 100);
    reject_gossip(REJECTED_KEY, address(1));
    assert_finding(FINDING_KEY_DIFFERS, true, "Gossip with b can't be decrypted");
}

TEST_F(a_key_mismatch_comes_before_the_failure_that_it_causes, NULL, tear_down)
{
    make_cluster(3, 1);
    reject_gossip(REJECTED_KEY, address(3));
    assert_non_null(find(FINDING_FAILED));
    assert_int_equal(findings.items[0].kind, FINDING_KEY_DIFFERS);
}

TEST_F(each_unsaved_state_file_is_an_urgent_finding, NULL, tear_down)
{
    make_cluster(3, 0);
    static const char *const files[] = {"keyring file", "tags file", "snapshot", "maintenance file",
                                        "versions file"};
    for (enum state_file_kind kind = 0; kind < STATE_FILE_KINDS; kind++) {
        char what[64];
        local = (struct local_health){.standing = {STANDING_CONNECTED, STANDING_HAS_PEERS}};
        local.unsaved.reasons[kind] = "disk full";
        snprintf(what, sizeof what, "The %s could not be saved: disk full", files[kind]);
        assert_finding(FINDING_FILE_UNSAVED, true, what);
        assert_string_equal(find(FINDING_FILE_UNSAVED)->subject, state_file_kind_info(kind)->name);
        assert_string_equal(find(FINDING_FILE_UNSAVED)->reason, "disk full");
    }
}

TEST_F(an_unusable_keyring_source_is_an_urgent_finding, NULL, tear_down)
{
    make_cluster(3, 0);
    assert_null(find(FINDING_STALE_KEYRING_SOURCE));
    local.keyring_source_problem = "no such file";
    assert_finding(FINDING_STALE_KEYRING_SOURCE, true,
                   "A member that starts from keyring_source could not join: no such file");
    assert_string_equal(find(FINDING_STALE_KEYRING_SOURCE)->reason, "no such file");
}

TEST(missed_events_are_reported_until_the_last_loss_is_ten_minutes_old)
{
    make_cluster(3, 0);
    event_loss_add(&missed, 3, loop_now());
    event_loss_add(&missed, 4, loop_now());
    assert_string_equal(find(FINDING_EVENTS_MISSED)->what,
                        "This agent missed at least 7 user events");
    event_loss_add(&missed, 1, missed.last + EVENT_LOSS_REPORTED_NS + 1);
    assert_int_equal(missed.count, 1);
    missed.last = loop_now() - EVENT_LOSS_REPORTED_NS - 1;
    assert_null(find(FINDING_EVENTS_MISSED));
    missed = (struct event_loss){};
}

TEST_F(failures_that_accumulate_are_no_partition_and_the_newest_comes_first, NULL, tear_down)
{
    make_cluster(3, 9);
    for (uint32_t i = 4; i < 12; i++)
        set_age(i, i * 100);
    assert_null(find(FINDING_CUT_OFF));
    assert_int_equal(findings.count, 2);
    assert_string_equal(findings.items[0].what, "d failed");
    assert_string_equal(findings.items[1].what, "8 members failed");
}

TEST_F(a_partition_is_relative_to_the_cluster_at_that_time, NULL, tear_down)
{
    make_cluster(4, 1);
    set_age(4, 300);
    for (uint32_t i = 1; i < 4; i++)
        members[i].status = STATUS_LEFT;
    assert_null(find(FINDING_CUT_OFF));
    for (uint32_t i = 1; i < 4; i++)
        set_age(i, 400);
    assert_finding(FINDING_CUT_OFF, true, "This agent lost the only other member");
}

TEST_F(an_agent_that_has_left_still_counts_itself_as_a_survivor, NULL, tear_down)
{
    make_cluster(1, 1);
    members[0].status = STATUS_LEFT;
    assert_finding(FINDING_CUT_OFF, true, "This agent lost the only other member");
    make_cluster(2, 3);
    members[0].status = STATUS_LEFT;
    assert_finding(FINDING_CUT_OFF, true, "This agent lost 3 of 4 other members");
}

TEST_F(old_failures_do_not_count_toward_a_partition, NULL, tear_down)
{
    make_cluster(2, 6);
    for (uint32_t i = 5; i < 8; i++)
        set_age(i, i * 1000);
    assert_finding(FINDING_CUT_OFF, true, "This agent lost 3 of 4 other members");
    for (uint32_t i = 2; i < 5; i++)
        set_age(i, 3601);
    assert_null(find(FINDING_CUT_OFF));
}

TEST_F(failed_racks_come_before_the_partition, NULL, tear_down)
{
    fail_in_two_racks(6);
    assert_finding(FINDING_CUT_OFF, true, "This agent lost 12 of 23 other members");
    assert_string_equal(findings.items[0].what, "rack=r2: all 6 members failed");
    assert_string_equal(findings.items[1].what, "rack=r4: all 6 members failed");
}

TEST_F(failures_that_are_concentrated_in_racks_are_counted_by_rack, NULL, tear_down)
{
    fail_in_two_racks(4);
    assert_finding(FINDING_FAILED, true, "8 members failed, by rack: 4 in r2, 4 in r4");
    fail_in_two_racks(2);
    assert_finding(FINDING_FAILED, true, "4 members failed");
}

TEST_F(an_isolated_agent_does_not_suggest_removing_members, NULL, tear_down)
{
    make_cluster(5, 1);
    assert_non_null(strstr(find(FINDING_FAILED)->fix, "force-leave"));
    swim_counters.probes_unanswered = PROBES_UNANSWERED_ISOLATED;
    assert_null(strstr(find(FINDING_FAILED)->fix, "force-leave"));
    assert_int_equal(findings.items[0].kind, FINDING_CUT_OFF);
    make_cluster(1, 3);
    assert_null(strstr(find(FINDING_FAILED)->fix, "force-leave"));
}

TEST_F(a_duplicate_name_must_be_confirmed_and_ends_with_its_holder, NULL, tear_down)
{
    struct rejection *rejection = &swim_counters.rejections[REJECTED_NAME][0];
    make_cluster(3, 0);
    reject_gossip(REJECTED_NAME, address(99));
    rejection->member = address(1);
    assert_non_null(find(FINDING_NAME_TAKEN));
    rejection->confirmed = false;
    assert_null(find(FINDING_NAME_TAKEN));
    rejection->confirmed = true;
    members[1].endpoint = address(99);
    assert_null(find(FINDING_NAME_TAKEN));
}

TEST_F(stray_packets_are_reported_only_if_they_keep_coming, NULL, tear_down)
{
    struct rejection *rejection = &swim_counters.rejections[REJECTED_KEY][0];
    make_cluster(3, 0);
    reject_gossip(REJECTED_KEY, address(99));
    rejection->confirmed = false;
    assert_null(find(FINDING_KEY_DIFFERS));
    rejection->count = 3;
    assert_non_null(find(FINDING_KEY_DIFFERS));
}

TEST_F(a_key_mismatch_ends_when_the_member_leaves, NULL, tear_down)
{
    make_cluster(3, 0);
    reject_gossip(REJECTED_KEY, address(1));
    swim_counters.rejections[REJECTED_KEY][0].last -= NANOSECONDS_PER_S;
    members[1].status = STATUS_LEFT;
    assert_null(find(FINDING_KEY_DIFFERS));
}

TEST_F(a_key_mismatch_ends_when_the_sender_joins, NULL, tear_down)
{
    make_cluster(3, 0);
    reject_gossip(REJECTED_KEY, address(1));
    swim_counters.rejections[REJECTED_KEY][0].last -= 5 * NANOSECONDS_PER_S;
    set_age(1, 100);
    assert_non_null(find(FINDING_KEY_DIFFERS));
    set_age(1, 1);
    assert_null(find(FINDING_KEY_DIFFERS));
}

TEST_F(a_foreign_node_is_reported_until_it_has_missed_two_of_its_attempts, NULL, tear_down)
{
    struct rejection *rejection = &swim_counters.rejections[REJECTED_LABEL][0];
    make_cluster(3, 0);
    reject_gossip(REJECTED_LABEL, address(99));
    rejection->last -= 45 * NANOSECONDS_PER_S;
    rejection->longest_pause = 30 * NANOSECONDS_PER_S;
    assert_non_null(find(FINDING_LABEL_DIFFERS));
    rejection->longest_pause = 5 * NANOSECONDS_PER_S;
    assert_null(find(FINDING_LABEL_DIFFERS));
}

TEST_F(the_address_of_a_crashed_member_may_be_reused, NULL, tear_down)
{
    make_cluster(3, 0);
    members[2].endpoint = address(1);
    set_age(1, 1000);
    set_age(2, 5);
    assert_null(find(FINDING_ADDRESS_TAKEN));
    set_age(2, 20);
    assert_non_null(find(FINDING_ADDRESS_TAKEN));
    members[1].is_suspect = true;
    assert_null(find(FINDING_ADDRESS_TAKEN));
    set_age(2, 200);
    assert_non_null(find(FINDING_ADDRESS_TAKEN));
}

TEST_F(an_address_is_taken_if_the_member_that_failed_there_is_heard_from_elsewhere, NULL, tear_down)
{
    make_cluster(2, 1);
    members[2].endpoint = address(1);
    assert_null(find(FINDING_ADDRESS_TAKEN));
    swim_counters.paths.items[swim_counters.paths.count++] =
        (struct path_problem){.fault = PATH_UNREACHABLE,
                              .name = members[2].name,
                              .address = address(1),
                              .source = address(2)};
    assert_non_null(find(FINDING_ADDRESS_TAKEN));
}

TEST_F(a_restarted_agent_gets_time_to_find_the_members_of_its_snapshot, NULL, tear_down)
{
    make_cluster(1, 0);
    join_failure = NULL;
    local.standing = (struct standing){STANDING_JOINING, STANDING_SEEKING};
    is_rejoining = true;
    assert_null(find(FINDING_ALONE));
    set_age(0, 6);
    assert_non_null(find(FINDING_ALONE));
}

TEST_F(an_agent_that_waits_for_the_cluster_that_it_left_says_so, NULL, tear_down)
{
    make_cluster(1, 0);
    join_failure = NULL;
    local.standing = (struct standing){STANDING_JOINING, STANDING_SEEKING};
    is_rejoining = false;
    set_age(0, 29);
    assert_null(find(FINDING_ALONE));
    set_age(0, 30);
    assert_finding(FINDING_ALONE, false, "This agent has not found its cluster");
}

TEST_F(members_of_the_snapshot_are_missing_if_they_do_not_return_in_30_seconds, NULL, tear_down)
{
    make_cluster(2, 0);
    missing_count = 1;
    set_age(0, 29);
    assert_null(find(FINDING_MISSING));
    set_age(0, 30);
    assert_finding(FINDING_MISSING, true, "x has not returned after a restart of the cluster");
    missing_count = 0;
    assert_null(find(FINDING_MISSING));
}

TEST_F(a_skew_that_is_not_sampled_again_is_reported_for_less_than_a_minute, NULL, tear_down)
{
    make_cluster(5, 0);
    for (uint8_t member = 1; member < 5; member++)
        sample_clock(member, member > 2 ? 330 : 0, true);
    serf_counters.peer_clocks[3].at -= NANOSECONDS_PER_MINUTE;
    assert_finding(FINDING_CLOCK_OFF, false, "The clock of e is 5 min ahead");
    assert_int_equal(findings.count, 1);
}

TEST_F(only_watchers_and_outvoted_members_sample_clocks_again, NULL, tear_down)
{
    struct endpoint doubtful[PEER_CLOCKS];
    make_cluster(5, 0);
    for (uint8_t member = 1; member < 5; member++)
        sample_clock(member, member > 2 ? 330 : 0, true);
    assert_int_equal(diagnose_doubtful_clocks(NULL, true, doubtful), 2);
    assert_int_equal(diagnose_doubtful_clocks(NULL, false, doubtful), 0);
    sample_clock(2, 330, true);
    assert_int_equal(diagnose_doubtful_clocks(NULL, false, doubtful), 3);
}

TEST_F(a_clock_sample_that_may_be_delayed_is_repeated_instead_of_reported, NULL, tear_down)
{
    struct endpoint doubtful[PEER_CLOCKS], expected = address(1);
    make_cluster(3, 0);
    sample_clock(2, 0, true);
    assert_int_equal(diagnose_doubtful_clocks(NULL, true, doubtful), 0);
    sample_clock(1, -200, false);
    assert_null(find(FINDING_CLOCK_OFF));
    assert_int_equal(diagnose_doubtful_clocks(NULL, true, doubtful), 1);
    assert_true(endpoint_equal(&doubtful[0], &expected));
    sample_clock(1, -200, true);
    assert_finding(FINDING_CLOCK_OFF, false, "The clock of b is 3 min behind");
}

TEST_F(the_local_clock_counts_toward_the_majority, NULL, tear_down)
{
    make_cluster(4, 0);
    sample_clock(1, 0, true);
    sample_clock(2, 330, true);
    assert_finding(FINDING_CLOCK_OFF, false, "The clock of c is 5 min ahead");
    sample_clock(3, 330, true);
    assert_finding(FINDING_CLOCK_OFF, false, "The clocks of this machine and of c differ by 5 min");
    sample_clock(1, 330, true);
    assert_finding(FINDING_CLOCK_OFF, false, "The clock of this machine is 5 min behind");
}

TEST_F(a_wrong_clock_ends_with_its_member, NULL, tear_down)
{
    make_cluster(3, 0);
    sample_clock(2, 330, true);
    members[2].status = STATUS_LEFT;
    assert_null(find(FINDING_CLOCK_OFF));
}

TEST_F(being_alone_is_a_finding_only_if_joins_keep_failing, NULL, tear_down)
{
    make_cluster(1, 0);
    assert_null(find(FINDING_ALONE));
    local.standing = (struct standing){STANDING_JOINING, STANDING_SEEKING};
    join_failure = "connection refused";
    join_failing_since = loop_now();
    assert_null(find(FINDING_ALONE));
    join_failing_since -= 6 * NANOSECONDS_PER_S;
    assert_finding(FINDING_ALONE, true, "This agent cannot join its cluster: connection refused");
}

TEST_F(programs_that_embed_serf_are_not_an_unfinished_upgrade, NULL, tear_down)
{
    make_cluster(2, 0);
    members[0].versions[VSN_DELEGATE_CURRENT] = 5;
    members[1].versions[VSN_DELEGATE_CURRENT] = 4;
    assert_null(find(FINDING_VERSIONS_MIXED));
    members[1].in_overlay = true;
    assert_non_null(find(FINDING_VERSIONS_MIXED));
}

TEST_F(a_clock_at_an_unknown_address_is_reported_unless_a_member_explains_it, NULL, tear_down)
{
    make_cluster(3, 0);
    sample_clock(1, 0, true);
    sample_clock(9, 330, false);
    assert_finding(FINDING_CLOCK_OFF, false, "The clock of 10.0.0.9 is 5 min ahead");
    sample_clock(2, 330, true);
    assert_finding(FINDING_CLOCK_OFF, false, "The clock of c is 5 min ahead");
    assert_int_equal(findings.count, 1);
}

static void doubt_the_address(void)
{
    local.address = (struct address_doubt){.kind = ADDRESS_DOUBT_OTHER_NETWORK,
                                           .address = {{192, 168, 1, 5}, 4, 0},
                                           .seed = address(2),
                                           .source = address(1),
                                           .bind = "10.0.0.0/24"};
}

TEST_F(a_doubtful_address_is_reported_once_a_member_fails, NULL, tear_down)
{
    make_cluster(3, 0);
    doubt_the_address();
    assert_null(find(FINDING_ADVERTISE_UNREACHABLE));
    members[2].status = STATUS_FAILED;
    assert_null(find(FINDING_ADVERTISE_UNREACHABLE)); /* it failed before this agent joined */
    serf_counters.failed = 1;
    assert_finding(FINDING_ADVERTISE_UNREACHABLE, true,
                   "a seems unreachable: it advertises 192.168.1.5, but its route to the seed node "
                   "10.0.0.2 leaves from 10.0.0.1 (set `bind` to 10.0.0.0/24)");
    assert_string_equal(find(FINDING_FAILED)->fix, "Correct the address of this agent first.");
}

TEST_F(a_failure_is_not_blamed_on_an_address_that_members_have_answered_at, NULL, tear_down)
{
    for (uint32_t answering = 1; answering <= 2; answering++) {
        make_cluster(2, 1);
        doubt_the_address();
        members[answering].answered = true;
        serf_counters.failed = 3;
        assert_null(find(FINDING_ADVERTISE_UNREACHABLE));
    }
}

TEST_F(an_address_stays_proven_after_the_only_peer_has_restarted, NULL, tear_down)
{
    make_cluster(1, 1);
    doubt_the_address();
    serf_counters.failed = 2;
    swim_counters.round_trip_sum = NANOSECONDS_PER_MS;
    assert_null(find(FINDING_ADVERTISE_UNREACHABLE));
}

TEST_F(an_unreachable_agent_with_a_loopback_bind_is_told_to_change_that, NULL, tear_down)
{
    make_cluster(2, 0);
    local.address = (struct address_doubt){.kind = ADDRESS_DOUBT_LOOPBACK,
                                           .address = {{127, 0, 0, 1}, 4, 0},
                                           .seed = address(1),
                                           .setting = "bind"};
    swim_counters.paths.items[swim_counters.paths.count++] = (struct path_problem){
        .fault = PATH_UNREACHABLE, .name = span_text("b"), .address = address(1), .is_local = true};
    assert_finding(FINDING_ADVERTISE_UNREACHABLE, true,
                   "a is unreachable: `bind` selects the loopback address 127.0.0.1, but the seed "
                   "node 10.0.0.1 is on another machine");
    assert_null(strstr(findings.items[0].fix, "advertise"));
    assert_int_equal(findings.count, 1);
}
