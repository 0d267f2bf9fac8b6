"""Runs the tests of the last release against the current program, to show that nothing released has changed.

The tests come from git, in the layout that they had then, and only their sentences for people are brought up to date
(rewording.py). tests/accepted_differences.txt names the commit and the tests that may fail."""

import ast
import dataclasses
import fnmatch
import os
import re
import shutil
from collections.abc import Collection, Iterator, Sequence
from functools import partial
from pathlib import Path

from testrunner import suites
from testrunner.rewording import with_current_sentences
from testrunner.schedule import Job
from testrunner.tally import ROOT, Tally, log, run

ACCEPTED = os.path.join(ROOT, "tests", "accepted_differences.txt")
# These files test that release's source tree, developer tools or artifacts, and not the program.
NOT_OF_THE_PROGRAM = (
    "tests/lint/*", "tests/system/test_mechanisms.py", "tests/system/test_mutate.py", "tests/system/test_run_tests.py",
    "tests/system/test_s*.py", "*/test_alerts.py", "*/test_base_and_chart.py", "*/test_chart*.py", "*/test_compose.py",
    "*/test_dependencies.py", "*/test_image*.py", "*/test_install*.py", "*/test_manifests.py", "*/test_packages.py",
    "*/test_production.py",
    "*/test_protocol_pages.py", "*/test_real_*.py", "*/test_release*.py", "*/test_upgrades.py", "*/test_walkthrough.py",
    "*/test_written_settings.py", "*/test_dist.py", "*/test_dockerfile.py", "*/test_other_systems.py", "*/test_publishing.py")
# These tests fail for any later version, because they compare its number or its complete list of symbols.
OF_THAT_VERSION = ("test_what_is_installed_is_what_pkg_config_says", "test_the_library_shows_its_own_names_only",
                   "test_a_meson_subproject_provides_the_library_and_nothing_else")
LIBRARY = "tests/packaging/test_released_library.py"  # builds that release's C tests against the current libcserf


def accepted() -> tuple[str, dict[str, str]]:
    """Returns the commit of the last release, and its accepted differences as {PATH:LINE or PATH::TEST: reason}."""
    with open(ACCEPTED, encoding="utf-8") as file:
        release, *lines = [line.strip() for line in file if line.strip() and not line.startswith("#")]
    entries = [re.split(r"\s{2,}", line, maxsplit=1) for line in lines]
    return release.split()[-1], {test: "".join(reason) for test, *reason in entries}


def without_statements(source: str, lines: Collection[int]) -> str:
    """Replaces the statements that begin on these lines with `pass`. Every other statement keeps its line."""
    text = source.splitlines(keepends=True)
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.stmt) and node.lineno in lines:
            end = node.end_lineno or node.lineno
            text[node.lineno - 1:end] = [" " * node.col_offset + "pass\n"] + ["\n"] * (end - node.lineno)
    return "".join(text)


def bring_up_to_date(tree: str, differences: Collection[str]) -> None:
    """Removes the excused statements from the tests in `tree`, and lets them expect the current wording of messages."""
    frozen = Path(tree, "tests/lint/log_lines.txt").read_text("utf-8").splitlines()[1:]
    for path in sorted(Path(tree).glob("tests/**/*.py")):
        name = path.relative_to(tree)
        moved = list(Path(ROOT).glob(f"tests/**/{path.name}"))
        current = moved[0] if len(moved) == 1 else Path(ROOT, name)
        if is_left_out(str(name)):
            continue
        excused = [int(found[1]) for place in differences if (found := re.fullmatch(rf"{name}:(\d+)", place))]
        text, changes = with_current_sentences(without_statements(path.read_text("utf-8"), excused),
                                               current.read_text("utf-8") if current.exists() else "", frozen)
        path.write_text(text, "utf-8")
        for old, new in changes:
            log(f"reworded in {name}: {old!r} is now {new!r}")


def is_left_out(path: str) -> bool:
    return any(fnmatch.fnmatch(path, pattern) for pattern in NOT_OF_THE_PROGRAM)


def jobs(only: Sequence[str] = ()) -> Iterator[Job]:
    """Returns the jobs for all tests of the last release, or only for those given as PATH::TEST."""
    commit, reasons = accepted()
    tree = os.path.join(ROOT, "build", f"released-{commit[:7]}")
    shutil.rmtree(tree, ignore_errors=True)
    os.makedirs(tree)
    unpacked = run(["sh", "-c", 'git archive "$0" | tar -x --no-same-owner -C "$1"', commit, tree])
    if not os.path.isdir(os.path.join(tree, "tests")):
        name, reason = "tests of the last release", f"this clone does not have the commit {commit}: {unpacked.stdout}"
        yield Job(name, lambda: Tally(skips=[(name, reason)]))
        return
    # They use the current build, and some read earlier releases from the history.
    for name in ("build", ".git"):
        os.symlink(os.path.join(ROOT, name), os.path.join(tree, name))
    bring_up_to_date(tree, reasons)
    if not only:
        yield suites.job(LIBRARY, "build")
    for path in suites.files(tree):
        chosen = [test for test in only if test.startswith(f"{path}::")]
        if only and not chosen or is_left_out(path):
            continue
        for job in [suites.job(path, "build", tests=chosen, tree=tree)] if only else \
                suites.jobs([path], tree=tree):
            yield dataclasses.replace(job, name=f"{job.name} of the last release", run=partial(without_accepted, job, reasons))


def without_accepted(job: Job, reasons: dict[str, str]) -> Tally:
    """Runs the job, and counts its accepted failures as skipped."""
    tally = job.run()
    output = next((failure.output for failure in tally.failures if failure.output), "")
    kept = []
    for failure in tally.failures:
        test = failure.name.replace(": ", "::", 1)
        if test.endswith(OF_THAT_VERSION):
            continue
        if reason := reasons.get(test) or reasons.get(test.split("[")[0]):
            tally.skips.append((f"last release: {failure.name}", f"accepted {reason}"))
        else:
            failure.name, failure.rerun = f"last release: {failure.name}", f"released {test}"
            kept.append(failure)
    if kept and not kept[0].output:  # Only the first failure of a job has the output.
        kept[0].output = output
    tally.failures = kept
    return tally
