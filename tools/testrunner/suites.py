"""Turns the pytest files into jobs: one per file, or one per shard of a long file.

A file's directory decides which make target runs it, and whether it also runs under the sanitizers. Its `pytestmark`
has the exceptions, which pytest.ini lists. Each job has its own network namespace, so parallel tests can use the same
addresses."""

import ast
import functools
import glob
import json
import math
import os
import re
import shutil
import sys
import xml.etree.ElementTree
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path

from testrunner import reaper, reasons
from testrunner.schedule import Job, known_durations
from testrunner.tally import ALL, ROOT, Failure, Tally, log, run
from testrunner.unit import SANITIZED, SANITIZERS

PYTEST = (sys.executable, "-m", "pytest")
RESULTS = os.path.join(ROOT, "build", "test-results")
FILE_TIMEOUT_S = 45 * 60  # Under the sanitizers, a file of simulations shares the CPU with other jobs for most of the run.
PART_S = 75  # A file that takes longer is split into shards of about this length.
# The stage of each directory under tests/ that is not part of `make test`.
STAGE_OF_DIRECTORY = {"lint": "lint", "machines": "machines", "manifests": "packaging", "packaging": "packaging",
                      "tools": "packaging"}
# These directories hardly run the agent, or compare its timings with Serf's, which sanitizers would skew.
UNSANITIZED_DIRECTORIES = ("lint", "machines", "manifests", "packaging", "situations")


def files(tree: str = ROOT) -> list[str]:
    return sorted(glob.glob("tests/*/test_*.py", root_dir=tree))


@functools.cache
def markers(path: str) -> dict[str, str]:
    """Returns the markers in a file's `pytestmark`, each with its first argument. The file is parsed, not imported."""
    try:
        module = ast.parse(Path(ROOT, path).read_bytes())
    except (FileNotFoundError, SyntaxError):  # A released file may be gone, and pytest explains a syntax error.
        return {}
    written = " ".join(ast.unparse(statement.value) for statement in module.body
                       if isinstance(statement, ast.Assign) and ast.unparse(statement.targets[0]) == "pytestmark")
    return dict(re.findall(r"pytest\.mark\.(\w+)(?:\('(\w+)'\))?", written))


def artifact(path: str) -> str | None:
    return markers(path).get("artifact")


def stage(path: str) -> str:
    return STAGE_OF_DIRECTORY.get(Path(path).parent.name, "features")


def is_sanitized(path: str) -> bool:
    return Path(path).parent.name not in UNSANITIZED_DIRECTORIES and "unsanitized" not in markers(path)


def jobs(paths: Sequence[str], build: str = "build", tree: str = ROOT, slow: bool = ALL) -> Iterator[Job]:
    durations = known_durations()
    for path in paths:
        if not slow and tree == ROOT and "slow" in markers(path):
            continue  # It would run no test, and --record would save that as its duration.
        whole = "unsharded" in markers(path) or slow and "unsharded_in_test_all" in markers(path)
        parts = 1 if whole else max(1, round(durations.get(path, 0) / PART_S))
        for part in range(1, parts + 1):
            yield job(path, build, part, parts, tests=[path] if slow else [], tree=tree)


def job(path: str, build: str, part: int = 1, parts: int = 1, tests: Sequence[str] = (), tree: str = ROOT) -> Job:
    """Returns the job for a test file in `tree`, or for one shard of it. Without `tests` (PATH or PATH::TEST), it runs
    those that are not marked `slow`."""
    shard = f"{part}/{parts}" if parts > 1 else ""
    return Job(f"{path} {shard}".rstrip(), partial(run_file, path, build, shard, tests, tree),
               after=(build, artifact(path) or build), parts=parts)


@functools.cache
def own_network() -> tuple[list[str], str]:
    """Returns the command prefix that creates a network namespace, or an empty list and the reason why none can be."""
    shell = ["sh", "-c", 'ip link set lo up && exec "$0" "$@"']
    if not shutil.which("unshare"):
        return [], "unshare is not installed"
    # Without a login name, pytest would use the temporary directory of the real root in a user namespace.
    login = f"LOGNAME={os.environ.get('LOGNAME') or os.getuid()}"
    for launcher in (["unshare", "--net"], ["env", login, "unshare", "--user", "--map-root-user", "--net"]):
        if (result := run([*launcher, *shell, "true"])).returncode == 0:
            return [*launcher, *shell], ""
    return [], result.stdout.strip()


