"""The file to which all schedulers append "SYSTEM JOB POD start|run|stop TIME". A run has the second at which it was due.

The nodes share the machine's clock and file system, so a pod that is cut off still reports what it does."""

import collections
import math
from typing import NamedTuple


class Entry(NamedTuple):
    pod: str
    what: str
    time: float


class Outcome(NamedTuple):
    """What happened to one job in a period."""
    skipped: int
    doubled: int
    cut_off: int  # runs on a pod that could not reach the database; they do not count as skipped
    starts: int
    longest_gap: float  # in seconds without a runner


class Ledger:
    def __init__(self, directory):
        self.path = directory / "ledger"
        self.path.touch()
        self.path.chmod(0o666)
        self.cuts = []  # (pod, began, ended)

    def entries(self, system, job):
        lines = map(str.split, self.path.read_text("utf-8").split("\n")[:-1])
        return [Entry(line[2], line[3], float(line[4])) for line in lines if line[:2] == [system, job]]

    def runners(self, system, job):
        """Returns the pods that have started the job, and not stopped it."""
        latest = {entry.pod: entry.what for entry in self.entries(system, job)}
        return [pod for pod, what in latest.items() if what != "stop"]

    def has_run_since(self, system, job, moment):
        return any(entry.what == "run" and entry.time >= moment for entry in self.entries(system, job))

    def outcome(self, system, job, began, ended):
        entries = self.entries(system, job)
        runs = collections.Counter(int(entry.time) for entry in entries if entry.what == "run")
        counts = [runs[second] for second in range(math.ceil(began), math.ceil(ended))]
        cut_off = sum(entry.what == "run" and entry.pod == pod and since < entry.time < until
                      for entry in entries for pod, since, until in self.cuts)
        changes = [entry for entry in entries if entry.what != "run" and entry.time <= ended]
        return Outcome(skipped=counts.count(0), doubled=sum(count > 1 for count in counts), cut_off=cut_off,
                       starts=sum(entry.what == "start" and entry.time >= began for entry in changes),
                       longest_gap=_longest_gap(changes, began, ended))


def _longest_gap(changes, began, ended):
    longest, running, idle_since = 0.0, 0, began
    for entry in sorted(changes, key=lambda entry: entry.time):
        if running == 0:
            longest = max(longest, entry.time - idle_since)
        running += 1 if entry.what == "start" else -1
        idle_since = max(began, entry.time)
    return longest if running else max(longest, ended - idle_since)
