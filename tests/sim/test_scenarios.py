"""Tests the scenario language, and the effect of each fault on a simulated cluster."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SIMULATOR = Path(os.environ.get("CSERF_BINARY", ROOT / "build/serf")).with_name("serf-sim")
pytestmark = pytest.mark.skipif(not SIMULATOR.exists(), reason="serf-sim is not built beside the program")
sys.path.insert(0, str(ROOT / "tools"))

from sim import engine, measurements  # noqa: E402
from sim.batch import Batch  # noqa: E402
from sim.engine import Failure  # noqa: E402
from sim.random_scenario import random_scenario  # noqa: E402
from sim.routine_scenario import routine_scenario  # noqa: E402
from sim.scenario import scenario_of  # noqa: E402

SECOND = 10**9
ALL = "at 0s start all join service\n"


def test_a_scenario_is_parsed_into_the_engine_format():
    scenario = scenario_of("a/test.scenario", """# A sentence.
members 40
profile wan of 1..10  # behind the hill
link delay 1ms..5ms loss 1.5% duplicate 1% reorder 20%
healing bound 90s
expect no failures
at 60s every 10s 3 times pause any 2 for 20s
at 1m30s partition 1..20 | 21,23..40
at 2m restart 5% over 5s after 1s at new address
run until agreed for 5s
""")
    pause, partition, restart = scenario["actions"]
    assert scenario["name"] == "test" and scenario["member_count"] == 40
    assert scenario["profiles"] == [{"profile": 1, "set": [[0, 0, 10]]}]
    assert scenario["link"] == {"delay_min": 10**6, "delay_max": 5 * 10**6, "loss": 15000, "duplicate": 10000, "reorder": 200000}
    assert scenario["healing_bound"] == 90 * SECOND and scenario["expect_no_failures"]
    assert (pause["kind"], pause["times"], pause["every"], pause["duration"]) == (5, 3, 10 * SECOND, 20 * SECOND)
    assert partition["at"] == 90 * SECOND and partition["sets"] == [[[0, 0, 20]], [[0, 20, 21], [0, 22, 40]]]
    assert restart["sets"] == [[[2, 50000, 0]]] and restart["new_address"] and restart["pause"] == SECOND
    assert not scenario["run_until_settled"] and scenario["agreed_for"] == 5 * SECOND


@pytest.mark.parametrize("line, error", [
    ("at 5x start all", '"5x": expected a duration such as 30s'),
    ("at 5s explode all", '"explode": expected start, crash,'),
    ("at 5s crash 5..3", '"5..3": expected members such as 7'),
    ("at 5s crash", "the end of the line: expected members"),
    ("at 5s crash 0", '"0": expected members'),
    ("at 5s crash 3 join service", '"join": expected the end of the statement'),
    ("at 5s pause 3", 'the end of the line: expected "for"'),
    ("at 5s partition 1..5", 'the end of the line: expected "|" and the other side'),
    ("at 5s every 1s 0 times heal", '"0": expected a number from 1'),
    ("at 5s starve all on 0%", '"0%": expected a share of a core'),
    ("link loss 101%", '"101%": expected a share such as 5%'),
    ("link delay 5ms..1ms", '"5ms..1ms": expected a delay'),
    ("link speed 5", '"speed": expected "delay", "loss"'),
    ("profile moon", '"moon": expected lan, wan, local, serf or unscheduled'),
    ("members 0", '"0": expected a number from 1 to 65536'),
    ("run until dawn", '"dawn": expected "settled" or "agreed"'),
    ("plane 0s", '"0s": expected a round trip from 1ms to 10s'),
    ("regions 40ms far", '"far": expected a round trip of up to 10s'),
    ("expect updates 10ms", '"10ms": expected "within"'),
    ("expect much", '"much": expected "no failures", "events"'),
    ("expect coordinates most 5%", '"most": expected "median"'),
    ("expect no rain", '"rain": expected "failures", "suspicions",'),
    ("expect events 100% within", "the end of the line: expected a duration"),
    ("hello", '"hello": expected members, profile,'),
    ("settle within 5s please", '"please": expected the end of the line'),
])
def test_an_error_names_the_line_the_word_and_what_was_expected(line, error):
    with pytest.raises(Failure, match=f"^a/test.scenario:2: {re.escape(error)}"):
        scenario_of("a/test.scenario", f"members 10\n{line}\n")


def test_a_scenario_needs_members():
    with pytest.raises(Failure, match="members N"):
        scenario_of("x", "run 5s\n")


def test_a_set_beyond_the_members_is_an_error(tmp_path):
    path = tmp_path / "test.scenario"
    path.write_text("members 5\nat 0s start 1..6\n", "utf-8")
    done = subprocess.run([SIMULATOR, path], capture_output=True, text=True, check=False)
    assert done.returncode == 2 and "test.scenario:2: it names members that there are not" in done.stderr


def test_random_scenarios_parse_and_depend_only_on_their_seed():
    texts = [random_scenario(seed) for seed in range(500)]
    assert texts[7] == random_scenario(7) and len(set(texts)) == 500
    for text in texts:
        scenario_of("random", text)


def test_routine_lives_parse_and_depend_only_on_their_seed():
    texts = [routine_scenario(seed) for seed in range(100)]
    assert texts[7] == routine_scenario(7) and len({text.partition("\n")[2] for text in texts}) == 100
    for text in texts:
        scenario_of("routine", text)


# --- runs ---


@pytest.fixture(name="play")
def player(tmp_path):
    def play(text, *options, violation=None):
        path = tmp_path / "test.scenario"
        path.write_text(text, "utf-8")
        done = subprocess.run([SIMULATOR, "--format", "json", *options, path], capture_output=True, text=True, check=False)
        result = json.loads(done.stdout)
        found = result["violation"] or {"invariant": None}
        assert found["invariant"] == violation, found
        return result
    return play


def test_a_running_member_that_stays_listed_as_leaving_is_a_violation_in_any_scenario(play):
    missed = "members 10\nat 0s start all over 2s\nat 20s block all to 7\nat 20100ms force-leave 7\nat 23s heal\nrun 200s"
    assert "stale leaving" in play(missed)["active"]
    play(missed, "--without", "leave-challenge", violation="stale leaving")


def test_a_late_return_is_a_violation(play):
    restart = "members 5\nat 0s start all over 2s\nat 20s restart 5 gracefully after 5s join 1\nrun 40s\nexpect returns within "
    assert "return" in play(restart + "3s")["active"]
    play(restart + "1ms", violation="return")


def test_members_agree_on_the_form_of_large_tags_while_serf_agents_come_and_go(play):
    play("""members 12
