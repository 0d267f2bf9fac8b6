/* Tests the service census, and the findings and the report that follow from it, against a fake
 * core and a clock that the tests set. */
#include "support.h"

#include "service_findings.h"
#include "service_report.h"

#include <stdio.h>

enum { MEMBERS_MAX = 6, UNIX_START = 100000 };

/* The local member is "a". */
static struct member_view members[MEMBERS_MAX];
static uint8_t metas[MEMBERS_MAX][META_SIZE_MAX];
static uint32_t changed_at[MEMBERS_MAX], member_count;
static uint32_t now; /* seconds since the agent started */
static struct member_history history;
static struct local_services local;
static struct text_map expectations;
static bool has_expectations;
static struct service_census census;
static struct findings findings;

bool serf_next_member(const struct serf *serf, uint32_t *position, struct member_view *member)
{
    (void)serf;
    if (*position >= member_count)
        return false;
    *member = members[*position];
    member->age = (now - changed_at[(*position)++]) * NANOSECONDS_PER_S;
    return true;
}

bool serf_find_member(const struct serf *serf, struct span name, struct member_view *member)
{
    for (uint32_t position = 0; serf_next_member(serf, &position, member);)
        if (span_equal(member->name, name))
            return true;
    return false;
}

int64_t unix_time_of(uint64_t time)
{
    return (int64_t)(time / NANOSECONDS_PER_S);
}

/* Sets a member, whose tags are written as in "svc:db=1:passing health=failing". */
static void set(char name, enum member_status status, const char *tags)
{
    uint32_t index = (uint32_t)(name - 'a');
    uint8_t *meta = metas[index], *end = meta + 2;
    meta[0] = 0xff;
    meta[1] = 0x80;
    for (size_t size, strings = 0; (size = strcspn(tags, "= ")) > 0; strings++) {
        meta[1] += strings % 2;
        *end++ = (uint8_t)(0xa0 + size);
        memcpy(end, tags, size);
        end += size;
        tags += size + (tags[size] != '\0');
    }
    if (index >= member_count || members[index].status != status)
        changed_at[index] = now;
    member_count = index < member_count ? member_count : index + 1;
    members[index] = (struct member_view){.name = span_make(&"abcdef"[index], 1),
                                          .status = status,
                                          .meta = span_make(meta, (size_t)(end - meta))};
}

/* Lets time pass, evaluates, and compares the findings. Urgent ones begin with "!". */
static void expect_after(uint32_t seconds, const char *expected)
{
    BUFFER(text, 4096);
    now += seconds;
    assert_true(service_census_take(
        &census, &(struct census_input){.history = &history,
                                        .node_name = span_text("a"),
                                        .local = local,
                                        .expected = has_expectations ? &expectations : NULL,
                                        .now = (UNIX_START + now) * NANOSECONDS_PER_S,
                                        .uptime = now * NANOSECONDS_PER_S,
                                        .unix_now = UNIX_START + now}));
    findings_fini(&findings);
    find_service_problems(&(struct diagnose_input){.census = &census,
                                                   .node_name = span_text("a"),
                                                   .local.services = local},
                          &findings);
    for (size_t i = 0; i < findings.count; i++)
        buffer_printf(&text, "%s%s%s", i > 0 ? "\n" : "", findings.items[i].urgent ? "!" : "",
                      findings.items[i].what);
    assert_string_equal(buffer_text(&text), expected);
}

/* `quoted` is JSON that is written with single quotes. */
static void expect_report(const char *quoted)
{
    BUFFER(out, 4096);
    struct json_writer json = json_writer_make(&out, JSON_STYLE_COMPACT);
    service_report_write(&census, LEVEL_HEALTHY, &json);
    for (size_t i = 0; i < out.size; i++)
        out.data[i] = out.data[i] == '"' ? '\'' : out.data[i];
    assert_contains(buffer_text(&out), quoted);
}

