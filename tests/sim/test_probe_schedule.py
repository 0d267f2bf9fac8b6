"""Only the worst case of failure detection depends on the probe schedule. Where members cannot share it, they detect a
failure as fast as in random order. `needs-probe-schedule` shows the worst case itself."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

import pytest

ROOT = Path(__file__).parents[2]
SIMULATOR = Path(os.environ.get("CSERF_BINARY", ROOT / "build/serf")).with_name("serf-sim")
pytestmark = [pytest.mark.unsanitized,
              pytest.mark.skipif(not SIMULATOR.exists(), reason="serf-sim is not built beside the program")]

SCENARIOS = sorted(path.stem for path in ROOT.glob("tools/sim/scenarios/probes-*.scenario"))
CRASHES = 60  # in each of them
# In random order, the wait for a probe has a standard deviation of a second. Two means of 60 such waits differ by chance,
# and this is three standard errors.
CHANCE_SECONDS = 0.55


def simulate(*words: str | Path) -> Any:
    return json.loads(subprocess.run([SIMULATOR, "--format=json", *words], capture_output=True, text=True, check=False).stdout)


@pytest.mark.slow
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_detection_is_no_slower_than_in_random_order(scenario: str) -> None:
    scheduled, random = simulate(scenario), simulate("--without", "probe-schedule", scenario)
    assert scheduled["violation"] is None and scheduled["crashes_known"] == CRASHES
    assert scheduled["mean_crash_seconds"] < random["mean_crash_seconds"] + CHANCE_SECONDS


@pytest.mark.parametrize("statement, is_checked", [
    ("", True), ("members 2", True), ("members 3", True), ("profile wan", True), ("profile local", True),
    ("suspicion 250ms", True), ("regions 40ms 150ms", True), ("at 5s crash 8", True), ("at 5s pause 2 for 3s", True),
    ("at 5s skew 2 by 3s", False), ("at 5s freeze 2", False), ("at 5s jump 2 by 3s", False), ("at 5s slow 2 by 1s", False),
    ("profile wan of 2", False), ("profile unscheduled", False), ("link loss 1%", False), ("at 60s vanish 2", False),
])
def test_the_worst_case_is_checked_wherever_clocks_and_lists_agree(statement: str, is_checked: bool, tmp_path: Path) -> None:
    path = tmp_path / "test.scenario"
    path.write_text(f"members 8\n{statement}\nat 0s start all over 2s join service\nat 60s vanish 1\nrun 130s\n", "utf-8")
    result = simulate(path)
    assert result["violation"] is None
    assert ("worst case" in result["active"]) == is_checked
