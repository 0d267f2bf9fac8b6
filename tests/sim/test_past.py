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