/* Starts with an agent that has been running for a while, and two healthy databases. */
static int set_up(void **state)
{
    (void)state;
    now = member_count = 0;
    local = (struct local_services){};
    set('a', STATUS_ALIVE, "");
    set('b', STATUS_ALIVE, "svc:db=1:passing");
    set('c', STATUS_ALIVE, "svc:db=1:passing");
    expect_after(100, "");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    findings_fini(&findings);
    service_census_fini(&census);
    member_history_fini(&history);
    text_map_fini(&expectations);
    has_expectations = false;
    return 0;
}

/* --- what is missing --- */

TEST_F(a_service_whose_members_are_gone_is_down_after_30_seconds, set_up, tear_down)
{
    set('b', STATUS_LEFT, "svc:db=1:passing");
    set('c', STATUS_FAILED, "svc:db=1:passing");
    expect_after(1, "");
    expect_report("'name':'db','state':'down','instances':2,'healthy':0,'members':[],"
                  "'detail':'1 down, 1 left the cluster'");
    expect_after(29, "");
    expect_after(1, "!Service db has no healthy instance: c failed, b left the cluster");
    assert_int_equal(findings.items[0].kind, FINDING_SERVICE_DOWN);
    assert_int_equal(findings.items[0].members.name_count, 2);
    set('b', STATUS_ALIVE, "svc:db=1:passing");
    expect_after(1, "");
}

TEST_F(each_outage_gets_its_own_30_seconds, set_up, tear_down)
{
    member_count = 2;
    for (int restart = 0; restart < 3; restart++) {
        set('b', STATUS_LEFT, "svc:db=1:passing");
        expect_after(1, "");
        expect_after(20, "");
        set('b', STATUS_ALIVE, "svc:db=1:passing");
        expect_after(1, "");
    }
}

TEST_F(maintenance_before_the_departure_marks_it_as_intended, set_up, tear_down)
{
    set('b', STATUS_LEFT, "svc:db=1:maint");
    set('c', STATUS_FAILED, "svc:db=1:passing serf:maint=on");
    expect_after(1, "");
    expect_after(60, "");
    assert_int_equal(census.service_count, 0);
}

TEST_F(a_service_that_is_wholly_in_maintenance_is_not_down, set_up, tear_down)
{
    set('b', STATUS_ALIVE, "svc:db=1:maint");
    set('c', STATUS_ALIVE, "svc:db=1:passing serf:maint=disk");
    expect_after(1, "Service db is in maintenance on b\nc is in maintenance: disk");
    expect_after(60, "Service db is in maintenance on b\nc is in maintenance: disk");
    expect_report("'state':'maintenance','instances':0,'healthy':0");
}

TEST_F(maintenance_after_a_scale_down_is_not_an_outage, set_up, tear_down)
{
    set('c', STATUS_LEFT, "svc:db=1:passing");
    expect_after(1, "");
    set('b', STATUS_ALIVE, "svc:db=1:maint");
    expect_after(1, "Service db is in maintenance on b");
    expect_after(60, "Service db is in maintenance on b");
    expect_report("'state':'maintenance','instances':0");
    set('b', STATUS_LEFT, "svc:db=1:maint");
    expect_after(1, "");
    expect_after(60, "");
    assert_int_equal(census.service_count, 0);
}

TEST_F(maintenance_after_a_failure_is_not_an_outage, set_up, tear_down)
{
    set('c', STATUS_FAILED, "svc:db=1:passing");
    expect_after(1, "");
    expect_report("'state':'degraded','instances':2");
    set('b', STATUS_LEFT, "svc:db=1:maint");
    expect_after(1, "");
    expect_after(60, "");
    assert_int_equal(census.service_count, 0);
}

