"""Tests the options and reports of build/serf-sim. test_scenarios.py tests the simulation itself."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).parents[2] / "tools"))
from sim import engine, measurements  # noqa: E402

SIMULATOR = Path(os.environ.get("CSERF_BINARY", Path(__file__).parents[2] / "build/serf")).with_name("serf-sim")
pytestmark = pytest.mark.skipif(not SIMULATOR.exists(), reason="serf-sim is not built beside the program")


def simulate(*words):
    return subprocess.run([SIMULATOR, *words], capture_output=True, text=True, check=False)


def test_every_built_in_scenario_has_a_description():
    lines = simulate("--list").stdout.splitlines()
    assert len(lines) > 30
    assert not [line for line in lines if not re.fullmatch(r"[a-z-]+ +[A-Z].{18,158}\.", line)]


@pytest.mark.parametrize("words", ["--list", "--help", "--show form", "--members 5 form", "--members 5 --trace - form",
                                   "--members 5 --plot - form", "--starts 2 --members 3"])
def test_it_exits_quietly_when_its_reader_has_gone(words):
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "wb") as pipe:
        done = subprocess.run([SIMULATOR, *words.split()], stdout=pipe, stderr=subprocess.PIPE, text=True, check=False)
    assert (done.returncode, done.stderr) == (141, "")


def test_a_violation_is_reported_with_the_command_that_repeats_it(tmp_path):
    scenario = tmp_path / "late.scenario"
    scenario.write_text("members 10\nsettle within 1ms\nat 0s start all over 1s\n", "utf-8")
    done = simulate("--seed", "3", scenario)
    assert done.returncode == 1
    assert done.stdout.startswith("late: FAILED\n")
    assert done.stdout.endswith(f"  to repeat it    serf-sim --seed 3 {scenario}\n")
    assert json.loads(simulate("--format", "json", scenario).stdout)["violation"]["invariant"] == "agreement"


def test_a_seed_is_the_same_run_alone_and_among_others():
    several = simulate("--random", "4", "--seed", "5", "--jobs", "3")
    agreement, seed = re.search(r"([\d.]+ s) at worst \(seed (\d+)\)", several.stdout).groups()
    alone = simulate("--random", "1", "--seed", seed)
    assert re.search(r"agreement +([\d.]+ s)", alone.stdout)[1] == agreement


@pytest.mark.parametrize("words, error", [
    (["--seed"], "flag needs an argument: -seed"),
    (["--jobs", "0", "killed"], "--jobs must be a number from 1 to 64"),
    (["--search", "2"], 'invalid value "2" for flag -search: parse error; write a number with its unit'),
    (["nowhere"], "nowhere: no scenario of that name is built in"),
    (["/dev/zero"], "/dev/zero: a scenario is text of at most 65536 bytes"),
    (["--members", "3", "partition-three"], "partition-three:7: it names members that there are not: there are 3"),
    (["--trace", "/dev/full", "--members", "5", "form"], "/dev/full can't be written whole"),
])
def test_a_usage_error_exits_with_status_2(words, error):
    done = simulate(*words)
    assert done.returncode == 2
    assert f"serf-sim: {error}" in done.stderr


def test_dissemination_is_reported_next_to_the_formula():
    """The formula of serf.io's convergence simulator gives 1.8 s for 30 members."""
    done = simulate("--scale", "--members", "30")
    assert re.search(r"(?m)^\| 30 \| \d+ ms \| \d+ ms \| 1\.80 s \|", done.stdout)


# --- the evaluation of failure detectors ---


@pytest.fixture(name="played")
def fixture_played(monkeypatch):
    """Runs one anomaly with a detector, and returns the totals of what its members reported."""
    monkeypatch.setattr(engine, "PROGRAM", SIMULATOR.with_name("sim-engine"))

    def played(name, c, d_ms, i_ms):
        detector = next(detector for detector in measurements.DETECTORS if detector.name == name)
        (request, result), = measurements.measure([measurements.Anomaly(7, c, d_ms, i_ms).request(detector)], 1)
        sums = measurements.Sums()
        sums.add(request, result)
        return sums
    return played


def test_plain_swim_has_false_positives_and_cserf_does_not(played):
    """Long stalls, with only 4 ms between them to read the buffered input."""
    assert played("swim", 4, 32768, 4).false_positives > 0
    assert played("cserf", 4, 32768, 4).false_positives == 0


@pytest.mark.parametrize("baseline, datagrams, size", [("swim", 65455, 13168898), ("lifeguard", 89389, 15021549)])
def test_no_addition_to_the_protocol_changes_a_baseline(played, baseline, datagrams, size):
    """If this fails, give the addition a rule in enum swim_rule or enum serf_mechanism. Change the figures only if SWIM,
    Lifeguard or the simulator itself has changed, and then run `make proof ONLY=--lifeguard`."""
    sums = played(baseline, 4, 32768, 4)
    assert (sums.datagrams, sums.bytes) == (datagrams, size)


def test_members_that_are_stalled_for_long_are_reported_by_all(played):
    sums = played("cserf", 2, 32768, 0)
    assert len(sums.first_ms) == len(sums.all_ms) == 2
    assert all(4000 <= first <= last <= 32768 for first, last in zip(sums.first_ms, sums.all_ms))  # a suspicion takes 4 s


def test_the_same_anomaly_has_the_same_result(played):
    assert played("lifeguard", 2, 16384, 0) == played("lifeguard", 2, 16384, 0)


def test_updates_reach_every_member_of_an_idle_cluster(monkeypatch):
    monkeypatch.setattr(engine, "PROGRAM", SIMULATOR.with_name("sim-engine"))
    (request, result), = measurements.measure([measurements.scale_request(20, 1)], 1)
    for samples in measurements.spreads(request, result).values():
        assert len(samples) == measurements.SAMPLES
        assert all(0 < first <= half <= last < 30000 for first, half, last in samples)
