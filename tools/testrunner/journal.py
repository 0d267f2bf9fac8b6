"""Saves the result of each job as soon as it ends, in build/test-runs.

A run is one command of tools/run-tests together with the attempts that continue it. Each command has a file of its own, so
trying out a fix leaves a long run's results alone. The file has one JSON value per line, and is only appended to."""

import contextlib
import dataclasses
import json
import os
import time
from dataclasses import dataclass
from pathlib import Path

from testrunner import source
from testrunner.schedule import Duration, Job
from testrunner.tally import ROOT, Tally

DIRECTORY = Path(ROOT, "build", "test-runs")
LAST = DIRECTORY / "last.json"
SETTINGS = ("TEST_ALL", "FUZZ_SECONDS", "SOAK_SECONDS", "SOAK_SEED")  # the variables that change what a command tests
PASSED = '"the run has passed"'


@dataclass(frozen=True)
class Command:
    arguments: list[str]
    settings: dict[str, str]

    @property
    def file(self) -> Path:
        return DIRECTORY / f"{source.digest((self.arguments, self.settings))}.jsonl"

    def has_passed(self) -> bool:
        return self.file.exists() and self.file.read_text("ascii", "replace").endswith(PASSED)


@dataclass(frozen=True)
class Result:
    run: str  # the name of its file
    attempt: float  # when the runner started, as a value of time.time()
    ended: float
    source: str  # empty if it is unknown, or has changed since the runner started
    commit: str  # describes the source for people
    job: str  # This and the next five come from the Job.
    whole: str
    parts: int
    suite: str
    earlier: list[str]
    fingerprint: str
    complete: bool  # nothing failed or was skipped
    # Whether each test has passed. None stands for a failure that belongs to no test, and so puts all of them in doubt.
    tests: dict[str, bool] | None
    seconds: float | None  # None unless it says how long the whole job takes
    cpu_s: float


def last_command() -> Command | None:
    try:
        return Command(**json.loads(LAST.read_bytes()))
    except (FileNotFoundError, ValueError):
        return None


def results() -> list[Result]:
    """Returns those of all runs, oldest first. A line that was cut short is no result, so its job runs again."""
    found = []
    for file in DIRECTORY.glob("*.jsonl"):
        for line in file.read_bytes().splitlines():
            with contextlib.suppress(ValueError, TypeError):
                found.append(Result(**json.loads(line)))
    return sorted(found, key=lambda result: result.ended)


class Journal:
    """Writes one attempt of a run."""

    def __init__(self, command: Command, keep_results: bool):
        self.file, self.attempt = command.file, time.time()
        self.source, self.commit = source.current(), source.description()
        self.source_has_changed = False
        DIRECTORY.mkdir(parents=True, exist_ok=True)
        if not keep_results:
            self.file.unlink(missing_ok=True)
        text = json.dumps(dataclasses.asdict(command))
        self._append(text)
        LAST.write_text(text, "ascii")

    def _append(self, line: str) -> None:
        with open(self.file, "a", encoding="ascii") as file:
            file.write(f"\n{line}")  # The previous line may have been cut short.

    def save(self, job: Job, tally: Tally, seconds: float) -> None:
        self.source_has_changed |= source.current() != self.source
        complete = not tally.failures and not tally.skips
        tests = tally.tests if job.suite else None
        if tests is None and not tally.failures:  # The job counts as a single test, unless it only builds something.
            tests = {job.name: True} if complete and tally.passed else {}
        is_typical = not tally.failures and not tally.left_out and (complete or tally.passed)
        result = Result(run=self.file.name, attempt=self.attempt, ended=time.time(),
                        source="" if self.source_has_changed else self.source, commit=self.commit, job=job.name,
                        whole=job.whole, parts=job.parts, suite=job.suite or job.name, earlier=list(job.earlier),
                        fingerprint="" if self.source_has_changed and not job.suite else job.fingerprint(),
                        complete=complete, tests=tests, seconds=seconds if is_typical else None,
                        cpu_s=sum(tally.cpu_s.values()))
        self._append(json.dumps(dataclasses.asdict(result)))

    def save_success(self) -> None:
        self._append(PASSED)


def settings() -> dict[str, str]:
    return {name: os.environ[name] for name in SETTINGS if os.environ.get(name)}


def durations(attempt: float | None = None) -> dict[str, Duration]:
    """Returns {Job.whole: its latest duration}, for the jobs that one attempt has run from start to end."""
    shards: dict[tuple[float, str], dict[str, tuple[float, float]]] = {}
    found: dict[str, Duration] = {}
    for result in results():
        if result.seconds is not None and attempt in (None, result.attempt):
            times = shards.setdefault((result.attempt, result.whole), {})
            times[result.job] = (result.seconds, result.cpu_s)
            if len(times) == result.parts:
                elapsed, cpu = (round(sum(column)) for column in zip(*times.values()))
                found[result.whole] = Duration(elapsed=elapsed, cpu=cpu)
    return found