TEST_F(a_failure_after_maintenance_is_an_outage_unless_the_member_is_covered, set_up, tear_down)
{
    set('b', STATUS_LEFT, "svc:db=1:maint");
    expect_after(1, "");
    now++;
    set('c', STATUS_FAILED, "svc:db=1:passing");
    expect_after(1, "");
    expect_report("'level':'warning'");
    expect_after(30, "!Service db has no healthy instance: c failed");
    expect_report("'level':'urgent'");
    members[2].is_covered = true;
    expect_after(1, "");
}

TEST_F(maintenance_that_was_found_in_place_does_not_excuse_a_failure, set_up, tear_down)
{
    now += 100;
    expect_after(1, "");
    set('d', STATUS_ALIVE, "svc:web=1:maint");
    set('e', STATUS_FAILED, "svc:web=1:passing");
    changed_at[4] = now - 50;
    expect_after(1, "Service web is in maintenance on d");
    expect_report("{'name':'web','state':'down'");
    expect_after(1, "Service web is in maintenance on d");
    expect_report("{'name':'web','state':'down'");

    set('d', STATUS_ALIVE, "svc:web=1:passing");
    expect_after(1, "");
    set('d', STATUS_ALIVE, "svc:web=1:maint");
    expect_after(1, "Service web is in maintenance on d");
    expect_report("{'name':'web','state':'maintenance'");
}

TEST_F(maintenance_that_was_found_in_place_still_excuses_an_earlier_leave, set_up, tear_down)
{
    set('d', STATUS_LEFT, "svc:web=1:passing");
    expect_after(1, "");
    set('e', STATUS_ALIVE, "svc:web=1:maint");
    expect_after(1, "Service web is in maintenance on e");
    expect_report("{'name':'web','state':'maintenance'");
}

TEST_F(a_leave_whose_last_tags_are_missing_counts_as_drained, set_up, tear_down)
{
    set('c', STATUS_LEFT, "svc:db=1:passing");
    expect_after(1, "");
    set('b', STATUS_LEFT, "svc:db=1:passing");
    members[1].missed_tags = true;
    expect_after(1, "");
    expect_after(60, "");
    assert_int_equal(census.service_count, 0);
}

TEST_F(earlier_maintenance_does_not_excuse_the_loss_of_the_last_instance, set_up, tear_down)
{
    set('b', STATUS_LEFT, "svc:db=1:maint");
    expect_after(1, "");
    now++;
    set('c', STATUS_LEFT, "svc:db=1:passing");
    expect_after(1, "");
    expect_after(30, "!Service db has no healthy instance: c left the cluster");
}

TEST_F(maintenance_that_is_noticed_together_with_a_leave_does_not_excuse_it, set_up, tear_down)
{
    set('b', STATUS_ALIVE, "svc:db=1:maint");
    now++;
    set('c', STATUS_LEFT, "svc:db=1:passing");
    expect_after(1, "Service db is in maintenance on b");
    expect_after(30, "!Service db has no healthy instance: c left the cluster\n"
                     "Service db is in maintenance on b");
}

#define CLOSING_PROXY "svc:shop-proxy=80:closing serf:maint=terminating"

TEST_F(the_drain_at_shutdown_does_not_excuse_the_last_proxy, set_up, tear_down)
{
    set('b', STATUS_ALIVE, CLOSING_PROXY);
    set('c', STATUS_LEFT, "svc:oauth2-proxy=80:passing serf:maint=terminating");
    expect_after(1, "b is in maintenance: terminating");
    set('b', STATUS_LEFT, CLOSING_PROXY);
    expect_after(1, "");
    expect_after(30, "!Service shop-proxy has no healthy instance: b left the cluster");
    set('b', STATUS_ALIVE, "svc:shop-proxy=80:passing");
    expect_after(1, "");
}

