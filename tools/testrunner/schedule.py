"""Runs jobs in parallel, and shows progress with an estimate of the remaining time.

There are two pools. Builds, simulations and fuzzers are CPU-bound, so one runs per CPU. Test files with real agents
mostly wait for protocol timers, so many run at once; but no new one starts while the machine is overloaded.
That check comes too late for a heavy file, whose load builds up after its start, so only one of those runs per CPU."""

import json
import os
import re
import shlex
import sys
import threading
import time
import traceback
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import TypedDict

from testrunner import reasons, source, stalls
from testrunner.tally import CPUS, ROOT, Tally, log, usage

DURATIONS = os.path.join(ROOT, source.DURATIONS)  # {Job.whole: a Duration, or only the elapsed seconds}
DEFAULT_S = 20.0  # for a job without a recorded duration
# The estimate starts as if the machine had matched the recorded durations for this long, because the first few jobs
# say little about its speed.
PRIOR_S = 300
TEST_JOBS = os.environ.get("TEST_JOBS") or str(6 * CPUS)
if not TEST_JOBS.isdecimal() or int(TEST_JOBS) < 1:
    sys.exit(f"TEST_JOBS is '{TEST_JOBS}'; set it to the number of test files to run at once, which is at least 1")
WAITING_AT_ONCE = int(TEST_JOBS)
LATE_S, RECENT_S = 0.1, 2  # The machine is overloaded if this process was delayed by LATE_S in the last RECENT_S.


@dataclass(frozen=True)
class Job:
    name: str
    run: Callable[[], Tally]
    cpu_bound: bool = False
    alone: bool = False          # runs at the end of its round, with no other job beside it
    heavy: bool = False          # mostly waits, but keeps much of a CPU busy meanwhile
    after: tuple[str, ...] = ()  # jobs that must finish first; those that are not in this schedule count as finished
    parts: int = 1               # the number of shards of its test file
    guess_s: float = DEFAULT_S   # for all shards together, if no duration is recorded
    stage: str = ""              # what its CPU time counts toward; the default is the job itself
    # The rest lets a later attempt leave out what has passed.
    suite: str = ""  # names the tests that the job selects from, if it reports Tally.tests
    run_without: Callable[[Collection[str]], Tally] | None = None  # like `run`, but without these keys of Tally.tests
    # A digest of a suite's files, or of an artifact and its source. A build without one runs whenever another job needs it.
    fingerprint: Callable[[], str] = str
    earlier: tuple[str, ...] = ()  # the commits, other than the current source, on which the omitted tests have passed

    @property
    def whole(self) -> str:
        """The name without the shard number, which is the key in tests/durations.json."""
        return re.sub(r" \d+/\d+", "", self.name) if self.parts > 1 else self.name


class Duration(TypedDict):
    """The seconds that a job has taken, summed over its shards."""
    elapsed: float
    cpu: float


def _recorded() -> dict[str, Duration | float]:
    try:
        with open(DURATIONS, encoding="utf-8") as file:
            return dict(json.load(file))
    except FileNotFoundError:
        return {}


def known_durations() -> dict[str, float]:
    """Returns the elapsed seconds, which decide the order and the sharding, because most jobs wait for timers."""
    return {name: entry["elapsed"] if isinstance(entry, dict) else entry for name, entry in _recorded().items()}


def record(durations: Mapping[str, Duration]) -> None:
    """Adds or replaces these durations. Each job has one line, so that changes of the file merge."""
    lines = [f" {json.dumps(name)}: {json.dumps(entry)}" for name, entry in sorted({**_recorded(), **durations}.items())]
    with open(DURATIONS, "w", encoding="utf-8") as file:
        file.write("{\n" + ",\n".join(lines) + "\n}\n")


def failure_of_runner(name: str, error: Exception) -> Tally:
    """An exception would otherwise end only its thread, and the run could pass without the job."""
    return Tally().fail(name, "", traceback.format_exc(), f"{type(error).__name__}: {error}", shlex.join(sys.argv))


