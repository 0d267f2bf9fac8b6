"""Scenarios that break a promise for a reason that docs/guarantees.md gives. Each is expected to fail, so a change that
removes the limit has to remove its exception from the manual too."""

import json
import os
import subprocess
from pathlib import Path

import pytest

SIMULATOR = Path(os.environ.get("CSERF_BINARY", Path(__file__).parents[2] / "build/serf")).with_name("serf-sim")
pytestmark = pytest.mark.skipif(not SIMULATOR.exists(), reason="serf-sim is not built beside the program")

# The scenario, its seed, the invariant that it violates, and the words with which the manual's exception begins.
LIMITS = [
    ("newcomers-cut-off", 1, "gap report", "New members that reach only each other"),
    ("contacted-before-its-join", 4, "gap report", "An agent that has not joined can pass for another cluster"),
    ("alone-after-all-were-down", 246, "guarantee", "After all members have been down at once"),
    ("late-after-all-were-down", 1799091468271195, "guarantee", "After all members have been down at once"),
    ("deploy-from-a-send-queue", 1425, "guarantee", "Just after two clusters have merged"),
    ("own-deploy-before-the-join", 1799090890925110, "guarantee", "A coalescible event gives way"),
    ("late-leave-intent", 1799090890923998, "last tags", "A leave that arrives late looks like"),
    ("usable-for-one-verdict", 522, "resets", "The reset can also go to the other side"),
    ("usable-for-one-verdict", 60, "resets", "The reset can also go to the other side"),
]


@pytest.mark.parametrize("name, seed, invariant, exception", LIMITS, ids=[f"{limit[0]}-{limit[1]}" for limit in LIMITS])
def test_the_scenario_fails_as_the_manual_says(name, seed, invariant, exception):
    assert exception in (Path(__file__).parents[2] / "docs/guarantees.md").read_text("utf-8")
    scenario = Path(__file__).with_name("scenarios") / f"{name}.scenario"
    done = subprocess.run([SIMULATOR, "--format=json", f"--seed={seed}", scenario], capture_output=True, text=True, check=False)
    violation = json.loads(done.stdout)["violation"]
    assert violation and violation["invariant"] == invariant
