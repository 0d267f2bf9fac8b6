"""Who gets the reset `dropped`. Every run is also checked against the invariants in tools/sim/resets.h."""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SIMULATOR = Path(os.environ.get("CSERF_BINARY", ROOT / "build/serf")).with_name("serf-sim")
pytestmark = pytest.mark.skipif(not SIMULATOR.exists(), reason="serf-sim is not built beside the program")


def run(*words):
    done = subprocess.run([SIMULATOR, "--format=json", *words], capture_output=True, text=True, check=False)
    assert json.loads(done.stdout)["violation"] is None


@pytest.fixture(name="members_reset")
def _members_reset(tmp_path):
    def members_reset(members, *statements, started=None):
        path, trace = tmp_path / "test.scenario", tmp_path / "trace"
        path.write_text("\n".join([f"members {members}", f"at 0s start 1..{started or members} join 1", *statements,
                                   "expect resets", "run until agreed for 30s"]), "utf-8")
        run(f"--trace={trace}", path)
        return {int(number) for number in re.findall(r" m(\d+) reset dropped", trace.read_text("utf-8"))}
    return members_reset


@pytest.mark.parametrize("members", [3, 8])
@pytest.mark.parametrize("fault", ["partition 1 | 2..{members}", "block 1 to 2..{members}", "pause 1 for 60s",
                                   "restart 1 after 60s"])
def test_the_outage_of_one_member_resets_no_other(members_reset, members, fault):
    assert members_reset(members, f"at 20s {fault.format(members=members)}", "at 80s heal") <= {1}


def test_both_sides_of_a_partition_are_reset(members_reset):
    assert members_reset(5, "at 20s partition 1..3 | 4,5", "at 80s heal") == {1, 2, 3, 4, 5}


def test_a_scale_up_resets_no_member(members_reset):
    assert not members_reset(8, "at 20s start 4..8 join 4", "at 23s join 4 once 1", started=3)


@pytest.mark.parametrize("name, seed", [("restart-before-healing", 102832), ("three-sides-reaped", 704973)])
def test_outages_in_which_no_member_can_tell_the_majority(name, seed):
    run(f"--seed={seed}", Path(__file__).with_name("scenarios") / f"{name}.scenario")
