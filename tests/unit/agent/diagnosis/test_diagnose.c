/* Tests the diagnosis rules against a fake core, whose member list and counters the tests set. */
#include "unit_test.h"

#include "diagnose.h"
#include "serf_metrics.h"
#include "swim_metrics.h"

#include <stdio.h>

enum { MEMBERS_MAX = 8 };

static struct member_view members[MEMBERS_MAX];
static uint32_t member_count;
static struct swim_metrics swim_counters;
static struct local_health local;
static struct event_loss missed;
static struct findings findings;

/* --- the fake core --- */

void serf_stats(const struct serf *serf, struct serf_stats *stats)
{
    (void)serf;
    *stats = (struct serf_stats){.members = member_count};
}

bool serf_next_member(const struct serf *serf, uint32_t *position, struct member_view *member)
{
    (void)serf;
    if (*position >= member_count)
        return false;
    *member = members[(*position)++];
    return true;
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
    static const struct serf_metrics none;
    (void)serf;
    return &none;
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
        members[i] = (struct member_view){.name = span_make(&"abcdefgh"[i], 1),
                                          .endpoint = address((uint8_t)i),
                                          .status = i < alive ? STATUS_ALIVE : STATUS_FAILED};
    swim_counters = (struct swim_metrics){0};
    local = (struct local_health){0};
}

static void reject_gossip(enum rejection_reason kind, struct endpoint from)
{
    swim_counters.rejections[kind][0] =
        (struct rejection){.from = from, .first = loop_now(), .last = loop_now()};
}

/* Runs the rules, and returns the first finding of this kind or NULL. */
static const struct finding *find(enum finding_kind kind)
{
    static const struct node_metrics node_counters;
    static const struct member_history history;
    findings_fini(&findings);
    diagnose(&(struct diagnose_input){.node_metrics = &node_counters,
                                      .member_history = &history,
                                      .now = 1000,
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

TEST_F(rejected_gossip_from_a_member_is_urgent, NULL, tear_down)
{
    make_cluster(3, 0);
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
    local = (struct local_health){.unsaved_keyring = "disk full"};
    assert_finding(FINDING_FILE_UNSAVED, true, "The keyring file lacks changes: disk full");
    local = (struct local_health){.unsaved_tags = "disk full"};
    assert_finding(FINDING_FILE_UNSAVED, true, "The tags file lacks changes: disk full");
    local = (struct local_health){.unsaved_snapshot = "disk full"};
    assert_finding(FINDING_FILE_UNSAVED, true, "The snapshot lacks changes: disk full");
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
    missed = (struct event_loss){0};
}