class Schedule:
    """One round of jobs. `broken` collects the names of failed jobs across rounds. `save` gets each job as it ends,
    with its result and its seconds."""

    def __init__(self, jobs: Sequence[Job], broken: set[str], parallel: bool = True,
                 save: Callable[[Job, Tally, float], None] = lambda *_: None):
        jobs = list({job.name: job for job in jobs}.values())
        durations = known_durations()
        self.seconds = {job.name: durations.get(job.whole, job.guess_s) / job.parts + 1 for job in jobs}
        # The longest chains start first, so that the last jobs to start are short.
        self.jobs = sorted(jobs, key=lambda job: -self._critical_path(job, jobs))
        self.all = list(self.jobs)
        self.started: dict[str, float] = {}  # values of time.monotonic()
        self.took: dict[str, float] = {}
        self.broken = broken
        self.save = save
        self.interrupted = False
        self.total = Tally()
        self.running = 0  # jobs that are not CPU-bound
        self.waiting_at_once = WAITING_AT_ONCE if parallel else 1
        self.changed = threading.Condition()

    def _critical_path(self, job: Job, jobs: Sequence[Job]) -> float:
        """Returns the seconds from the start of this job to the end of the last job that depends on it."""
        return self.seconds[job.name] + max((self._critical_path(one, jobs) for one in jobs if job.name in one.after), default=0)

    def run(self) -> Tally:
        stalls.start()
        workers = [threading.Thread(target=self._work, args=(cpu_bound,))
                   for cpu_bound, count in ((True, CPUS), (False, self.waiting_at_once))
                   for _ in range(count)]
        try:
            for worker in workers:
                worker.start()
            for worker in workers:
                worker.join()
        except KeyboardInterrupt:  # The running jobs get the signal too, and what they then report is no result.
            self.interrupted = True
            raise
        return self.total

    def _can_start(self, job: Job) -> bool:
        if job.alone and (len(self.started) > len(self.took) or not all(other.alone for other in self.jobs)):
            return False
        if job.heavy and sum(other.heavy and other.name in self.started.keys() - self.took for other in self.all) >= CPUS:
            return False
        return all(name in self.took or name not in self.seconds for name in job.after)

    def _next(self, cpu_bound: bool) -> Job | None:
        """Waits until a job of this pool can start. Returns None if none is left."""
        with self.changed:
            while not self.interrupted and any(job.cpu_bound == cpu_bound for job in self.jobs):
                if cpu_bound or self.running <= CPUS or stalls.worst_since(time.monotonic() - RECENT_S) < LATE_S:
                    for job in self.jobs:
                        if job.cpu_bound == cpu_bound and self._can_start(job):
                            self.jobs.remove(job)
                            self.running += not cpu_bound
                            self.started[job.name] = time.monotonic()
                            return job
                self.changed.wait(timeout=0.5)
            return None

    def _work(self, cpu_bound: bool) -> None:
        while job := self._next(cpu_bound):
            tally = self._run(job)
            if self.interrupted:
                return
            with self.changed:
                self.running -= not cpu_bound
                self.took[job.name] = time.monotonic() - self.started[job.name]
                try:
                    self.save(job, tally, self.took[job.name])
                except Exception as error:
                    tally.add(failure_of_runner(f"saving the result of {job.name}", error))
                self.total.add(tally)
                self._show(job, tally)
                self.changed.notify_all()

    def _run(self, job: Job) -> Tally:
        """Runs the job, or skips it if it depends on one that failed."""
        broken = [name for name in job.after if name in self.broken]
        usage.cpu_s = 0
        try:
            tally = Tally(skips=[(job.name, f"{broken[0]} failed")]) if broken else job.run()
        except Exception as error:
            tally = failure_of_runner(job.name, error)
        tally.cpu_s = {job.stage or job.name: usage.cpu_s}
        if broken or tally.failures:
            self.broken.add(job.name)
        return tally

    def seconds_left(self, now: float) -> float:
        """Estimates the remaining time from the recorded durations and this machine's speed so far."""
        expected = sum(self.seconds[name] for name in self.took)
        slower = (sum(self.took.values()) + PRIOR_S) / (expected + PRIOR_S)
        remaining = {job: max(0, slower * self.seconds[job.name] - (now - self.started.get(job.name, now)))
                     for job in self.all if job.name not in self.took}
        shares = [sum(seconds for job, seconds in remaining.items() if job.cpu_bound == cpu_bound) / count
                  for cpu_bound, count in ((True, CPUS), (False, self.waiting_at_once))]
        shares.append(sum(seconds for job, seconds in remaining.items() if job.heavy) / CPUS)
        return max(*shares, *remaining.values())

    def _show(self, job: Job, tally: Tally) -> None:
        log(f"[{len(self.took)}/{len(self.seconds)}] {job.name}: {tally} in {self.took[job.name]:.0f} s "
            f"({sum(tally.cpu_s.values()):.0f} s of CPU); about {self.seconds_left(time.monotonic()) / 60:.1f} min left")
        for failure in tally.failures:
            log(f"    FAILED {failure.name}  {' '.join(failure.reason.split())[:reasons.WIDTH_MAX]}")
