"""tools/run-searches, with a fake job search that fails for the seeds that a test names."""

import subprocess
import sys

import pytest

from agents import REPOSITORY

PROGRAM = """#!/bin/sh
for seed in $(seq "$JOB_SEED" $((JOB_SEED + JOB_SEEDS - 1))); do
    case $seed in 103) exit 1 ;; 110) kill -KILL $$ ;; esac
done
"""


def search(build, *options):
    command = [sys.executable, REPOSITORY / "tools/run-searches", f"--build={build}", "--seconds=0", "--only=jobs", *options]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@pytest.fixture(name="build")
def _build(tmp_path):
    program = tmp_path / "a build/tests/unit/agent/jobs/test_job_promises"
    program.parent.mkdir(parents=True)
    program.write_text(PROGRAM, "utf-8")
    program.chmod(0o755)
    return tmp_path / "a build"


def test_each_failure_and_crash_of_a_batch_gets_a_command_that_repeats_it(build):
    done = search(build, "--seed=100")
    commands = done.stdout.partition("To repeat the failures:\n")[2].splitlines()
    assert done.returncode == 1
    assert [command.split()[0] for command in commands] == ["JOB_SEED=103", "JOB_SEED=110"]
    assert subprocess.run(commands[0], shell=True, check=False).returncode == 1


def test_each_run_starts_from_a_fresh_seed_and_counts_its_seeds(build):
    first, second = search(build), search(build)
    assert first.returncode == 0 and "16 seeds" in first.stdout
    assert first.stdout.splitlines()[0] != second.stdout.splitlines()[0]


def test_a_search_that_is_not_built_is_an_error_and_no_failing_seed(tmp_path):
    done = search(tmp_path)
    assert done.returncode == 2 and "make search" in done.stderr and "FAILED" not in done.stdout
