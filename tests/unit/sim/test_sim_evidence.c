/* Tests what the simulation tells its checkers about verdicts that rest on weak evidence, and the
 * situations in which the checkers of exclusions and events must hold back. Each test has the nearest situation in
 * which the checker stays strict. */
#include "unit_test.h"

#include "message.h"
#include "serf_internal.h"
#include "serf_message.h"
#include "small_cluster.h"

enum { MEMBERS = 5, LAST = MEMBERS - 1 };

#define MS(n) ((uint64_t)(n) * NANOSECONDS_PER_MS)

static enum member_status status_of(const struct simulation *simulation, uint32_t viewer,
                                    uint32_t subject)
{
    return view_table_status(&simulation->checker->views, viewer, subject);
}

static void run_until_listed(struct simulation *simulation, uint32_t subject,
                             enum member_status status)
{
    uint64_t end = simulation->now + NANOSECONDS_PER_MINUTE;
    while (status_of(simulation, 0, subject) != status)
        assert_true(simulation_step(simulation, end));
}

/* Delivers a message to member 0, as if from `sender`. */
static void deliver(struct simulation *simulation, uint32_t sender, enum message_type type,
                    const struct msgpack_structure *structure, const void *message)
{
    struct endpoint from = simulation_endpoint(simulation, sender);
    BUFFER(datagram, 1024);
    message_write(&datagram, type, structure, message);
    serf_packet(simulation->machines[0].serf, simulation->now, &from, buffer_span(&datagram));
    machine_drain(simulation, &simulation->machines[0]);
}

/* It is a leave if the subject is its own reporter. */
static void deliver_dead(struct simulation *simulation, uint32_t subject, uint32_t reporter)
{
    char subject_name[MEMBER_NAME_SIZE], reporter_name[MEMBER_NAME_SIZE];
    machine_name(subject, subject_name);
    machine_name(reporter, reporter_name);
    const struct suspect_message dead = {
        .incarnation = simulation_find_record(simulation, 0, subject)->incarnation,
        .node = span_text(subject_name),
        .from = span_text(reporter_name)};
    deliver(simulation, subject, MESSAGE_DEAD, &suspect_structure, &dead);
}

/* --- failures and leaves --- */

static bool all_stay_failed(const struct simulation *simulation, uint32_t first)
{
    for (uint32_t member = first; member < simulation->member_count; member++)
        if (!simulation->checker->instances[member].stays_failed)
            return false;
    return true;
}

TEST(verdict_of_an_isolated_survivor_may_be_overruled)
{
    for (uint32_t first = 1; first <= 2; first++) {
        struct simulation *simulation = form(small_cluster_new(3));
        for (uint32_t member = first; member < 3; member++)
            simulation_crash(simulation, member, true);
        for (uint32_t member = first; member < 3; member++)
            run_until_listed(simulation, member, STATUS_FAILED);
        assert_int_equal(all_stay_failed(simulation, first), first == 2);
        simulation_free(simulation);
    }
}

TEST(verdict_of_a_member_that_has_missed_an_incarnation_may_be_overruled)
{
    for (int has_missed = 0; has_missed <= 1; has_missed++) {
        struct simulation *simulation = form(small_cluster_new(MEMBERS));
        cut_links(simulation, LAST);
        simulation_update_health(simulation);
        if (has_missed)
            simulation_change_tags(simulation, LAST);
        run_for_ms(simulation, 10);
        simulation_crash(simulation, LAST, true);
        heal(simulation);
        run_until_listed(simulation, LAST, STATUS_FAILED);
        assert_int_equal(all_stay_failed(simulation, LAST), !has_missed);
        simulation_free(simulation);
    }
}

TEST(leave_without_an_intent_is_undated_if_its_witness_has_missed_a_join)
{
    for (uint32_t missed_joins = 0; missed_joins <= 1; missed_joins++) {
        struct simulation *simulation = form(small_cluster_new(MEMBERS));
        ((struct member_record *)simulation_find_record(simulation, 1, LAST))->status_ltime +=
            missed_joins;
        simulation_crash(simulation, LAST, true);
        deliver_dead(simulation, LAST, LAST);
        run_until_listed(simulation, LAST, STATUS_LEFT);
        assert_int_equal(simulation->checker->views.subjects[LAST].leave_is_undated, missed_joins);
        simulation_free(simulation);
    }
}

