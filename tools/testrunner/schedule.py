"""Runs jobs side by side, and shows progress with the time that is left.

Most jobs are files of tests with agents, which wait far more than they work: many run at a time. Builds, the
simulator and fuzzers keep a CPU busy: one runs for each CPU. No further test starts while the running ones get
their CPU late."""

import itertools
import json
import os
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from testrunner import stalls
from testrunner.tally import CPUS, ROOT, Tally, say

DURATIONS = os.path.join(ROOT, "tests", "durations.json")  # {job: seconds}; --record writes it
DEFAULT_S = 20.0
TRUSTED_S = 300  # the weight of the recorded durations in an estimate: the first jobs tell little about the machine
WAITING_AT_ONCE = int(os.environ.get("TEST_JOBS", 6 * CPUS))
LATE_S, RECENT_S = 0.1, 2  # no further job starts after such a delay
REASON_MAX = 300


@dataclass(frozen=True)
class Job:
    name: str
    run: Callable[[], Tally]
    works: bool = False          # it keeps a CPU busy
    after: tuple[str, ...] = ()  # jobs that must have ended; those of other schedules have
    parts: int = 1               # into which a file of tests is divided

    @property
    def whole(self) -> str:
        """The file of tests that it is a part of."""
        return self.name.split()[0] if self.name.startswith("tests/") else self.name


def known_durations() -> dict[str, float]:
    try:
        with open(DURATIONS, encoding="utf-8") as file:
            return dict(json.load(file))
    except FileNotFoundError:
        return {}


class Schedule:
    """`broken` has the jobs that failed, of earlier schedules too."""

    def __init__(self, jobs: Sequence[Job], broken: set[str], side_by_side: bool = True):
        jobs = list({job.name: job for job in jobs}.values())
        durations = known_durations()
        self.seconds = {job.name: durations.get(job.whole, DEFAULT_S) / job.parts + 1 for job in jobs}
        # The longest first: what starts last should be short.
        self.jobs = sorted(jobs, key=lambda job: -self._way(job, jobs))
        self.all = list(self.jobs)
        self.started: dict[str, float] = {}  # by time.monotonic()
        self.took: dict[str, float] = {}
        self.broken = broken
        self.total = Tally()
        self.running = 0  # of the jobs that wait
        self.waiting_at_once = WAITING_AT_ONCE if side_by_side else 1
        self.changed = threading.Condition()

    def _way(self, job: Job, jobs: Sequence[Job]) -> float:
        """Seconds until the last job that waits for this one has ended."""
        return self.seconds[job.name] + max((self._way(one, jobs) for one in jobs if job.name in one.after), default=0)

    def run(self) -> Tally:
        stalls.start()
        workers = [threading.Thread(target=self._work, args=(works,))
                   for works, count in ((True, CPUS), (False, self.waiting_at_once))
                   for _ in range(count)]
        for worker in workers:
            worker.start()
        for worker in workers:
            worker.join()
        return self.total

    def _next(self, works: bool) -> Job | None:
        """Waits for a job that can start. None: there will be no other one."""
        with self.changed:
            while any(job.works == works for job in self.jobs):
                if works or self.running <= CPUS or stalls.worst_since(time.monotonic() - RECENT_S) < LATE_S:
                    for job in self.jobs:
                        if job.works == works and all(name in self.took or name not in self.seconds
                                                      for name in job.after):
                            self.jobs.remove(job)
                            self.running += not works
                            self.started[job.name] = time.monotonic()
                            return job
                self.changed.wait(timeout=0.5)
            return None

    def _work(self, works: bool) -> None:
        while job := self._next(works):
            tally = self._run(job)
            with self.changed:
                self.running -= not works
                self.took[job.name] = time.monotonic() - self.started[job.name]
                self.total.add(tally)
                self._show(job, tally)
                self.changed.notify_all()

    def _run(self, job: Job) -> Tally:
        """Leaves out what needs a job that failed."""
        broken = [name for name in job.after if name in self.broken]
        tally = Tally(skips=[(job.name, f"{broken[0]} failed")]) if broken else job.run()
        if broken or tally.failures:
            self.broken.add(job.name)
        return tally

    def seconds_left(self, now: float) -> float:
        """By the recorded durations and this machine's pace so far. A job that runs counts with its rest."""
        expected = sum(self.seconds[name] for name in self.took)
        slower = (sum(self.took.values()) + TRUSTED_S) / (expected + TRUSTED_S)
        rests = {job: max(0, slower * self.seconds[job.name] - (now - self.started.get(job.name, now)))
                 for job in self.all if job.name not in self.took}
        shares = [sum(rest for job, rest in rests.items() if job.works == works) / count
                  for works, count in ((True, CPUS), (False, self.waiting_at_once))]
        return max(*shares, *rests.values())

    def _show(self, job: Job, tally: Tally) -> None:
        say(f"[{len(self.took)}/{len(self.seconds)}] {job.name}: {tally} in {self.took[job.name]:.0f} s; "
            f"about {self.seconds_left(time.monotonic()) / 60:.1f} min left")
        for failure in tally.failures:
            say(f"    FAILED {failure.name}  {failure.reason[:REASON_MAX]}")

    def record(self) -> None:
        """Keeps the times of this run for the order and the parts of the next ones."""
        kept = known_durations()
        for whole, parts in itertools.groupby(sorted(self.all, key=lambda job: job.whole), key=lambda job: job.whole):
            kept[whole] = round(sum(self.took[job.name] for job in parts))
        with open(DURATIONS, "w", encoding="utf-8") as file:
            json.dump(dict(sorted(kept.items())), file, indent=1)
            file.write("\n")
