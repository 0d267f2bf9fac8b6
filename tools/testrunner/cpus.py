"""Counts the CPUs that this process may use. In a container, os.cpu_count() gives all those of the host."""

import contextlib
import math
import os
from collections.abc import Iterator
from pathlib import Path


def quotas(root: Path) -> Iterator[int]:
    """Yields the CPU quota of this process's cgroup and of each of its ancestors, rounded up."""
    try:
        memberships = (root / "proc/self/cgroup").read_text("utf-8").splitlines()
    except OSError:
        return
    for _, controllers, path in (line.split(":", 2) for line in memberships):
        if controllers and "cpu" not in controllers.split(","):
            continue
        # Only cgroup v1 names its controllers.
        mount, names = ("cpu", ["cpu.cfs_quota_us", "cpu.cfs_period_us"]) if controllers else ("", ["cpu.max"])
        group = Path(path.lstrip("/"))
        for ancestor in (group, *group.parents):
            directory = root / "sys/fs/cgroup" / mount / ancestor
            # A container may see its own cgroup as the root. Without a limit, the quota is "max" or -1.
            with contextlib.suppress(OSError, ValueError):
                quota, period = map(int, " ".join((directory / name).read_text("ascii") for name in names).split())
                if quota > 0:
                    yield math.ceil(quota / period)


def usable(root: Path = Path("/")) -> int:
    return min([len(os.sched_getaffinity(0)), *quotas(root)])
