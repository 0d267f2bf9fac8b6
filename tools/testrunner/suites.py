"""Turns the pytest files into jobs: one per file, or one per shard of a long file.

Each file belongs to one make target (see group), and those that run agents also run under the sanitizers wherever that
is possible and useful. Each job has its own network namespace, so parallel tests can use the same addresses."""

import functools
import glob
import os
import shutil
import subprocess
import sys
import xml.etree.ElementTree
from collections.abc import Iterator, Sequence
from functools import partial

from testrunner.artifacts import ARTIFACTS
from testrunner.schedule import Job, known_durations
from testrunner.tally import ALL, ROOT, Tally, log, run
from testrunner.unit import SANITIZED, SANITIZERS

PYTEST = (sys.executable, "-m", "pytest")
RESULTS = os.path.join(ROOT, "build", "test-results")
FILE_TIMEOUT_S = 20 * 60
PART_S = 75  # A file that takes longer is split into shards of about this length.
# These files are never sharded: their tests share an expensive fixture, or check what the others have covered.
WHOLE = ("test_chart.py", "test_chart_values.py", "test_manifests.py", "test_packages.py", "test_production.py",
         "test_real_cluster.py", "test_real_applications.py", *(("test_command_table.py",) if ALL else ()))
# These files of the project's own tools test the simulator, which is part of `make test`.
SIMULATOR = ("test_mechanisms.py", "test_scenarios.py", "test_simulator.py")
# These files run no agent, or only one from an artifact.
NO_AGENTS = ("test_alerts.py", "test_base_and_chart.py", "test_chart.py", "test_chart_conventions.py",
             "test_chart_upgrades.py", "test_chart_values.py", "test_manifests.py", "test_mutate.py", "test_rewording.py",
             "test_run_tests.py", "test_walkthrough.py")
# These files cannot use sanitizers, because they preload a library, measure something, or would take ten minutes.
PLAIN_AGENTS = ("test_clock.py", "test_persistent_files.py", "test_key_rotation.py", "test_pods.py",
                "test_rpc_clients.py", "test_mechanisms.py")
# These files mostly wait for protocol timers, and other tests cover the same code under sanitizers.
SLOW = ("test_testcluster.py", "test_cluster_isolation.py", "test_cluster_reaping.py", "test_cluster_node_failures.py",
        "test_cluster_restarts.py", "test_cluster_rolling_update.py", "test_cluster_cold_start.py", "test_cluster_walkthrough.py",
        "test_killed_agents.py", "test_separate_clusters.py", "test_long_partition.py", "test_network.py", "test_new_address.py",
        "test_partition.py", "test_storm.py")


def files(tree: str = ROOT) -> list[str]:
    return sorted(glob.glob("tests/*/test_*.py", root_dir=tree))


def is_plain(path: str) -> bool:
    """Whether a file runs without sanitizers. The situations compare timings with Serf, which sanitizers would skew."""
    return os.path.basename(path) in NO_AGENTS + PLAIN_AGENTS + SLOW or \
        path.startswith(("tests/situations/", "tests/lint/", "tests/packaging/"))


def group(path: str) -> str:
    """Returns "features" for the files of `make test`, "lint" for `make lint`, and "packaging" for `make test-packaging`.

    The last includes the project's own tools, and every file that needs the tools of install-kubernetes-tools."""
    if path.startswith("tests/lint/"):
        return "lint"
    if os.path.basename(path) in SIMULATOR:
        return "features"
    with open(os.path.join(ROOT, path), encoding="utf-8") as file:
        needs_kubernetes_tools = "require_tools" in file.read()
    return "packaging" if needs_kubernetes_tools or path.startswith(("tests/packaging/", "tests/tools/")) else "features"


def jobs(paths: Sequence[str], sanitized: bool = False, tree: str = ROOT) -> Iterator[Job]:
    durations = known_durations()
    build = SANITIZED if sanitized else "build"
    for path in paths:
        name = os.path.basename(path)
        # A file of the last release may have moved since.
        seconds = durations.get(path, max((durations[key] for key in durations if key.endswith(f"/{name}")), default=0.0))
        parts = 1 if name in WHOLE else max(1, round(seconds / PART_S))
        for part in range(1, parts + 1):
            yield job(path, build, part, parts, tree=tree)


