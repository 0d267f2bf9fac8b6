"""How the benchmark reports repeated runs and a busy machine."""

import importlib
import runpy
import sys
from types import SimpleNamespace

import pytest

from agents import REPOSITORY


@pytest.fixture
def bench(monkeypatch):
    monkeypatch.syspath_prepend(REPOSITORY / "bench")
    names = runpy.run_path(str(REPOSITORY / "bench/run"))
    return SimpleNamespace(cells=names["cells"], load=names["machine_load"], median_row=sys.modules["row"].median_row)


def test_a_row_has_the_median_and_the_range_of_all_runs(bench):
    assert bench.cells(bench.median_row("delayed", [90, 8, 10], [6, 7, 1500]))[1:3] == ("10 (8 to 90)", "7 (6 to 1,500)")


@pytest.mark.parametrize("runs, met", [([0, 0, 0], "yes"), ([0, 2, 0], "NO")])
def test_a_limit_is_met_only_if_every_run_meets_it(bench, runs, met):
    assert bench.cells(bench.median_row("failed", runs, limit=0))[-1] == met


@pytest.mark.parametrize("ratio, text, met",
                         [(1 / 12, "1/12", "NO"), (0.75, "0.75", "NO"), (1, "1", "yes"), (1.25, "1.25", "yes")])
def test_a_row_shows_the_ratio_that_it_is_judged_by(bench, ratio, text, met):
    assert bench.cells(bench.median_row("memory", [8], [10], ratio=ratio))[-2:] == (text, met)


def test_a_message_that_has_not_arrived_is_lost_unless_a_later_clear_stands_for_it(bench):
    delays_of = importlib.import_module("busy_rows").delays_of
    stamps, arrivals = ["1000000", "2000000", "6000000"], {"1000000": "3000000", "": 5000000}
    assert delays_of(stamps, arrivals, 10_000_000) == ([2, 3, 4], 1)


def test_stolen_time_counts_as_used_and_waiting_for_a_disk_does_not(bench):
    assert bench.load.cpu_share("cpu  5 5 5 5 5 5 5 5 5 5\n", "cpu  15 5 10 75 10 5 5 15 9 5\n") == 0.25


def test_a_run_is_busy_if_other_work_used_the_cpus_in_any_sample(bench):
    after_the_build = {"at the start": bench.load.Load(1.9, 0.01)}
    assert bench.load.summary(after_the_build) == "At the start: load average 1.90, CPUs 1% in use."
    assert "BUSY RUN: other work used the CPUs (50% later)" in bench.load.summary(
        {**after_the_build, "later": bench.load.Load(0.1, 0.5)})
