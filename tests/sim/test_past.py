"""Runs the scenarios of joins, rollouts, restarts and partitions in a cluster that has a long past (tools/sim/past.h)."""

import json
import os
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SIMULATOR = Path(os.environ.get("CSERF_BINARY", ROOT / "build/serf")).with_name("serf-sim")
pytestmark = pytest.mark.skipif(not SIMULATOR.exists(), reason="serf-sim is not built beside the program")


def violation(directory, text, *options):
    path = directory / "test.scenario"
    path.write_text(text, "utf-8")
    done = subprocess.run([SIMULATOR, "--format", "json", *options, path], capture_output=True, text=True, check=False)
    return json.loads(done.stdout)["violation"]


@pytest.mark.slow
@pytest.mark.unsanitized
@pytest.mark.parametrize("name, members", [
    ("form", 12), ("cold-start", 12), ("wave", 12), ("split-at-start", 6), ("rolling-restart", 8), ("restart-same-address", 12),
    ("restart-new-address", 8), ("restart-forgetful", 8), ("partition", 8), ("partition-small-side", 20)])
def test_a_built_in_scenario_also_passes_in_an_old_cluster(tmp_path, name, members):
    text = (ROOT / f"tools/sim/scenarios/{name}.scenario").read_text("utf-8")
    assert violation(tmp_path, f"past 3\n{text}", "--members", str(members)) is None


def test_losing_the_past_is_a_violation(tmp_path):
    found = violation(tmp_path, "members 2\npast 1\nat 0s crash 1\nat 1s start 2\nrun 10s\n")
    assert "does not hold the events of the past" in found["what"]


@pytest.mark.unsanitized
@pytest.mark.parametrize("seed", [1, 2])
def test_newcomers_that_met_each_other_first_report_none_of_the_past_as_missed(tmp_path, seed):
    text = "members 33\npast 3\nat 0s every 200ms 200 times event 1\nat 2s start 4..33 join 4\nat 6s join 5 once 1\nrun 60s\n"
    assert violation(tmp_path, text, "--seed", str(seed)) is None


@pytest.mark.parametrize("faults", [
    "at 0s partition 1..3 | 4\nat 75s heal", "at 0s partition 1,2 | 3,4\nat 38s heal", "at 0s pause 4 for 45s",
    "at 0s start 5..9 join 5\nat 5s join 5 once 1"], ids=["isolated", "halves", "pause", "scale-up"])
def test_the_right_members_of_an_old_cluster_get_a_reset(tmp_path, faults):
    assert violation(tmp_path, f"members 9\npast 4\nexpect resets\n{faults}\nrun 150s\n") is None


def test_a_twin_that_is_lost_with_its_sender_is_not_owed_to_it(tmp_path):
    """The second event has a twin from member 2, which reaches no other member."""
    text = """members 3
        expect guarantee
        at 0s start all over 1s join 1
        at 5s event 1
        at 10s block 2 to 1,3
        at 10s event 1
        at 10050ms restart 2 after 1s
        at 10500ms heal
        run 60s"""
    assert violation(tmp_path, text) is None


def test_a_later_deploy_from_newcomers_with_their_own_clock_is_not_stale(tmp_path):
    text = """members 4
        expect guarantee
        at 0s start 1,2 join 1
        at 5s every 1s 8 times event 1
        at 20s start 3,4 join 3
        at 25s every 1s 3 times event 3
        at 30s join 3 once 1
        run 90s"""
    assert violation(tmp_path, text) is None