TEST_F(proxies_that_shut_down_beside_a_healthy_one_were_a_scale_down, set_up, tear_down)
{
    set('b', STATUS_LEFT, CLOSING_PROXY);
    set('c', STATUS_FAILED, CLOSING_PROXY);
    set('d', STATUS_ALIVE, "svc:shop-proxy=80:passing");
    expect_after(1, "");
    expect_report("'state':'healthy','instances':1");
    set('d', STATUS_LEFT, CLOSING_PROXY);
    expect_after(1, "");
    expect_after(30, "!Service shop-proxy has no healthy instance: d left the cluster");
    set('d', STATUS_ALIVE, ""); /* its proxy has been removed */
    expect_after(1, "");
    assert_int_equal(census.service_count, 0);
}

TEST_F(a_proxy_that_has_returned_from_a_scale_down_counts_again, set_up, tear_down)
{
    set('b', STATUS_LEFT, CLOSING_PROXY);
    set('c', STATUS_ALIVE, "svc:shop-proxy=80:passing");
    expect_after(1, "");
    set('b', STATUS_ALIVE, "svc:shop-proxy=80:passing");
    expect_after(1, "");
    set('b', STATUS_LEFT, CLOSING_PROXY);
    set('c', STATUS_LEFT, CLOSING_PROXY);
    expect_after(1, "");
    expect_after(30, "!Service shop-proxy has no healthy instance: 2 members left the cluster");
}

TEST_F(a_check_may_fail_during_maintenance, set_up, tear_down)
{
    const struct check_status checks[] = {
        {.service = "db", .name = "default", .title = "Db", .reason = "refused", .output = ""},
        {.name = "disk", .title = "Disk", .reason = "full", .output = ""}};
    local = (struct local_services){.checks = checks, .check_count = 2};
    set('a', STATUS_ALIVE, "svc:db=1:maint disk=failing");
    expect_after(1, "Disk is failing: full\nService db is in maintenance on a");
    set('a', STATUS_ALIVE, "svc:db=1:failing disk=failing serf:maint=on");
    expect_after(1, "a is in maintenance");
}

TEST_F(findings_and_the_report_count_instances_alike, set_up, tear_down)
{
    set('b', STATUS_ALIVE, "svc:DB=1:of-a-later-version");
    set('d', STATUS_FAILED, "svc:db=1:passing");
    set('e', STATUS_LEFT, "svc:db=1:passing");
    set('f', STATUS_ALIVE, "svc:db=1:maint svc:x=99999:passing");
    expect_after(1, "Service DB is failing on b; 1 of 3 instances are healthy\n"
                    "Service DB is in maintenance on f");
    expect_report("[{'name':'DB','state':'degraded','instances':3,'healthy':1,'members':['c'],"
                  "'detail':'1 down, 1 unhealthy, 1 in maintenance','level':'warning'}]");
}

TEST_F(the_worst_service_comes_first, set_up, tear_down)
{
    set('d', STATUS_FAILED, "svc:web=1:passing");
    expect_after(1, "");
    expect_report("[{'name':'web'");
}

/* --- expected services --- */

static void state_expectation(const char *service, const char *count)
{
    has_expectations = true;
    assert_true(text_map_set(&expectations, span_text(service), span_text(count)));
}

TEST_F(an_expected_service_that_no_member_declares_is_down_after_30_seconds, set_up, tear_down)
{
    state_expectation("dbb", "2");
    expect_after(1, "");
    expect_report("{'name':'dbb','state':'down','instances':2,'healthy':0,'expected':2,"
                  "'members':[],'detail':'2 missing','level':'warning'}");
    expect_after(29, "");
    expect_after(1, "!Service dbb has no healthy instance: no live member declares it; expected 2");
    assert_int_equal(findings.items[0].kind, FINDING_SERVICE_DOWN);
    assert_int_equal(findings.items[0].members.count, 0);
    text_map_remove(&expectations, span_text("dbb"));
    expect_after(1, "");
}

