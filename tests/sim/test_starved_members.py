"""What the allowance for CPU starvation may cost. The scenario needs-starvation-allowance shows what it gains."""

import json
import os
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SIMULATOR = Path(os.environ.get("CSERF_BINARY", ROOT / "build/serf")).with_name("serf-sim")
pytestmark = pytest.mark.skipif(not SIMULATOR.exists(), reason="serf-sim is not built beside the program")

STARVATIONS = ["slow all by 400ms", "slow all by 2s", "starve all on 0.1%"]


@pytest.fixture(name="compare", params=[1, 2])
def _compare(request, tmp_path):
    """Runs ten members with the allowance and without it, and returns both results."""
    path = tmp_path / "test.scenario"

    def run(*options):
        done = subprocess.run([SIMULATOR, "--format=json", f"--seed={request.param}", *options, path],
                              capture_output=True, text=True, check=False)
        return json.loads(done.stdout)

    def compare(*statements):
        path.write_text("\n".join(["members 10", "at 0s start all over 1s", *statements, "run 150s"]), "utf-8")
        result = run()
        assert result["violation"] is None
        return result, run("--without=starvation-allowance")
    return compare


@pytest.mark.parametrize("fault", ["at 28s pause all for 2s", "at 31s pause all for 2s", "at 28s stall all for 2s",
                                   "at 29s jump all by 10s", "at 8s every 10s 5 times pause all for 2s",
                                   "at 9s slow all by 50ms"])
def test_members_that_are_not_starved_behave_exactly_as_without_the_allowance(compare, fault):
    result, without = compare(fault, "at 30s crash 3")
    assert result["crashes_known"] == 1
    assert result["digest"] == without["digest"]


@pytest.mark.parametrize("fault", STARVATIONS)
def test_starved_members_detect_a_crash_within_the_documented_extra_time(compare, fault):
    result, without = compare(f"at 10s {fault} for 90s", "at 30s crash 3")
    assert result["crashes_known"] == 1 and result["digest"] != without["digest"]
    assert result["worst_crash_seconds"] <= without["worst_crash_seconds"] + 24


def test_detection_is_fast_again_soon_after_the_starvation(compare):
    result, _ = compare("at 10s slow all by 2s for 20s", "at 37s crash 3")
    assert 0 < result["worst_crash_seconds"] < 10


def test_the_allowance_does_not_delay_fast_failover(compare):
    result, without = compare("failover 500ms", "at 10s slow all by 200ms for 90s", "at 30s vanish 3")
    assert result["exclusions"]["total"] == result["exclusions"]["of_dead"] == 9
    assert 0 < result["exclusions"]["worst_seconds"] <= without["exclusions"]["worst_seconds"]


@pytest.mark.parametrize("fault", STARVATIONS)
def test_starved_members_are_not_unreachable(compare, fault):
    result, _ = compare("failover 500ms", f"at 10s {fault} for 60s")
    assert result["exclusions"]["total"] == 0