def run_file(path: str, build: str, shard: str, tests: Sequence[str], tree: str) -> Tally:
    stem = os.path.join(RESULTS, f"{os.path.basename(tree)}-{build}-{path}-{shard}".replace("/", "-"))
    for old in glob.glob(f"{glob.escape(stem)}.*"):
        os.unlink(old)
    os.makedirs(RESULTS, exist_ok=True)
    environment = {"CSERF_BINARY": os.path.join(ROOT, build, "serf"), "PYTHONPATH": os.path.join(ROOT, "tools"),
                   "CSERF_CLIENT": os.path.join(ROOT, "build", "serf"), "PYTHONDONTWRITEBYTECODE": "1", "SHARD": shard,
                   "TEST_STARTS": f"{stem}.starts",
                   "SERF_BINARY": os.environ.get("SERF_BINARY", os.path.join(ROOT, "build", "hashicorp", "serf"))}
    if build == SANITIZED:
        environment.update({name: f"{options}:log_path={stem}" for name, options in SANITIZERS.items()})
    command = [*own_network()[0], *PYTEST, "-q", "-p", "no:cacheprovider", "-p", "testrunner.plugin",
               "-o", "junit_family=xunit1", f"--junitxml={stem}.xml", *(tests or ["-m", "not slow", path])]
    result = run([*reaper.launcher(FILE_TIMEOUT_S), *command], environment, directory=tree)
    output, status = result.stdout, str(result.returncode)
    if result.returncode == reaper.TIMED_OUT:
        status = f"a timeout after {FILE_TIMEOUT_S // 60} minutes"
    tally = Tally()
    rerun = f"pytest {build} {path}"
    if os.path.exists(f"{stem}.xml"):
        read_junit(f"{stem}.xml", path, rerun, tally, output)
    if status not in ("0", "1", "5") or status == "1" and not tally.failures:
        tally.fail(f"{path}: pytest exited with {status}{during(stem, math.inf)}", rerun, output)
    for report in sorted(glob.glob(f"{glob.escape(stem)}.[0-9]*")):
        with open(report, encoding="utf-8", errors="replace") as file:
            tally.fail(f"{path}: sanitizer report{during(stem, os.path.getmtime(report))}", rerun, file.read())
    return tally


def during(stem: str, moment: float) -> str:
    """Returns " during TEST" for the last test that began before a value of time.time(), or nothing."""
    path = Path(f"{stem}.starts")
    starts = [line.partition(" ") for line in path.read_text("utf-8").splitlines()] if path.exists() else []
    return next((f" during {name}" for began, _, name in reversed(starts) if float(began) <= moment), "")


def read_junit(report: str, path: str, rerun: str, tally: Tally, output: str) -> None:
    """Only the first failure keeps the output. Only `make test-all` shows recorded properties, such as timings."""
    for case in xml.etree.ElementTree.parse(report).iter("testcase"):
        name = case.get("name", "")
        skipped = case.find("skipped")
        failed = next((found for kind in ("failure", "error") if (found := case.find(kind)) is not None), None)
        if failed is not None:
            # Collection errors and pytest's internal errors are reported as cases too, but cannot be selected by name.
            is_test = case.get("classname") not in ("", "pytest")
            tally.fail(f"{path}: {name}", f"{rerun}::{name}" if is_test else rerun, "" if tally.failures else output,
                       reasons.of_pytest(failed.text or failed.get("message") or ""))
        elif skipped is not None:
            tally.skips.append((f"{path}: {name}", skipped.get("message") or "no reason given"))
        else:
            tally.passed += 1
        for note in case.iter("property"):
            if note.get("name") == "retried":
                late, traceback, sections = json.loads(note.get("value", ""))
                tally.retried.append(Failure(f"{path}: {name} failed while the machine stalled for {late:.1f} s",
                                             f"{rerun}::{name}", traceback + sections, reasons.of_pytest(traceback)))
            elif note.get("name") == "slow wait":
                tally.slow_waits.append(f"{path}: {name}: {note.get('value')}")
            elif note.get("name") == "table":
                tally.tables.append(note.get("value", ""))
            elif ALL:
                log(f"    {name}: {note.get('name')} {note.get('value')}")