TEST_F(maintenance_does_not_excuse_the_outage_of_an_expected_service, set_up, tear_down)
{
    state_expectation("DB", "1");
    set('b', STATUS_ALIVE, "svc:db=1:maint");
    set('c', STATUS_LEFT, "svc:db=1:maint");
    expect_after(1, "Service DB is in maintenance on b");
    expect_after(30, "!Service DB has no healthy instance: b is in maintenance; expected 1\n"
                     "Service DB is in maintenance on b");
    expect_report("'state':'down','instances':1,'healthy':0");
    set('b', STATUS_LEFT, "svc:db=1:maint");
    expect_after(1, "!Service DB has no healthy instance: no live member declares it; expected 1");
}

TEST_F(fewer_instances_than_expected_are_a_warning_after_30_seconds, set_up, tear_down)
{
    state_expectation("db", "2");
    expect_after(60, "");
    set('c', STATUS_LEFT, "svc:db=1:passing");
    expect_after(1, "");
    expect_report("'state':'degraded','instances':2,'healthy':1,'expected':2,'members':['b'],"
                  "'detail':'1 missing'");
    expect_after(29, "");
    expect_after(1, "Service db has 1 healthy instance; expected 2");
    assert_int_equal(findings.items[0].kind, FINDING_SERVICE_FAILING);
    set('c', STATUS_ALIVE, "svc:db=1:standby");
    expect_after(1, "Service db has 1 healthy instance; expected 2");
    set('c', STATUS_ALIVE, "svc:db=1:failing");
    expect_after(1, "Service db is failing on c; 1 of 2 instances are healthy; expected 2");
    set('c', STATUS_ALIVE, "svc:db=1:passing");
    expect_after(1, "");
}

TEST_F(a_rolling_deploy_of_an_expected_service_raises_nothing_new, set_up, tear_down)
{
    state_expectation("db", "2");
    set('b', STATUS_ALIVE, "svc:db=1:maint");
    expect_after(1, "Service db is in maintenance on b");
    expect_after(600, "Service db is in maintenance on b");
    set('b', STATUS_LEFT, "svc:db=1:maint");
    expect_after(1, "");
    expect_after(20, "");
    set('b', STATUS_ALIVE, "svc:db=1:failing");
    expect_after(1, "");
    expect_after(20, "");
    expect_report("'state':'healthy','instances':2,'healthy':1");
}

TEST_F(a_service_that_is_not_listed_may_go_away_but_not_fail, set_up, tear_down)
{
    has_expectations = true;
    set('b', STATUS_ALIVE, "svc:db=1:failing");
    set('c', STATUS_FAILED, "svc:db=1:passing");
    expect_after(1, "!Service db is failing on b; 0 of 2 instances are healthy");
    set('b', STATUS_LEFT, "svc:db=1:failing");
    expect_after(1, "");
    expect_after(60, "");
    assert_int_equal(census.service_count, 0);
}

/* --- starting --- */

#define B_FAILS "Service db is failing on b; 1 of 2 instances are healthy"

TEST_F(an_instance_that_has_passed_is_reported_as_soon_as_it_fails, set_up, tear_down)
{
    set('b', STATUS_LEFT, "svc:db=1:passing");
    expect_after(1, "");
    set('b', STATUS_ALIVE, "svc:db=1:passing");
    expect_after(1, "");
    set('b', STATUS_ALIVE, "svc:db=1:failing");
    expect_after(1, B_FAILS);
}

TEST_F(a_member_that_has_just_joined_gets_30_seconds_for_its_checks, set_up, tear_down)
{
    set('b', STATUS_LEFT, "svc:db=1:passing");
    expect_after(1, "");
    set('b', STATUS_ALIVE, "svc:db=1:failing health=failing");
    expect_after(1, "");
    expect_report("'detail':'1 starting'");
    expect_after(29, "");
    expect_after(1, B_FAILS "\nThe health check is failing on b");
}

