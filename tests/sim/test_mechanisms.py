"""Every mechanism that cserf adds to SWIM, Lifeguard and Serf is needed: its scenario passes with it, and fails without it
while all others are on."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SIMULATOR = Path(os.environ.get("CSERF_BINARY", ROOT / "build/serf")).with_name("serf-sim")
pytestmark = [pytest.mark.unsanitized,  # it would take ten minutes
              pytest.mark.skipif(not SIMULATOR.exists(), reason="serf-sim is not built beside the program")]
sys.path.insert(0, str(ROOT / "tools"))

from sim.scenario import PROFILES, scenario_of  # noqa: E402

MECHANISMS = sorted(path.stem.removeprefix("needs-") for path in ROOT.glob("tools/sim/scenarios/needs-*.scenario"))
SEEDS = (1, 2, 3)  # several, so that neither outcome is one lucky run


def simulate(*words):
    return subprocess.run([SIMULATOR, *words], capture_output=True, text=True, check=False)


def violation(mechanism, seed, *options):
    return json.loads(simulate("--format", "json", "--seed", str(seed), *options, f"needs-{mechanism}").stdout)["violation"]


@pytest.mark.slow
@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_scenario_passes_with_its_mechanism_and_fails_without_it(mechanism):
    for seed in SEEDS:
        assert violation(mechanism, seed) is None
        assert violation(mechanism, seed, "--without", mechanism), f"seed {seed} passes without {mechanism}"


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_scenario_leaves_all_other_mechanisms_on(mechanism):
    """Besides the settings that a user has, a scenario can take the overlay away, or set fields of the SWIM layer."""
    path = ROOT / f"tools/sim/scenarios/needs-{mechanism}.scenario"
    scenario = scenario_of(str(path), path.read_text("utf-8"))
    assert PROFILES.index("serf") not in [rule["profile"] for rule in scenario.get("profiles", [])]
    assert set(scenario.get("swim", {})) <= {"suspicion_time"}


def test_every_switch_has_a_scenario_and_an_entry_in_the_design_page():
    switches = re.findall(r'\{"([a-z-]+)",', (ROOT / "tools/sim/mechanisms.c").read_text("utf-8"))
    documented = re.findall(r"`needs-([a-z-]+)`", (ROOT / "docs/design.md").read_text("utf-8"))
    assert sorted(switches) == MECHANISMS == sorted(set(documented))


def test_the_command_that_repeats_a_violation_disables_the_mechanism_too():
    repeat = violation("overlay", 2, "--without", "overlay")["repeat"]
    assert repeat == "serf-sim --without overlay --seed 2 needs-overlay"


@pytest.mark.parametrize("words, error", [
    (["--without", "gravity", "killed"], "--without must be one of a"),
    (["--without", "overlay", "--scale"], "--without goes with scenarios"),
])
def test_misuse_of_without_exits_with_status_2(words, error):
    done = simulate(*words)
    assert done.returncode == 2 and error in done.stderr


@pytest.mark.parametrize("fault", ["link loss 40%", "link delay 300ms..900ms", "pause any 3 for 4s", "block all to 1"])
def test_refusals_change_nothing_while_every_agent_runs(fault, tmp_path):
    """Equal digests mean equal traffic and equal false positives, both during the fault and in the idle time after it."""
    scenario = tmp_path / "running.scenario"
    scenario.write_text(f"members 10\nat 0s start all join service\nat 10s {fault}\nat 40s heal\nrun 90s\n", "utf-8")
    digests = [json.loads(simulate("--format", "json", *options, scenario).stdout)["digest"]
               for options in ([], ["--without", "refused-probe"])]
    assert digests[0] == digests[1]