def job(path: str, build: str, part: int = 1, parts: int = 1, tests: Sequence[str] = (), tree: str = ROOT) -> Job:
    """Returns the job for a test file in `tree`, for one shard of it, or for some of its tests (PATH::TEST)."""
    needs = [name for name, artifact in ARTIFACTS.items() if os.path.basename(path) in artifact.tests + artifact.users]
    shard = f"{part}/{parts}" if parts > 1 else ""
    return Job(f"{path} {shard}".rstrip(), partial(run_file, path, build, shard, tests, tree), after=(build, *needs),
               parts=parts)


@functools.cache
def own_network() -> list[str]:
    """Returns the command prefix that creates a network namespace, or an empty list if none can be created."""
    shell = ["sh", "-c", 'ip link set lo up && exec "$0" "$@"']
    for launcher in (["unshare", "--net"], ["unshare", "--user", "--map-root-user", "--net"]):
        if shutil.which("unshare") and run([*launcher, *shell, "true"]).returncode == 0:
            return [*launcher, *shell]
    return []


def run_file(path: str, build: str, shard: str, tests: Sequence[str], tree: str) -> Tally:
    stem = os.path.join(RESULTS, f"{os.path.basename(tree)}-{build}-{path}-{shard}".replace("/", "-"))
    for old in glob.glob(f"{glob.escape(stem)}.*"):
        os.unlink(old)
    os.makedirs(RESULTS, exist_ok=True)
    environment = {"CSERF_BINARY": os.path.join(ROOT, build, "serf"), "PYTHONPATH": os.path.join(ROOT, "tools"),
                   "CSERF_CLIENT": os.path.join(ROOT, "build", "serf"), "PYTHONDONTWRITEBYTECODE": "1", "SHARD": shard}
    if build == SANITIZED:
        environment.update({name: f"{options}:log_path={stem}" for name, options in SANITIZERS.items()})
    command = [*own_network(), *PYTEST, "-q", "-p", "no:cacheprovider", "-p", "testrunner.plugin",
               "-o", "junit_family=xunit1", f"--junitxml={stem}.xml", *([] if ALL or tests else ["-m", "not slow"]),
               *(tests or [path])]
    try:
        result = run(command, environment, timeout=FILE_TIMEOUT_S, directory=tree)
        output, status = result.stdout, str(result.returncode)
    except subprocess.TimeoutExpired as expired:
        output = (expired.stdout or b"").decode(errors="replace")
        status = f"a timeout after {FILE_TIMEOUT_S // 60} minutes"
    tally = Tally()
    rerun = f"pytest {build} {path}"
    if os.path.exists(f"{stem}.xml"):
        read_junit(f"{stem}.xml", path, rerun, tally, output)
    if status not in ("0", "1", "5") or status == "1" and not tally.failures:
        tally.fail(f"{path}: pytest exited with {status}", rerun, output)
    for report in sorted(glob.glob(f"{glob.escape(stem)}.[0-9]*")):
        with open(report, encoding="utf-8", errors="replace") as file:
            tally.fail(f"{path}: sanitizer report", rerun, file.read())
    return tally


def read_junit(report: str, path: str, rerun: str, tally: Tally, output: str) -> None:
    """Only the first failure keeps the output. Only `make test-all` shows recorded properties, such as timings."""
    for case in xml.etree.ElementTree.parse(report).iter("testcase"):
        name = case.get("name", "")
        skipped = case.find("skipped")
        failed = next((found for kind in ("failure", "error") if (found := case.find(kind)) is not None), None)
        if failed is not None:
            # Collection errors and pytest's internal errors are reported as cases too, but cannot be selected by name.
            is_test = case.get("classname") not in ("", "pytest")
            tally.fail(f"{path}: {name}", f"{rerun}::{name}" if is_test else rerun, "" if tally.failures else output)
            tally.failures[-1].reason = " ".join(failed.get("message", "").split())
        elif skipped is not None:
            tally.skips.append((f"{path}: {name}", skipped.get("message") or "no reason given"))
        else:
            tally.passed += 1
        for note in case.iter("property"):
            if note.get("name") == "retried":
                tally.retried.append(f"{path}: {name} {note.get('value')}")
            elif note.get("name") == "table":
                tally.tables.append(note.get("value", ""))
            elif ALL:
                log(f"    {name}: {note.get('name')} {note.get('value')}")
