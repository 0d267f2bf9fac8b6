"""Counts tests, and keeps the output of those that failed."""

import os
import re
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
CPUS = os.cpu_count() or 1
REMEDY = re.compile(r": ((?:tools/|make|apt-get )[^:]*)$")  # at the end of the reason why a test was skipped
ALL = bool(os.environ.get("TEST_ALL"))  # tests that are marked as slow run, too


@dataclass
class Failure:
    name: str    # as shown
    again: str   # what `tools/run-tests failed` runs: a stage, "unit PROGRAM", "pytest BUILD PATH::TEST", "released PATH::TEST"
    output: str  # empty where the failure before it has the same
    reason: str  # a line


@dataclass
class Tally:
    passed: int = 0
    skips: list[tuple[str, str]] = field(default_factory=list)  # (test, reason)
    failures: list[Failure] = field(default_factory=list)
    repeated: list[str] = field(default_factory=list)  # tests that ran again, with the reason
    tables: list[str] = field(default_factory=list)  # in Markdown; those with the same head are parts of one

    def add(self, other: "Tally") -> None:
        self.passed += other.passed
        self.skips += other.skips
        self.failures += other.failures
        self.repeated += other.repeated
        self.tables += other.tables

    def fail(self, name: str, again: str, output: str) -> "Tally":
        last = output.strip().rsplit("\n", 1)[-1]
        self.failures.append(Failure(name, again, output, last))
        return self

    def left_out(self) -> str:
        """The groups of tests that something would let run, which their reasons name at the end."""
        groups: dict[str, list[str]] = {}
        for name, reason in self.skips:
            if remedy := REMEDY.search(reason):
                groups.setdefault(remedy[1], []).append(os.path.basename(name.split(": ")[0]))
        return "; ".join(f"{remedy} ({len(names)} of {', '.join(sorted({*names}))})" for remedy, names in groups.items())

    def whole_tables(self) -> list[str]:
        rows: dict[str, list[str]] = {}
        for table in self.tables:
            lines = table.splitlines()
            rows.setdefault("\n".join(lines[:2]), []).extend(lines[2:])
        return ["\n".join([head, *sorted(below)]) for head, below in rows.items()]

    def __str__(self) -> str:
        return f"{self.passed} passed, {len(self.failures)} failed, {len(self.skips)} skipped"


def say(text: str) -> None:
    print(text, flush=True)


def run(command: Sequence[str], environment: Mapping[str, str] | None = None,
        timeout: float | None = None, folder: str = ROOT) -> subprocess.CompletedProcess[str]:
    """The output has both streams."""
    return subprocess.run(command, cwd=folder,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          errors="replace", check=False, timeout=timeout,
                          env={**os.environ, **(environment or {})})
