"""Random scenarios at the limits of what the manual promises, kept as files so that a change of the generator spares them."""

import os
import subprocess
from pathlib import Path

import pytest

SIMULATOR = Path(os.environ.get("CSERF_BINARY", Path(__file__).parents[2] / "build/serf")).with_name("serf-sim")
pytestmark = pytest.mark.skipif(not SIMULATOR.exists(), reason="serf-sim is not built beside the program")


def assert_passes(name, seed):
    scenario = Path(__file__).with_name("scenarios") / f"{name}.scenario"
    done = subprocess.run([SIMULATOR, f"--seed={seed}", scenario], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout


def test_an_attempt_whose_round_trip_is_too_long_may_count_as_missed():
    assert_passes("sudden-jitter", 902882)


def test_the_backlog_of_a_long_pause_may_revive_a_crashed_member_but_none_that_has_left():
    assert_passes("outdated-backlog", 910044)


def test_a_crash_just_before_the_report_of_a_gap_may_lose_that_report():
    assert_passes("crash-before-gap-report", 910214)


def test_a_join_keeps_its_own_tags_if_an_update_follows_in_the_same_datagram():
    assert_passes("join-and-update-in-one-datagram", 98124474)


def test_an_evicted_event_may_go_unreported_if_its_identical_twin_has_run():
    assert_passes("evicted-twin", 98124711)


def test_a_peer_may_overrule_the_verdict_of_an_isolated_survivor():
    assert_passes("two-survivors", 98125421)


def test_a_partition_does_not_hold_back_what_a_paused_machine_has_already_received():
    assert_passes("partition-during-pause", 98126648)


def test_a_hold_down_goes_on_while_a_member_is_listed_as_leaving():
    assert_passes("leaving-and-held-down", 98203432)


def test_a_leaving_member_gets_the_reset_for_its_isolation():
    assert_passes("leave-after-isolation", 98128102)


def test_a_notice_whose_age_a_clock_jump_has_falsified_need_not_cause_a_reset():
    assert_passes("jump-before-notice", 98202450)


def test_a_gap_report_covers_an_event_at_the_time_to_which_it_has_moved():
    assert_passes("moved-and-expired", 98129638)


def test_events_that_only_an_agent_outside_the_cluster_holds_are_not_owed():
    assert_passes("only-a-newcomer-runs", 98203586)


def test_an_event_looks_younger_by_the_delay_of_its_stream():
    assert_passes("delayed-first-state", 98301288)


def test_a_failure_at_a_previous_address_is_no_verdict_on_the_new_instance():
    assert_passes("crash-after-move", 98302104)


def test_a_leave_without_an_intent_cannot_override_a_join_that_its_witness_missed():
    assert_passes("undated-leave", 98301934)


def test_a_member_that_was_alone_gossips_no_expired_event():
    assert_passes("queued-while-alone", 98401678)


def test_a_sender_reports_its_own_interrupted_event_if_that_has_moved():
    assert_passes("moved-and-interrupted", 98501786)


def test_an_event_that_a_partition_cuts_off_in_flight_may_expire():
    assert_passes("event-cut-off", 98603430)


def test_an_exclusion_of_a_leaving_member_is_judged_when_it_is_made():
    assert_passes("excluded-while-leaving", 1455055440)


def test_the_time_to_exclude_a_member_starts_over_when_it_refutes_its_failure():
    assert_passes("revived-through-a-block", 914000026)


def test_an_ack_for_a_previous_instance_revives_no_member_that_has_left():
    assert_passes("ack-for-previous-instance", 5146)


def test_a_list_that_lacks_only_a_refutation_is_outdated_too():
    assert_passes("missed-refutation", 5416)


def test_a_member_that_restarts_in_a_partition_reports_the_events_that_expire_meanwhile():
    assert_passes("restart-in-a-partition", 1798908894)


def test_the_date_of_a_snapshot_shows_that_events_at_its_evicted_times_are_new():
    assert_passes("reused-evicted-times", 8800307)


def test_a_leave_that_a_paused_peer_passes_on_late_may_cause_a_reset():
    assert_passes("leave-from-a-backlog", 1798995210)


def test_each_failure_in_the_backlog_of_a_paused_member_may_cause_a_reset():
    assert_passes("leave-from-a-backlog", 57)


def test_a_newcomer_whose_clock_gossip_has_advanced_is_not_another_cluster():
    assert_passes("newcomer-with-a-clock", 1798994846688)


@pytest.mark.parametrize("seed", [10, 53])
def test_the_deploy_of_a_newcomer_that_has_met_only_newcomers_reaches_the_old_members(seed):
    assert_passes("newcomers-deploy", seed)


def test_a_member_that_has_missed_a_drain_does_not_rely_on_the_older_tags():
    assert_passes("missed-drain", 1)


@pytest.mark.parametrize("seed", [11, 12, 231, 258])
def test_a_resumed_member_spreads_no_old_leave_and_relies_on_no_old_tags(seed):
    assert_passes("leave-from-a-backlog", seed)


def test_a_leave_that_few_members_remember_takes_several_push_pulls_to_spread():
    assert_passes("leave-from-a-backlog", 7)


def test_a_member_that_has_missed_a_return_knows_nothing_of_the_next_leave():
    assert_passes("leave-from-a-backlog", 8)


def test_a_return_just_after_a_reset_causes_another():
    assert_passes("return-within-a-millisecond", 1799081562769649)


def test_a_late_ack_for_a_short_lived_instance_is_not_taken_for_an_answer():
    assert_passes("ack-from-a-backlog", 1799081562769714)


def test_a_held_event_that_keeps_its_time_stays_unfinished():
    assert_passes("held-event-keeps-its-time", 1799082792600286)


def test_gossip_does_not_end_the_wait_of_a_member_that_is_still_alone():
    assert_passes("gossip-before-any-member", 1799082792600498)


def test_a_member_that_was_alone_gossips_no_old_leave():
    assert_passes("leave-queued-while-alone", 1799094919920648)


def test_a_deploy_from_a_backlog_does_not_pass_for_newer_after_a_merge():
    assert_passes("deploy-from-a-send-queue", 1425)


def test_a_deploy_from_a_backlog_does_not_pass_for_newer_after_a_restart():
    assert_passes("queued-deploy-after-a-restart", 1799094919920256)
