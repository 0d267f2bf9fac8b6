"""Tells whether other work competes with the benchmark.

The load average cannot decide that, because for minutes it still includes the build and the previous measurement. The
CPUs are therefore watched for a moment while the benchmark runs nothing."""

import os
import time
from dataclasses import dataclass
from pathlib import Path

SAMPLE_SECONDS = 2
BUSY_SHARE = 0.15


@dataclass(frozen=True)
class Load:
    average: float  # over one minute
    cpu_share: float  # of all CPUs, from 0 to 1

    @property
    def is_busy(self) -> bool:
        return self.cpu_share > BUSY_SHARE

    def __str__(self) -> str:
        return f"load average {self.average:.2f}, CPUs {self.cpu_share:.0%} in use{' (BUSY)' if self.is_busy else ''}"


def cpu_share(before: str, after: str) -> float:
    """Takes two readings of /proc/stat. Time that a hypervisor has given to other guests counts as used."""
    ticks = [int(new) - int(old) for old, new in zip(before.split()[1:9], after.split()[1:9])]
    idle, iowait = ticks[3:5]
    return 1 - (idle + iowait) / sum(ticks)


def sample() -> Load:
    stat = Path("/proc/stat")
    before = stat.read_text("ascii")
    time.sleep(SAMPLE_SECONDS)
    return Load(os.getloadavg()[0], cpu_share(before, stat.read_text("ascii")))


def summary(loads: dict[str, Load]) -> str:
    """Describes the first sample, and names each busy one. A key says when its sample was taken."""
    text = f"At the start: {next(iter(loads.values()))}."
    if busy := [f"{load.cpu_share:.0%} {when}" for when, load in loads.items() if load.is_busy]:
        text += f"\nBUSY RUN: other work used the CPUs ({', '.join(busy)}). Repeat it on an idle machine."
    return text
