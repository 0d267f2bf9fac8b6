"""Identifies the source that a result is for. It goes by content, so uncommitted changes and new files count."""

import fnmatch
import functools
import hashlib
import os
import shutil
from collections.abc import Iterable
from pathlib import Path

from testrunner.tally import ROOT, run

DURATIONS = "tests/durations.json"  # It decides only the order and the sharding.


def digest(value: object) -> str:
    return hashlib.sha256(repr(value).encode()).hexdigest()[:16]


@functools.cache
def _content(path: Path | str, mode: int, *_cache_key: int) -> str:
    return digest((mode, hashlib.sha256(Path(path).read_bytes()).digest()))


def of_file(path: Path | str) -> str:
    try:
        status = os.stat(path)
        return _content(path, status.st_mode, status.st_ctime_ns, status.st_size)
    except OSError:
        return "unreadable"


def of_files(names: Iterable[str]) -> str:
    return digest([(name, of_file(f"{ROOT}/{name}")) for name in sorted(names)])


def _git(*arguments: str) -> str:
    if not shutil.which("git") or not os.path.exists(os.path.join(ROOT, ".git")):
        return ""
    result = run(["git", "--no-optional-locks", *arguments])
    return result.stdout if result.returncode == 0 else ""


def source_files() -> list[str]:
    """Returns the files that git does not ignore, or none outside a clone."""
    return _git("ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")[:-1]


def current(without: str = "") -> str:
    """Returns a digest of the files that git does not ignore, except those that match `without`. Outside a clone, it returns
    the empty string, which matches no source."""
    listed = source_files()
    return of_files(set(listed) - {DURATIONS, *fnmatch.filter(listed, without)}) if listed else ""


def description() -> str:
    commit = _git("log", "-1", "--format=%h of %cs").strip()
    return (commit or "an unknown commit") + (" with uncommitted changes" if _git("status", "--porcelain") else "")