TEST_F(the_fix_for_a_check_of_another_member_says_where_its_output_is, set_up, tear_down)
{
    set('b', STATUS_ALIVE, "svc:db=1:passing health=failing");
    expect_after(1, B_FAILS "\nThe health check is failing on b");
    for (size_t i = 0; i < findings.count; i++) {
        assert_contains(findings.items[i].fix, "`serf status` ");
        assert_contains(findings.items[i].fix, "check's output");
    }
}

static void fail_turn(const char *service, const char *member)
{
    service_census_deny_grace(&census, span_text(service), span_text(member),
                              (UNIX_START + now) * NANOSECONDS_PER_S);
}

TEST_F(only_the_instance_that_failed_its_turn_loses_its_grace_period, set_up, tear_down)
{
    set('b', STATUS_ALIVE, "svc:db=1:maint svc:web=2:failing");
    set('d', STATUS_ALIVE, "svc:db=1:failing");
    fail_turn("DB", "b"); /* the verdict is ahead of the tags */
    expect_after(1, "Service db is in maintenance on b");
    set('b', STATUS_ALIVE, "svc:db=1:failing svc:web=2:failing");
    expect_after(1, "Service db is failing on b; 1 of 3 instances are healthy");
    expect_report("'detail':'1 unhealthy, 1 starting'");
}

TEST_F(a_failed_turn_is_forgotten_after_a_pass_or_after_30_seconds, set_up, tear_down)
{
    for (int passes = 0; passes <= 1; passes++) {
        fail_turn("db", "b");
        set('b', STATUS_ALIVE, passes ? "svc:db=1:passing" : "svc:db=1:maint");
        expect_after(passes ? 1 : 29, passes ? "" : "Service db is in maintenance on b");
        set('b', STATUS_ALIVE, "svc:db=1:maint");
        expect_after(0, "Service db is in maintenance on b");
        set('b', STATUS_ALIVE, "svc:db=1:failing");
        expect_after(1, "");
    }
}

TEST_F(a_leave_and_a_join_between_two_evaluations_count_as_a_start, set_up, tear_down)
{
    now += 2;
    set('b', STATUS_LEFT, "svc:db=1:passing");
    set('b', STATUS_ALIVE, "svc:db=1:failing");
    expect_after(1, "");
}

TEST_F(a_restart_without_a_failure_counts_as_a_start, set_up, tear_down)
{
    member_history_event(&history, MEMBER_EVENT_JOIN, &members[1], 1, UNIX_START);
    member_history_restart(&history, members[1].name, 7, UNIX_START + now);
    expect_after(1, ""); /* the announcement is ahead of the tags */
    set('b', STATUS_ALIVE, "svc:db=1:failing");
    expect_after(1, "");
    expect_after(30, B_FAILS);
}

TEST_F(the_end_of_maintenance_counts_as_a_start_of_that_service_only, set_up, tear_down)
{
    set('b', STATUS_ALIVE, "svc:db=1:failing svc:web=1:maint");
    expect_after(1, B_FAILS "\nService web is in maintenance on b");
    set('b', STATUS_ALIVE, "svc:db=1:failing svc:web=1:failing");
    expect_after(1, B_FAILS);
}

static void drain_b_and_end_failing(void)
{
    set('b', STATUS_ALIVE, "svc:db=1:maint");
    expect_after(1, "Service db is in maintenance on b");
    expect_after(5, "Service db is in maintenance on b");
    set('b', STATUS_ALIVE, "svc:db=1:failing");
}

TEST_F(repeated_maintenance_does_not_extend_the_grace_period, set_up, tear_down)
{
    drain_b_and_end_failing();
    expect_after(0, "");
    expect_after(10, "");
    drain_b_and_end_failing();
    expect_after(13, "");
    expect_after(1, B_FAILS);
    drain_b_and_end_failing();
    expect_after(0, B_FAILS);
}

