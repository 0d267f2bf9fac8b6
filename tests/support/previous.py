"""The agent of the last release, built from the history of the repository."""

import fcntl
import os
import shutil
import subprocess

import pytest

from agents import REPOSITORY, Program
from testrunner.released import accepted

COMMIT = accepted()[0]
BUILD = REPOSITORY / "build" / f"agent-{COMMIT[:7]}"


def _run(*words, **more):
    done = subprocess.run(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors="replace", check=False, **more)
    assert done.returncode == 0, f"{' '.join(map(str, words))} failed:\n{done.stdout[-4000:]}"


def previous_release():
    """Builds it once. With several test processes, the first one builds and the others wait."""
    program = BUILD / "out" / "serf"
    if subprocess.run(["git", "-C", REPOSITORY, "cat-file", "-e", f"{COMMIT}^{{commit}}"], capture_output=True,
                      check=False).returncode != 0:
        pytest.skip(f"the history does not reach back to the last release, {COMMIT}")
    BUILD.mkdir(parents=True, exist_ok=True)
    with open(BUILD / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.access(program, os.X_OK):
            shutil.rmtree(BUILD / "source", ignore_errors=True)
            (BUILD / "source").mkdir()
            _run("git", "-C", REPOSITORY, "archive", f"--output={BUILD}/source.tar", COMMIT)
            _run("tar", "-xf", BUILD / "source.tar", "-C", BUILD / "source")
            _run("/usr/bin/meson", "setup", "--wipe" if (BUILD / "out").exists() else "--buildtype=debugoptimized",
                 BUILD / "out", BUILD / "source")
            _run("ninja", "-C", BUILD / "out", "-j2", "serf")
    return Program("last-release", str(program))
