"""The control groups that a node has for itself, below those of this process: version 1, one in each
hierarchy."""

import contextlib
import os
from pathlib import Path

ROOT = Path("/sys/fs/cgroup")
PREFIX = "cserf-node-"


def _own():
    """This process's control groups."""
    for line in Path("/proc/self/cgroup").read_text("ascii").splitlines():
        _, controllers, path = line.split(":", 2)
        if controllers:
            yield ROOT / controllers.removeprefix("name=") / path.lstrip("/")


def are_there():
    return any((group / "memory.limit_in_bytes").exists() for group in _own())


def create(name):
    """Creates them, and returns their directories."""
    made = []
    for parent in _own():
        group = parent / f"{PREFIX}{os.getpid()}-{name}"
        group.mkdir()
        made.append(group)
        for setting in ("cpuset.cpus", "cpuset.mems"):
            if (group / setting).exists():
                (group / setting).write_text((parent / setting).read_text("ascii"), "ascii")
    return made


def remove(group):
    """Removes a group and its children, and returns whether that worked. It fails while processes remain."""
    with contextlib.suppress(OSError):
        for directory, _, _ in os.walk(group, topdown=False):
            os.rmdir(directory)
    return not group.exists()


def remove_left_over():
    """Removes the groups left behind by runs that were killed."""
    for parent in _own():
        for group in parent.glob(f"{PREFIX}*"):
            if not os.path.exists(f"/proc/{group.name.split('-')[2]}"):
                remove(group)