profile serf of 11..12
large all
unfragmented
link delay 1ms..20ms loss 3%
at 0s start 1..10 over 2s join service
at 10s every 3s 40 times tags any 2
at 20s start 11..12 join service
at 40s partition 1..5 | 6..12
at 90s heal
at 110s leave 11
at 115s restart 12 after 40s
run until agreed for 60s
""")


def test_a_run_depends_on_its_seed_and_not_on_its_trace(play, tmp_path):
    busy = """members 12
link delay 1ms..20ms loss 5% duplicate 5% reorder 10%
at 0s start all over 2s join service
at 10s every 1s 20 times event any 1
at 15s partition 1..4 | 5..12
at 40s heal
at 60s restart any 2 after 1s
at 60s pause any 1 for 5s
at 70s slow any 2 by 100ms for 20s
at 80s tags any 3
run 120s
"""
    traces = [tmp_path / "a", tmp_path / "b"]
    digests = {play(busy, "--seed", "7", "--trace", trace)["digest"] for trace in traces}
    assert digests == {play(busy, "--seed", "7")["digest"]} != {play(busy, "--seed", "8")["digest"]}
    assert traces[0].stat().st_size > 100000
    assert traces[0].read_bytes() == traces[1].read_bytes()


def test_members_that_start_together_agree(play):
    result = play(f"members 30\n{ALL}")
    assert result["agreed"] and result["all_bounds_passed"]
    assert (result["joins"], result["failures"]) == (30 * 30, 0)


def test_stale_dns_delays_convergence_by_its_lag(play):
    result = play("members 4\nnames lag 40s\nsettle within 60s\nat 0s start all join headless\nrun until agreed for 0s\n")
    assert 40 <= result["agreement_seconds"] <= 50


def test_a_crash_is_detected_by_all(play):
    result = play(f"members 10\n{ALL}at 20s crash 3\n")
    assert (result["failures"], result["crashes_known"]) == (9, 1)
    assert 1 < result["worst_crash_seconds"] < result["crash_bound_seconds"]


def test_both_sides_of_a_partition_declare_each_other_failed_and_reunite(play):
    result = play(f"members 10\n{ALL}at 20s partition 1..4 | 5..10\nat 80s heal\n")
    assert result["agreed"] and result["false_failures"] == 2 * 4 * 6


def test_a_one_way_block_also_blocks_streams(play):
    assert play(f"members 6\n{ALL}at 20s block 2..6 to 1\nat 60s heal\n")["false_failures"] >= 5


def test_a_pause_longer_than_the_suspicion_is_a_false_failure(play):
    assert play(f"members 6\n{ALL}at 20s pause 2 for 60s\n")["false_failures"] == 5


def test_a_member_that_resumes_from_a_pause_declares_no_failure(play):
    """It reads its sockets before it fires its timers."""
    play(f"members 20\nexpect no failures\n{ALL}at 20s every 10s 10 times pause any 5 for 2s\n")


def test_connections_of_a_process_that_dies_before_it_reads_them_are_reset(play):
    """The kernel accepts connections for a paused process, a partition delays their data, and then the process dies."""
    result = play(f"members 6\n{ALL}at 20s pause 2 for 10s\nat 25s partition 2 | 1,3..6\nat 31s crash 2\nat 32s heal\n")
    assert result["crashes_known"] == 1


def test_an_immediate_restart_goes_unnoticed(play):
    result = play(f"members 8\nexpect no failures\n{ALL}at 20s restart 3 after 500ms\n")
    assert result["leaves"] == 0


def test_a_graceful_leave_is_not_a_failure(play):
    assert play(f"members 8\nexpect no failures\n{ALL}at 20s leave 3,4\n")["leaves"] >= 2 * 6


def test_user_events_reach_every_member_once(play):
    result = play(f"members 10\n{ALL}at 20s every 200ms 30 times event any 1\n")
    assert (result["user_events"], result["user_deliveries"], result["user_deliveries_expected"]) == (30, 300, 300)


def test_members_that_never_meet_are_a_violation(play):
    result = play("members 3\nsettle within 30s\nat 0s start all join nobody\n", violation="agreement")
    assert not result["agreed"]


def test_a_leaver_that_an_outdated_list_revives_is_a_violation(play):
    text = f"members 24\n{ALL}at 10s partition 1..23 | 24\nat 12s leave 2..13\nat 55s heal\nrun until agreed for 5s\n"
    assert {"resurrection", "leave known", "healing"} <= set(play(text)["active"])
    play(text, "--without", "departure-check", violation="resurrection")


def test_an_old_leave_that_removes_a_returned_member_is_a_violation(play):
    """Member 3 learns of the leave late, so it still holds it when member 1 accepts the restart."""
    text = (f"members 3\n{ALL}at 10s pause 3 for 25s\nat 11s restart 2 gracefully without memory after 40s join nobody\n"
            "at 55s join 2 once 1\nat 55050ms join 1 once 3\nrun 70s\n")
    assert "old leave" in play(text)["active"]
    play(text, "--without", "departure-check", violation="old leave")


def test_events_are_owed_although_not_all_members_ever_run_at_once(play):
    result = play("members 4\nexpect guarantee\nat 0s start 1..3 join service\nat 10s every 5s 9 times event 1\nat 15s crash 3\n"
                  "at 20s pause 2 for 20s\nat 50s start 4 join 1\n")
    assert "guarantee" in result["active"]


def test_a_batch_fails_if_too_many_healings_are_slow():
    def batch_with(slow):
        batch = Batch("random scenarios", 0)
        for seed in range(100):
            batch.add(seed, {"ok": True, "active": ["healing"] * (seed < 80), "agreement_seconds": 1, "cpu_seconds": 0,
                             "healings": 1, "slow_healings": int(seed < slow), "worst_healing_seconds": 1})
        return batch
    assert batch_with(5).ok and not batch_with(6).ok
    assert "healing in 80.0% of the runs" in batch_with(5).summary()


def test_a_bound_that_is_too_short_is_a_violation(play):
    result = play(f"members 10\ncrash bound 2s\n{ALL}at 20s vanish 3\n", violation="crash known")
    assert result["violation"]["about"] == "m00003"


def test_coordinates_converge_on_the_true_round_trip_times(play):
    runs = [play(f"members 30\nplane 80ms\nlink delay 500us..2ms\n{ALL}run {time}\n") for time in ("30s", "120s", "400s")]
    medians = [run["coordinate_error_median"] for run in runs]
    most = [run["coordinate_error_most"] for run in runs]
    assert {run["coordinate_pairs"] for run in runs} == {30 * 29 / 2}
    assert medians[0] > medians[1] > medians[2] and most[0] > most[1] > most[2]
    assert 0 < medians[2] < 0.02 and 0 < most[2] < 0.15


@pytest.mark.parametrize("text, what", [
    (f"members 30\nplane 80ms\n{ALL}expect coordinates median 5% most 20%\nrun 20s\n", "in the middle; the scenario expects 5 %"),
    (f"members 6\n{ALL}expect events 100%\nat 30s partition 1 | 2..6\nat 30100ms event 1\nhealing bound 600s\ncrash bound 600s\n"
     "run 33s\n", "1 of 6 deliveries of user events came"),
    (f"members 6\n{ALL}expect answers 100%\nat 30s partition 1..3 | 4..6\nat 30100ms query 1\nhealing bound 600s\n"
     "crash bound 600s\nrun 33s\n", " of 6 answers came"),
    (f"members 6\n{ALL}expect traffic below 100\nrun 30s\n", "bytes a second; the scenario expects less than 100"),
])
def test_an_unmet_expectation_is_a_violation(play, text, what):
    assert what in play(text, violation="expectation")["violation"]["what"]


def test_every_member_answers_a_query_once(play):
    result = play("members 20\nlink delay 1ms..5ms\nat 0s start all over 2s join service\nexpect answers 100%\n"
                  "at 30s every 1s 20 times query any 1\nrun 90s\n")
    assert (result["queries"], result["answers"], result["answers_expected"]) == (20, 400, 400)


def test_a_dead_member_that_is_forced_out_has_left_everywhere(play):
    result = play(f"members 10\n{ALL}at 20s crash 3\nat 60s force-leave 3\n")
    assert result["agreed"] and (result["failures"], result["leaves"]) == (9, 9)


def test_members_that_miss_the_force_leave_of_an_old_failure_catch_up():
    subprocess.run([SIMULATOR, "missed-force-leave"], check=True)


def test_a_running_member_refutes_a_force_leave(play):
    result = play(f"members 10\n{ALL}at 20s every 5s 5 times force-leave 3\n")
    assert result["agreed"] and result["leaves"] + result["failures"] == 0


def test_members_that_saw_each_other_fail_reunite_after_a_power_cut(play):
    result = play(f"members 8\n{ALL}at 20s block all to all\nat 300s restart all after 30s join nobody\nat 310s heal\n")
    assert result["agreed"] and result["false_failures"] == 8 * 7


def test_an_event_that_arrives_after_its_deadline_does_not_count(play):
    text = f"members 2\nlink delay 100ms\n{ALL}at 20s event 1\nrun 30s\nexpect events 100% within "
    assert play(text + "110ms\n")["user_deliveries"] == 2
    assert play(text + "90ms\n", violation="expectation")["user_deliveries"] == 1


def test_joining_a_foreign_node_violates_isolation(play):
    text = f"members 3\n{ALL}at 20s crash 3\nat 40s reuse 3\nat 41s event all\nat 41s restart 3\nrun 60s\n"
    assert play(text)["user_events"] == 2
    play(text + "at 50s join 1 once 3\n", violation="isolation")


def test_a_plot_shows_what_members_know(play, tmp_path):
    plot = tmp_path / "plot.svg"
    play("members 20\nat 0s start all over 5s join service\nat 20s crash 5\nrun 60s\n", "--plot", plot)
    assert re.findall(r">(start|crash)<", plot.read_text("utf-8")) == ["start", "crash"]


def test_slow_members_get_dns_answers(play):
    play(f"members 3\nat 0s slow all by 100ms\n{ALL}run until agreed for 1s\n")


def test_the_length_of_suspicions_is_measured(monkeypatch):
    monkeypatch.setattr(engine, "PROGRAM", SIMULATOR.with_name("sim-engine"))
    monkeypatch.setattr(measurements, "SUSPICIONS", (250, 8000))
    monkeypatch.setattr(measurements, "CRASH_RUNS", {30: 1})
    monkeypatch.setattr(measurements, "NETWORK_FAULTS", {"rain": "link delay 300ms..1200ms"})
    monkeypatch.setattr(measurements, "NETWORK_FAULTS_SECONDS", 8)
    monkeypatch.setattr(measurements, "STALLS", {})
    soon, late = re.search(r"\| 30 \| ([\d.]+) s \| ([\d.]+) s \|", text := measurements.suspicions(1, 1)).groups()
    many, few = re.search(r"\| rain \| (\d+) \| (\d+) \|", text).groups()
    assert float(soon) < float(late) and int(many) > int(few)
