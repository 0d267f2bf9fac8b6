"""The promises of failover_time. Every run is also checked against the invariants in tools/sim/exclusions.h."""

import json
import os
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SIMULATOR = Path(os.environ.get("CSERF_BINARY", ROOT / "build/serf")).with_name("serf-sim")
pytestmark = pytest.mark.skipif(not SIMULATOR.exists(), reason="serf-sim is not built beside the program")


@pytest.fixture(name="simulate")
def _simulate(tmp_path):
    def simulate(*statements, members=10, setting="failover 500ms", seconds=60, seed=1):
        path = tmp_path / "test.scenario"
        path.write_text("\n".join([f"members {members}", setting, "at 0s start all over 1s join service", *statements,
                                   f"run {seconds}s"]), "utf-8")
        done = subprocess.run([SIMULATOR, "--format=json", f"--seed={seed}", path], capture_output=True, text=True, check=False)
        result = json.loads(done.stdout)
        assert result["violation"] is None
        return result | result.get("exclusions", {})
    return simulate


@pytest.mark.parametrize("members, milliseconds", [(2, 500), (3, 200), (10, 500), (10, 5000), (80, 500)])
def test_all_exclude_a_dead_machine_within_the_failover_time(simulate, members, milliseconds):
    result = simulate("at 15s vanish 2", members=members, setting=f"failover {milliseconds}ms", seconds=30)
    assert result["total"] == result["of_dead"] == members - 1
    assert result["worst_seconds"] <= milliseconds / 1000


def test_machines_that_die_together_with_their_predecessors_are_excluded(simulate):
    result = simulate("at 25s vanish 1..12", members=20)
    assert result["of_dead"] == 12 * 8 and result["worst_seconds"] < 2


@pytest.mark.parametrize("fault", ["pause 1..3 for 20s", "stall 1..3 for 3s", "slow 1..5 by 900ms for 20s", "crash 2",
                                   "restart all over 10s after 3s", "restart 2 gracefully after 1s", "jump 1..5 by 10s"])
@pytest.mark.parametrize("network", ["", "regions 150ms 400ms"])
def test_a_fault_of_the_agent_alone_excludes_nothing(simulate, fault, network):
    assert simulate(network, f"at 15s {fault}", seconds=90)["total"] == 0


@pytest.mark.parametrize("also", ["", "at 15s pause 3..10 for 3s", "regions 150ms 400ms"])
def test_a_broken_link_makes_no_other_member_exclude_a_machine(simulate, also):
    result = simulate("at 15s block 3..10 to 1", also, "at 19s heal")
    assert result["total"] > 0 and result["false"] == 0


def test_a_member_that_loses_its_own_link_excludes_no_other(simulate):
    assert simulate("at 15s partition 1 | 2..10", "at 18s heal")["total"] == 9


@pytest.mark.parametrize("network", ["", "regions 40ms 150ms"])
def test_ten_percent_loss_excludes_nothing(simulate, network):
    assert simulate(network, "link loss 10%", seconds=600)["total"] == 0


@pytest.mark.parametrize("loss", [40, 50, 60])
def test_a_lossy_machine_does_not_flap(simulate, loss):
    result = simulate("suspicion 1m", f"at 15s link of 1 loss {loss}%", "at 315s heal", seconds=420)
    assert 1 <= result["most_of_a_pair"] <= 3


def test_a_link_that_keeps_going_down_does_not_flap(simulate):
    result = simulate("at 15s every 15s 20 times partition 1 | 2..10", "at 16s every 15s 20 times heal", seconds=420)
    assert result["most_of_a_pair"] == 3


@pytest.mark.parametrize("others", ["", "failover 5s of 3..10", "profile serf of 4..10"])
def test_members_with_the_setting_keep_their_time_among_others(simulate, others):
    for dead in (2, 3):
        result = simulate(others, f"at 15s vanish {dead}", "at 15500ms start all", setting="failover 500ms of 1,2")
        assert result["of_dead"] == dead - 1 and result["false_failures"] == 0


def test_a_serf_agent_is_left_to_the_failure_detector(simulate):
    result = simulate("profile serf of 6..10", "at 15s vanish 7", setting="failover 500ms of 1..5")
    assert (result["total"], result["crashes_known"]) == (0, 1)


@pytest.mark.parametrize("members", [3, 40])
def test_an_idle_member_sends_ten_heartbeats_and_ten_acks_per_second(simulate, members):
    on, off = (simulate(members=members, setting=setting)["datagrams"] for setting in ("failover 500ms", ""))
    assert (on - off) / members / 60 == pytest.approx(20, abs=1)


@pytest.mark.slow
@pytest.mark.unsanitized
def test_there_are_no_more_false_failures_than_without_the_setting(simulate):
    """Runs with and without it diverge, so the totals differ by chance. A tenth allows for that."""
    faults = ("at 15s link loss 30%", "at 15s every 8s 10 times pause any 1 for 6s", "at 100s heal")
    on, off = (sum(simulate(*faults, setting=setting, seconds=200, seed=seed)["false_failures"] for seed in range(60))
               for setting in ("failover 500ms", ""))
    assert 0 < on <= 1.1 * off
