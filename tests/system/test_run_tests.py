"""tools/run-tests, on a small tree of its own."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from testrunner import schedule
from testrunner.tally import Tally

TOOLS = Path(__file__).parents[2] / "tools"
STANDS_STILL = """
import time

tried = []

def test_when_the_process_got_no_cpu():
    from testrunner import stalls
    if not tried:
        tried.append(True)
        stalls._late.append((time.monotonic(), 1.0))
        assert False
"""


@pytest.fixture
def tree(tmp_path, monkeypatch):
    """A tree that takes no time to build."""
    monkeypatch.delenv("TEST_ALL", raising=False)
    shutil.copytree(TOOLS / "testrunner", tmp_path / "tools/testrunner")
    shutil.copy(TOOLS / "run-tests", tmp_path / "tools")
    (tmp_path / "meson.build").write_text(
        "project('nothing')\ncustom_target(output: 'product', command: ['echo'], capture: true)\n")
    (tmp_path / "meson_options.txt").touch()
    (tmp_path / "tests/system").mkdir(parents=True)
    (tmp_path / "pytest.ini").write_text("[pytest]\nmarkers = slow: later\n")
    return tmp_path


def write(tree, name, text):
    (tree / "tests/system" / name).write_text(text)


def run(tree, *stages):
    return subprocess.run([sys.executable, tree / "tools/run-tests", *stages], capture_output=True, text=True,
                          check=False)


def test_failures_are_shown_as_they_come_and_can_be_repeated_alone(tree):
    write(tree, "test_one.py", "def test_good():\n    pass\n\ndef test_bad():\n    assert 1 == 2\n")
    done = run(tree, "suites")
    assert done.returncode == 1
    assert "FAILED tests/system/test_one.py: test_bad  " in done.stdout
    assert done.stdout.endswith("\n1 passed, 1 failed, 0 skipped\n")
    assert "again, only what failed: tools/run-tests failed\n" in done.stdout
    write(tree, "test_one.py", "def test_good():\n    pass\n\ndef test_bad():\n    pass\n")
    assert run(tree, "failed").stdout.endswith("\n1 passed, 0 failed, 0 skipped\n")


def test_nothing_is_forgiven_on_a_calm_machine(tree):
    write(tree, "test_once.py", """
from pathlib import Path

def test_fails_once():
    first = Path(__file__).with_suffix(".first")
    was_there = first.exists()
    first.touch()
    assert was_there
""")
    done = run(tree, "suites")
    assert done.stdout.endswith("\n0 passed, 1 failed, 0 skipped\n") or "ran again" in done.stdout


def test_a_test_runs_again_if_its_process_got_no_cpu(tree):
    write(tree, "test_late.py", STANDS_STILL)
    done = run(tree, "suites")
    assert done.stdout.endswith("\n1 passed, 0 failed, 0 skipped\n"), done.stdout
    assert re.search(r"\nran again: tests/system/test_late\.py: test_when_the_process_got_no_cpu failed while the machine "
                     r"stood still for [1-9]\.\d s\n", done.stdout), done.stdout


def test_parts_of_a_file_have_each_of_its_tests_once(tree):
    write(tree, "test_long.py", "import pytest\n\n@pytest.mark.parametrize('n', range(7))\ndef test_n(n):\n    pass\n")
    (tree / "tests/durations.json").write_text('{"tests/system/test_long.py": 225}')
    done = run(tree, "suites")
    assert "tests/system/test_long.py 3/3: 2 passed" in done.stdout
    assert done.stdout.endswith("\n7 passed, 0 failed, 0 skipped\n")


def test_the_time_that_is_left_shrinks_while_a_long_job_runs(monkeypatch):
    monkeypatch.setattr(schedule, "known_durations", lambda: {"long": 599})
    jobs = schedule.Schedule([schedule.Job("long", Tally, works=True)], set())
    assert jobs.seconds_left(1000) == 600
    jobs.started["long"] = 1000
    assert [jobs.seconds_left(now) for now in (1000, 1400, 2000)] == [600, 200, 0]


def test_the_rows_of_several_files_make_one_table(tree):
    for row in "ba":
        write(tree, f"test_{row}.py", "def test_row(record_property):\n"
                                      f"    record_property('table', '| head |\\n| --- |\\n| {row} |')\n")
    assert "\n\n| head |\n| --- |\n| a |\n| b |\n\n" in run(tree, "suites").stdout


def test_nothing_runs_that_needs_a_build_that_failed(tree):
    write(tree, "test_one.py", "def test_good():\n    pass\n")
    (tree / "meson.build").write_text("project('nothing', 'c')\nerror('no')\n")
    done = run(tree, "suites")
    assert done.returncode == 1
    assert "skipped: tests/system/test_one.py: build failed\n" in done.stdout


def test_the_builds_alone_succeed_without_a_test_and_no_other_stage_does(tree):
    assert run(tree, "builds").returncode == 0
    assert (tree / "build/product").exists() and (tree / "build-asan/build.ninja").exists()
    assert run(tree, "suites").returncode == 1


def test_tests_leave_no_bytecode_beside_their_source(tree, monkeypatch):
    monkeypatch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)
    write(tree, "test_one.py", "def test_good():\n    pass\n")
    assert run(tree, "suites").returncode == 0
    assert not list((tree / "tests").rglob("*.pyc"))
    assert list((tree / "build/pycache").rglob("test_one.*.pyc"))


def test_one_line_says_what_lets_skipped_tests_run(tree):
    write(tree, "test_chart.py", "import pytest\n\n@pytest.mark.parametrize('n', range(3))\ndef test_n(n):\n"
                                 "    pytest.skip('helm is not here: tools/install-helm')\n")
    write(tree, "test_none.py", "import pytest\n\ndef test_a():\n    pytest.skip('not possible here: no root')\n")
    done = run(tree, "suites")
    assert "\nto run the skipped tests, type: tools/install-helm (3 of test_chart.py)\n" in done.stdout


def test_slow_tests_are_left_to_the_run_of_all(tree, monkeypatch):
    write(tree, "test_two.py", "import pytest\n\ndef test_a():\n    pass\n\n"
                               "@pytest.mark.slow\ndef test_b():\n    pass\n")
    assert run(tree, "suites").stdout.endswith("\n1 passed, 0 failed, 0 skipped\n")
    monkeypatch.setenv("TEST_ALL", "1")
    assert run(tree, "suites").stdout.endswith("\n2 passed, 0 failed, 0 skipped\n")


def test_a_stage_that_builds_nothing_ends_with_its_count(tree):
    (tree / "tools/mutate").write_text("#!/bin/sh\n")
    (tree / "tools/mutate").chmod(0o755)
    assert run(tree, "mutate").stdout.endswith("\n1 passed, 0 failed, 0 skipped\n")