TEST_F(a_failing_instance_that_is_repaired_in_maintenance_gets_a_grace_period, set_up, tear_down)
{
    for (int outage = 0; outage < 2; outage++) {
        set('b', STATUS_ALIVE, "svc:db=1:failing");
        expect_after(60, B_FAILS);
        drain_b_and_end_failing();
        expect_after(0, "");
        expect_after(29, "");
        set('b', STATUS_ALIVE, "svc:db=1:passing");
        expect_after(0, "");
    }
}

TEST_F(a_reboot_in_repeated_maintenance_starts_a_grace_period, set_up, tear_down)
{
    drain_b_and_end_failing();
    expect_after(0, "");
    expect_after(30, B_FAILS);
    set('b', STATUS_LEFT, "svc:db=1:maint");
    expect_after(1, "");
    drain_b_and_end_failing();
    expect_after(0, "");
}

TEST_F(an_agent_that_has_just_started_does_not_overlook_an_outage_for_long, set_up, tear_down)
{
    service_census_fini(&census);
    now = 0;
    set('b', STATUS_ALIVE, "svc:db=1:failing");
    expect_after(1, "");
    expect_after(9, "");
    expect_after(1, B_FAILS);
}

TEST_F(a_member_that_joins_soon_after_this_agent_gets_the_whole_30_seconds, set_up, tear_down)
{
    service_census_fini(&census);
    now = 0;
    expect_after(1, "");
    set('d', STATUS_ALIVE, "svc:web=1:failing");
    expect_after(3, "");
    expect_after(29, "");
    expect_after(1, "!Service web is failing on d; 0 of 1 instance is healthy");
}

TEST_F(members_that_start_together_with_slow_checks_get_the_whole_30_seconds, set_up, tear_down)
{
    const struct check_status check = {.service = "web", .name = "default", .reason = ""};
    local = (struct local_services){.checks = &check, .check_count = 1};
    service_census_fini(&census);
    now = 0;
    set('b', STATUS_ALIVE, "svc:db=1:failing");
    expect_after(1, "");
    expect_after(29, "");
    expect_after(1, B_FAILS);
}

TEST_F(the_only_instance_cannot_be_starting_for_longer_by_restarting, set_up, tear_down)
{
    member_count = 2;
    for (int restart = 0; restart < 2; restart++) {
        set('b', STATUS_LEFT, "svc:db=1:failing");
        expect_after(1, "");
        set('b', STATUS_ALIVE, "svc:db=1:failing");
        expect_after(13, "");
    }
    expect_after(3, "!Service db has no healthy instance: b is still starting");
}

TEST_F(a_local_instance_is_starting_until_one_of_its_checks_fails, set_up, tear_down)
{
    struct check_status check = {
        .service = "db", .name = "default", .title = "Check", .reason = "", .output = ""};
    local = (struct local_services){.checks = &check, .check_count = 1};
    set('a', STATUS_ALIVE, "svc:db=1:failing");
    expect_after(1, "");
    expect_after(60, "");
    check.reason = "refused";
    expect_after(1, "Check is failing: refused\n"
                    "Service db is failing on a; 2 of 3 instances are healthy");
}

/* --- checks whose failure is normal --- */

TEST_F(instances_on_standby_are_a_problem_only_if_none_is_healthy, set_up, tear_down)
{
    const struct check_status check = {
        .service = "db", .name = "default", .discovery_only = true, .reason = "exit status 1"};
    local = (struct local_services){.checks = &check, .check_count = 1};
    set('a', STATUS_ALIVE, "svc:db=1:standby");
    set('b', STATUS_ALIVE, "svc:db=1:standby");
    expect_after(1, "");
    expect_after(60, "");
    expect_report("'state':'healthy','instances':3,'healthy':1,'members':['c'],"
                  "'detail':'2 on standby'");
    set('c', STATUS_ALIVE, "svc:db=1:standby");
    expect_after(1, "");
    expect_after(30, "!Service db has no healthy instance: 3 members are on standby");
}
