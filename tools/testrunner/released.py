"""Runs the tests of the last release against the current program, to show that nothing released has changed.

The tests come from git, in the layout that they had then. tests/accepted_differences.txt names the commit and the
tests that may fail."""

import dataclasses
import os
import re
import shutil
from collections.abc import Iterator, Sequence
from functools import partial

from testrunner import suites
from testrunner.schedule import Job
from testrunner.tally import ROOT, Tally, run

ACCEPTED = os.path.join(ROOT, "tests", "accepted_differences.txt")
# These files test that release's source tree, developer tools or artifacts, and not the program.
NOT_OF_THE_PROGRAM = (
    "test_chart.py", "test_compose.py", "test_documents.py", "test_image.py", "test_image_root.py", "test_installing.py",
    "test_library_install.py", "test_linters.py", "test_manifests.py", "test_manuals.py", "test_packages.py",
    "test_protocol_pages.py", "test_quick_start.py", "test_real_cluster.py", "test_release.py", "test_release_arm64.py",
    "test_run_tests.py", "test_scenarios.py", "test_simulator.py", "test_source_rules.py", "test_walkthrough.py",
    "test_static_analyzer.py", "test_written_settings.py")
# The tests of 0.2.0 assume that all of these are in build/kubernetes-tools if the first one is.
KUBERNETES_TOOLS = ("bin/kubectl", "bin/helm", "node_modules")


def accepted() -> tuple[str, dict[str, str]]:
    """Returns the commit of the last release, and its accepted differences as {PATH::TEST: reason}."""
    with open(ACCEPTED, encoding="utf-8") as file:
        release, *lines = [line.strip() for line in file if line.strip() and not line.startswith("#")]
    entries = [re.split(r"\s{2,}", line, maxsplit=1) for line in lines]
    return release.split()[-1], {test: "".join(reason) for test, *reason in entries}


def skipped(name: str, reason: str) -> Job:
    return Job(name, lambda: Tally(skips=[(name, reason)]))


def lacks_kubernetes_tools(path: str) -> bool:
    with open(path, encoding="utf-8") as file:
        uses_them = "require_tools" in file.read()
    return uses_them and not all(os.path.exists(os.path.join(ROOT, "build", "kubernetes-tools", name))
                                 for name in KUBERNETES_TOOLS)


def jobs(only: Sequence[str] = ()) -> Iterator[Job]:
    """Returns the jobs for all tests of the last release, or only for those given as PATH::TEST."""
    commit, reasons = accepted()
    tree = os.path.join(ROOT, "build", f"released-{commit[:7]}")
    shutil.rmtree(tree, ignore_errors=True)
    os.makedirs(tree)
    unpacked = run(["sh", "-c", 'git archive "$0" | tar -x --no-same-owner -C "$1"', commit, tree])
    if not os.path.isdir(os.path.join(tree, "tests")):
        yield skipped("tests of the last release", f"this clone does not have the commit {commit}: {unpacked.stdout}")
        return
    # They use the current build, and some read earlier releases from the history.
    for name in ("build", ".git"):
        os.symlink(os.path.join(ROOT, name), os.path.join(tree, name))
    # They know only the full browser, but `make test` installs its headless shell.
    if not shutil.which("chromium") and (browser := shutil.which("chromium-headless-shell")):
        os.environ.setdefault("CHROMIUM", browser)
    for path in suites.files(tree):
        chosen = [test for test in only if test.startswith(f"{path}::")]
        if only and not chosen or os.path.basename(path) in NOT_OF_THE_PROGRAM:
            continue
        if lacks_kubernetes_tools(os.path.join(tree, path)):
            yield skipped(f"{path} of the last release", "a tool is missing; run: tools/install-kubernetes-tools")
            continue
        for job in [suites.job(path, "build", tests=chosen, tree=tree)] if only else \
                suites.jobs([path], sanitized=False, tree=tree):
            yield dataclasses.replace(job, name=f"{job.name} of the last release", run=partial(without_accepted, job, reasons))


def without_accepted(job: Job, reasons: dict[str, str]) -> Tally:
    """Runs the job, and counts its accepted failures as skipped."""
    tally = job.run()
    output = next((failure.output for failure in tally.failures if failure.output), "")
    kept = []
    for failure in tally.failures:
        test = failure.name.replace(": ", "::", 1)
        if reason := reasons.get(test) or reasons.get(test.split("[")[0]):
            tally.skips.append((f"last release: {failure.name}", f"accepted {reason}"))
        else:
            failure.name, failure.rerun = f"last release: {failure.name}", f"released {test}"
            kept.append(failure)
    if kept and not kept[0].output:  # Only the first failure of a job has the output.
        kept[0].output = output
    tally.failures = kept
    return tally