TEST(paused_machine_reads_what_has_arrived_before_a_partition_but_nothing_later)
{
    for (int has_arrived = 0; has_arrived <= 1; has_arrived++) {
        struct simulation *simulation = small_cluster_new(2);
        simulation_start(simulation, 0, false);
        simulation_pause(simulation, 0, MS(2000));
        start_and_join(simulation, 1);
        run_for_ms(simulation, has_arrived ? 1000 : 0);
        cut_links(simulation, 1);
        simulation_update_health(simulation);
        run_for(simulation, 3);
        assert_int_equal(simulation_find_record(simulation, 0, 1) != NULL, has_arrived);
        simulation_free(simulation);
    }
}

/* --- exclusions --- */

static struct simulation *pair_with_failover(uint64_t failover_time)
{
    struct simulation *simulation = small_cluster_new(2);
    simulation->machines[0].failover_time = failover_time;
    simulation->exclusions = exclusions_new(2);
    form(simulation);
    run_for(simulation, 10);
    return simulation;
}

static void assert_verdict(struct simulation *simulation, const char *text)
{
    const struct violation *violation = &simulation->checker->violation;
    assert_string_equal(violation->found ? violation->text : "", text);
    simulation_free(simulation);
}

/* The checker is not told of the partition, so only the late packets can explain the exclusion. An
 * attempt has 50 ms here. */
TEST(attempt_whose_round_trip_is_too_long_counts_as_missed_although_neither_packet_is)
{
    for (uint64_t one_way = 20; one_way <= 30; one_way += 10) {
        struct simulation *simulation = pair_with_failover(MS(600));
        for (int packet = 0; packet < 5; packet++)
            exclusions_packet(simulation, 0, 1, MS(one_way));
        cut_links(simulation, 1);
        run_for(simulation, 1);
        assert_true(simulation_find_record(simulation, 0, 1)->unreachable);
        assert_verdict(simulation, one_way == 20 ? "excluded, although its machine answers" : "");
    }
}

/* Once a refutation has ended that status, the cause of the exclusion would be too old to count. */
TEST(exclusion_that_the_status_leaving_hides_is_judged_when_it_is_made)
{
    struct simulation *simulation = pair_with_failover(MS(600));
    cut_links(simulation, 1);
    run_for_ms(simulation, 300);
    simulation_force_leave(simulation, 0, 1);
    run_for_ms(simulation, 700);
    const struct member_record *record = simulation_find_record(simulation, 0, 1);
    assert_true(record->status == STATUS_LEAVING && record->unreachable);
    assert_verdict(simulation, "excluded, although its machine answers");
}

static void cut_for_a_second(struct simulation *simulation)
{
    cut_links(simulation, 1);
    simulation_update_health(simulation);
    run_for(simulation, 1);
    assert_true(simulation_find_record(simulation, 0, 1)->unreachable);
    heal(simulation);
}

TEST(exclusion_may_be_held_down_although_the_member_was_listed_as_leaving_in_between)
{
    struct simulation *simulation = pair_with_failover(MS(600));
    cut_for_a_second(simulation);
    run_for(simulation, 2);
    simulation_force_leave(simulation, 0, 1);
    assert_int_equal(simulation_find_record(simulation, 0, 1)->status, STATUS_LEAVING);
    run_for(simulation, 2);
    cut_for_a_second(simulation);
    run_for(simulation, 60);
    assert_verdict(simulation, "");
}

TEST(time_to_exclude_a_member_starts_over_when_it_refutes_its_failure)
{
    struct simulation *simulation = pair_with_failover(MS(5000));
    simulation_crash(simulation, 1, true);
    run_for_ms(simulation, 4500);
    deliver_dead(simulation, 1, 0);
    const struct member_record *record = simulation_find_record(simulation, 0, 1);
    const struct alive_message alive =
        identity_alive(identity_of(record->identity), record->incarnation + 1);
    deliver(simulation, 1, MESSAGE_ALIVE, &alive_structure, &alive);
    simulation->checker->violation.found = false; /* The crashed member has been revived. */
    run_for_ms(simulation, 3500); /* past the 7.5 s that the checker allows from the crash */
    assert_true(record->status == STATUS_ALIVE && !record->unreachable);
    assert_verdict(simulation, "");
}

/* --- events --- */

/* Members 0 and 1 are the cluster, and member 2 runs alone. */
static struct simulation *pair_and_outsider(void)
{
    struct simulation *simulation = small_cluster_new(3);
    simulation->guarantee = guarantee_new(3);
    start_and_join(simulation, 0);
    start_and_join(simulation, 1);
    run_for(simulation, 10);
    guarantee_formed(simulation);
    simulation_start(simulation, 2, false);
    run_for(simulation, 10);
    return simulation;
}

static void send_event(struct simulation *simulation, uint32_t sender)
{
    struct machine *machine = &simulation->machines[sender];
    guarantee_send(simulation, machine,
                   deliveries_add_event(&simulation->checker->deliveries, simulation->now));
    machine_drain(simulation, machine);
}

/* Gives a member a copy of the first event, at this Lamport time. */
static void hand_over_event(struct simulation *simulation, uint32_t member, uint64_t ltime)
{
    static const uint8_t number[4] = {};
    const struct user_event_message event = {
        .ltime = ltime, .name = span_text("deploy"), .payload = span_make(number, sizeof number)};
    struct endpoint from = simulation_endpoint(simulation, 1);
    BUFFER(datagram, 1024);
    buffer_append_u8(&datagram, MESSAGE_USER);
    serf_message_write(&datagram, SERF_USER_EVENT, &user_event_structure, &event);
    serf_packet(simulation->machines[member].serf, simulation->now, &from, buffer_span(&datagram));
    machine_drain(simulation, &simulation->machines[member]);
}

TEST(event_that_only_an_agent_outside_the_cluster_holds_is_not_owed_once_all_members_were_down)
{
    for (int all_were_down = 0; all_were_down <= 1; all_were_down++) {
        struct simulation *simulation = pair_and_outsider();
        cut_links(simulation, 1);
        simulation_update_health(simulation);
        send_event(simulation, 0);
        hand_over_event(simulation, 2, 1);
        simulation_crash(simulation, 0, true);
        if (all_were_down) {
            simulation_crash(simulation, 1, true);
            simulation_start(simulation, 1, false);
        }
        guarantee_finish(simulation);
        assert_verdict(simulation,
                       all_were_down ? "" : "it never ran user event 0, sent at 20.0 s");
    }
}

TEST(restarted_sender_may_report_its_own_interrupted_event_only_if_that_has_moved)
{
    for (uint64_t ltime = 1; ltime <= 2; ltime++) {
        struct simulation *simulation = pair_and_outsider();
        send_event(simulation, 2);
        hand_over_event(simulation, 0, ltime);
        simulation_crash(simulation, 2, false);
        run_for_ms(simulation, 1);
        simulation_start(simulation, 2, false);
        guarantee_effect(
            simulation, &simulation->machines[2],
            &(struct effect){.kind = EFFECT_EVENTS_MISSED,
                             .missed = {.count = 1, .first_ltime = 1, .last_ltime = 1}});
        guarantee_finish(simulation);
        assert_verdict(simulation, ltime > 1 ? "" : "it reported 1 missed events, not 0");
    }
}

TEST(event_may_look_younger_by_the_delay_of_a_stream)
{
    for (int was_delayed = 0; was_delayed <= 1; was_delayed++) {
        struct simulation *simulation = pair_and_outsider();
        simulation_crash(simulation, 2, false);
        send_event(simulation, 0);
        run_for(simulation, 10);
        buffer_reset(&simulation->machines[2].snapshot);
        simulation_start(simulation, 2, false);
        guarantee_transit(simulation->guarantee, was_delayed ? MS(10000) : 0);
        hand_over_event(simulation, 2, 1);
        run_for(simulation, 3);
        assert_verdict(
            simulation,
            was_delayed ? ""
                        : "it ran a handler for user event 0 although it is older than the member");
    }
}
