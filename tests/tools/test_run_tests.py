"""Tests of tools/run-tests, on a small source tree that takes no time to build."""

import functools
import json
import os
import re
import shutil
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from agents import OURS, wait_until
from runner_tree import TOOLS, add_tool, run, write
from testrunner import cpus, reaper, schedule, suites, threads
from testrunner.artifacts import ARTIFACTS
from testrunner.tally import Tally

pytestmark = [pytest.mark.slow, pytest.mark.unsanitized]  # It runs no agent.

STALLS_ONCE = """
import time

tried = []

def test_when_the_process_got_no_cpu():
    from testrunner import stalls
    if not tried:
        tried.append(True)
        stalls._late.append((time.monotonic(), 1.0))
        print("the log of", "an agent")
        assert len(tried) == 2
"""


def test_failures_are_reported_at_once_and_can_be_rerun_alone(tree):
    write(tree, "test_one.py", "def test_good():\n    pass\n\ndef test_bad():\n    assert 1 == 2\n")
    done = run(tree, "suites")
    assert done.returncode == 1
    assert "FAILED tests/tools/test_one.py: test_bad  " in done.stdout
    assert done.stdout.endswith("\n1 passed, 1 failed, 0 skipped\n")
    assert "to rerun only the failures: tools/run-tests failed\n" in done.stdout
    write(tree, "test_one.py", "def test_good():\n    pass\n\ndef test_bad():\n    pass\n")
    assert run(tree, "failed").stdout.endswith("\n1 passed, 0 failed, 0 skipped\n")


def test_a_file_that_cannot_be_imported_is_rerun_as_a_whole(tree):
    write(tree, "test_one.py", "import no_such_module\n")
    assert run(tree, "suites").returncode == 1
    write(tree, "test_one.py", "def test_first():\n    pass\n\ndef test_second():\n    pass\n")
    assert run(tree, "failed").stdout.endswith("\n2 passed, 0 failed, 0 skipped\n")


def test_a_failure_is_not_retried_without_a_stall(tree):
    write(tree, "test_once.py", """
from pathlib import Path

def test_fails_once():
    first = Path(__file__).with_suffix(".first")
    was_there = first.exists()
    first.touch()
    assert was_there
""")
    done = run(tree, "suites")
    assert done.stdout.endswith("\n0 passed, 1 failed, 0 skipped\n") or "ran again" in done.stdout


def test_a_failure_during_a_stall_is_retried(tree):
    write(tree, "test_late.py", STALLS_ONCE)
    done = run(tree, "suites")
    assert done.stdout.endswith("\n1 passed, 0 failed, 0 skipped\n"), done.stdout
    assert re.search(r"\nran again: tests/tools/test_late\.py: test_when_the_process_got_no_cpu failed while the machine "
                     r"stalled for [1-9]\.\d s\n.*: assert len\(tried\) == 2\n +assert 1 == 2\n", done.stdout), done.stdout
    assert "the log of an agent" in done.stdout.partition("===== ran again: ")[2]


def test_every_artifact_has_tests_and_every_marker_names_one():
    assert {suites.artifact(path) for path in suites.files()} == {None, *ARTIFACTS}


def test_part_of_a_path_builds_and_then_runs_the_files_that_match_with_their_slow_tests(tree):
    write(tree, "test_dns.py", "import os, pytest\n\ndef test_a():\n    assert os.path.exists('build/product')\n\n"
                               "@pytest.mark.slow\ndef test_b():\n    pass\n")
    write(tree, "test_other.py", "def test_a():\n    assert False\n")
    for word, passed in (("dns", 2), ("./tests/tools/test_dns.py", 2), ("test_dns.py::test_b", 1)):
        assert run(tree, word).stdout.endswith(f"\n{passed} passed, 0 failed, 0 skipped\n")
    done = run(tree, "nothing")
    assert done.returncode == 1 and "'nothing' is neither a stage nor part of a test file's path" in done.stderr


def test_part_of_a_path_builds_and_runs_a_unit_test_program(tree):
    (tree / "tests/test_lamport.c").write_text("int main(void) { return 0; }\n")
    (tree / "meson.build").write_text((tree / "meson.build").read_text().replace("'nothing'", "'nothing', 'c'") +
                                      "test('test_lamport', executable('t', 'tests/test_lamport.c'))\n"
                                      "test('test_other', find_program('false'))\n")
    assert run(tree, "lamport").stdout.endswith("\n1 passed, 0 failed, 0 skipped\n")


def test_the_last_lines_say_that_no_cluster_was_tested_without_namespaces(tree, monkeypatch):
    add_tool(tree, "unshare", "echo 'unshare failed: Operation not permitted'; exit 1")
    monkeypatch.setenv("PATH", f"{tree}/tools:{os.environ['PATH']}")
    (tree / "namespace.py").write_text((TOOLS.parent / "tests/support/namespace.py").read_text() +
                                       "def _unshare(flags):\n    raise OSError(1, 'refused')\n")
    for number in range(5):
        write(tree, f"test_{number}.py", "import namespace, pytest\n\ndef test_a():\n    pytest.skip(namespace.enter())\n")
    last = "\n".join(run(tree, "suites").stdout.splitlines()[-9:])
    for text in ("skipped: 5 tests in 5 files: ", "no cluster of real agents was tested", "Operation not permitted",
                 "tools/make-in-container test"):
        assert text in last


def test_every_threaded_unit_test_exists():
    assert [path for path in threads.THREADED if not (TOOLS.parent / "tests/unit" / path).exists()] == []


def test_a_data_race_fails_the_thread_sanitizer_stage(tree):
    (tree / "race.c").write_text("""
#include <pthread.h>
int shared, added;
static void *add(void *unused) { shared++; __atomic_store_n(&added, 1, __ATOMIC_RELAXED); return unused; }
int main(void)
{
    pthread_t t;
    pthread_create(&t, 0, add, 0);
    /* Simultaneous accesses can go unnoticed. A relaxed flag separates them without synchronizing. */
    while (!__atomic_load_n(&added, __ATOMIC_RELAXED))
        continue;
    add(0);
    return pthread_join(t, 0);
}
""")
    lines = ["project('races', 'c')"]
    for number, path in enumerate(threads.THREADED):
        source = tree / "tests/unit" / path
        source.parent.mkdir(parents=True, exist_ok=True)
        source.write_text((tree / "race.c").read_text() if number == 0 else "int main(void) { return 0; }\n")
        lines.append(f"test('t{number}', executable('t{number}', 'tests/unit/{path}', dependencies: dependency('threads')))")
    (tree / "meson.build").write_text("\n".join(lines) + "\n")
    done = run(tree, "tsan")
    if skipped := re.search(r"skipped: (.*ThreadSanitizer.*)", done.stdout):
        pytest.skip(skipped[1])
    assert "ThreadSanitizer: data race" in last_screen(done)
    assert done.stdout.endswith(f"\n{len(threads.THREADED) - 1} passed, 1 failed, 0 skipped\n"), done.stdout


def test_shards_run_each_test_exactly_once(tree):
    write(tree, "test_long.py", "import pytest\n\n@pytest.mark.parametrize('n', range(7))\ndef test_n(n):\n    pass\n")
    (tree / "tests/durations.json").write_text('{"tests/tools/test_long.py": 225}')
    done = run(tree, "suites")
    assert "tests/tools/test_long.py 3/3: 2 passed" in done.stdout
    assert done.stdout.endswith("\n7 passed, 0 failed, 0 skipped\n")


def test_a_file_that_needs_the_cpus_runs_with_no_other_beside_it(tree):
    test = ("def test_a():\n    for step in 'begins', 'ends':\n"
            "        print(__name__, step, file=open('order', 'a'), flush=True)\n        time.sleep(0.5)\n")
    for name, marks in (("a", "pytest.mark.alone"), ("b", "[]"), ("c", "pytest.mark.alone"), ("d", "[]")):
        write(tree, f"test_{name}.py", f"import pytest, time\n\npytestmark = {marks}\n\n{test}")
    assert run(tree, "suites").returncode == 0
    assert (tree / "order").read_text().splitlines()[4:] == ["test_a begins", "test_a ends", "test_c begins", "test_c ends"]


def test_one_heavy_job_runs_per_cpu_and_holds_up_no_other(monkeypatch):
    monkeypatch.setattr(schedule, "CPUS", 2)
    monkeypatch.setattr(schedule.stalls, "worst_since", lambda _: 0)
    light_has_run, lock, running, most = threading.Event(), threading.Lock(), set(), []

    def heavy(name):
        with lock:
            running.add(name)
            most.append(len(running))
        assert light_has_run.wait(60)
        with lock:
            running.remove(name)
        return Tally(passed=1)

    def light():
        wait_until(lambda: len(most) >= 2, "two heavy jobs have started")
        light_has_run.set()
        return Tally(passed=1)
    jobs = [schedule.Job(name, functools.partial(heavy, name), heavy=True, guess_s=100) for name in "abcde"]
    assert schedule.Schedule([*jobs, schedule.Job("light", light)], set()).run().passed == 6
    assert max(most) == 2


def test_the_remaining_time_shrinks_while_a_long_job_runs(monkeypatch):
    monkeypatch.setattr(schedule, "known_durations", lambda: {"long": 599})
    jobs = schedule.Schedule([schedule.Job("long", Tally, cpu_bound=True)], set())
    assert jobs.seconds_left(1000) == 600
    jobs.started["long"] = 1000
    assert [jobs.seconds_left(now) for now in (1000, 1400, 2000)] == [600, 200, 0]


def test_each_stage_is_charged_with_the_cpu_time_of_its_own_jobs_and_their_orphans(whole_tree):
    (whole_tree / "burn.py").write_text("import time\nwhile time.process_time() < 3:\n    pass\nopen('burnt', 'w')\n")
    (whole_tree / "tests/agent/test_feature.py").write_text(
        "import os, sys, time\n\ndef test_a():\n    os.system(f'{sys.executable} burn.py &')\n"
        "    while not os.path.exists('burnt'):\n        time.sleep(0.1)\n")
    output = run(whole_tree, "features", "lint").stdout
    seconds = {stage: int(number) for stage, number in re.findall(r"(\w+) (\d+)", re.search("CPU seconds: (.*)", output)[1])}
    assert set(seconds) == {"build", "features", "lint"} and seconds["features"] >= 3 > seconds["lint"], output


def test_the_rows_of_several_files_make_one_table(tree):
    for row in "ba":
        write(tree, f"test_{row}.py", "def test_row(record_property):\n"
                                      f"    record_property('table', '| head |\\n| --- |\\n| {row} |')\n")
    assert "\n\n| head |\n| --- |\n| a |\n| b |\n\n" in run(tree, "suites").stdout


def test_a_failed_build_skips_the_jobs_that_depend_on_it(tree):
    write(tree, "test_one.py", "def test_good():\n    pass\n")
    (tree / "meson.build").write_text("project('nothing', 'c')\nerror('no')\n")
    done = run(tree, "suites")
    assert done.returncode == 1
    assert "skipped: tests/tools/test_one.py: build failed\n" in done.stdout


def test_only_the_builds_stage_may_succeed_without_a_test(tree):
    assert run(tree, "builds").returncode == 0
    assert (tree / "build/product").exists() and (tree / "build-asan/build.ninja").exists()
    assert run(tree, "suites").returncode == 1


def test_tests_leave_no_bytecode_beside_their_source(tree, monkeypatch):
    monkeypatch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)
    write(tree, "test_one.py", "def test_good():\n    pass\n")
    assert run(tree, "suites").returncode == 0
    assert not list((tree / "tests").rglob("*.pyc"))
    assert list((tree / "build/pycache").rglob("test_one.*.pyc"))


def test_skipped_tests_are_reported_in_one_line_per_reason(tree):
    for name in ("test_chart.py", "test_values.py"):
        write(tree, name, "import pytest\n\n@pytest.mark.parametrize('n', ['a: b', 'c', 'd'])\ndef test_n(n):\n"
                          "    pytest.skip('helm is missing')\n")
    write(tree, "test_root.py", "import pytest\n\ndef test_a():\n    pytest.skip('it needs root')\n\n"
                                "def test_b():\n    pass\n")
    done = run(tree, "suites")
    assert done.returncode == 0
    assert re.findall(r"(?m)^skipped: (.*)", done.stdout) == [
        "6 tests in test_chart, test_values: helm is missing", "tests/tools/test_root.py: test_a: it needs root"]


@pytest.mark.parametrize("link_status", [0, 1])
def test_the_packaging_stage_always_builds_and_tests_the_release_but_no_other_artifact(tree, link_status):
    add_tool(tree, "build-release", f"touch release-was-built; exit {link_status}")
    write(tree, "test_release.py", "import os, pytest\n\npytestmark = pytest.mark.artifact('release')\n\n"
                                   "def test_it_runs():\n    os.remove('release-was-built')\n")
    for name in ("packages", "image", "arm64"):
        write(tree, f"test_{name}.py", f'import pytest\n\npytestmark = [pytest.mark.slow, pytest.mark.artifact("{name}")]\n\n'
                                       "assert False\n")
    for _ in range(2):  # The second run has no changed file.
        done = run(tree, "packaging")
        assert done.returncode == link_status, done.stdout + done.stderr
        assert re.findall(r"(?m)^failed: (.*)", done.stdout) == ["release"] * link_status
        assert ("tests/tools/test_release.py: 1 passed" in done.stdout) == (link_status == 0)


def test_the_default_run_tests_the_features_with_a_single_build(whole_tree):
    done = run(whole_tree)
    assert done.returncode == 0, done.stdout + done.stderr
    assert [path.name for path in whole_tree.glob("build*")] == ["build"]
    assert (whole_tree / "ran").read_text() == "test_feature build\n"
    assert "unit tests of build: 1 passed" in done.stdout and "] simulated clusters: 1 passed" in done.stdout
    assert "] slow simulated clusters: 3 passed" in done.stdout


def test_the_quick_stage_has_the_tour_and_no_pytest_file(whole_tree):
    done = run(whole_tree, "quick")
    assert done.returncode == 0 and not (whole_tree / "ran").exists()
    for text in ("unit tests of build: 1 passed", "] simulated clusters: 1 passed", "    ok: a step\n"):
        assert text in done.stdout
    (whole_tree / "tests/tour/tour.py").write_text("raise SystemExit('# slow wait: 9 of 10 s: luck\\nnot ok - a step')\n")
    done = run(whole_tree, "quick")
    assert done.returncode == 1 and "\nslow wait: the tour: 9 of 10 s: luck\nfailed: the tour: a step\n" in done.stdout


def test_the_other_stages_of_ci_run_the_remaining_files_and_real_agents_under_sanitizers(whole_tree):
    (whole_tree / "tools/testrunner/threads.py").write_text("from testrunner.tally import Tally as threaded_tests\n")
    (whole_tree / "tests/agent/test_plain.py").write_text("import pytest\npytestmark = pytest.mark.unsanitized\nassert False\n")
    done = run(whole_tree, "lint", "packaging", "sanitizers")
    assert done.returncode == 0, done.stdout + done.stderr
    assert (whole_tree / "ran").read_text() == "test_rule build\ntest_chart build\ntest_feature build-asan\n"
    assert "unit tests of build-asan: 1 passed" in done.stdout and "] ThreadSanitizer: " in done.stdout


def test_the_stages_of_ci_run_each_test_once_and_only_a_short_list_under_sanitizers(whole_tree):
    (whole_tree / "tools/testrunner/threads.py").write_text("from testrunner.tally import Tally as threaded_tests\n")
    with open(whole_tree / "tools/testrunner/artifacts.py", "a") as artifacts:
        artifacts.write("def machines(optimized):\n    return Tally()\n")
    with open(whole_tree / "meson.build", "a") as rules:
        rules.write("foreach name : ['test_simulation', 'test_bad_input']\n"
                    "test(name, find_program('true'), suite: 'cluster')\nendforeach\n")
    test = (whole_tree / "tests/agent/test_feature.py").read_text()
    (whole_tree / "tests/machines").mkdir()
    (whole_tree / "tests/machines/test_boot.py").write_text(test)
    (whole_tree / "tests/agent/test_listed.py").write_text(
        test.replace("def test_a", "import pytest\n@pytest.mark." "sanitized_in_ci\ndef test_a") + "def test_b():\n    pass\n")
    output = "".join(run(whole_tree, stage).stdout for stage in ("quick", "after-check", "ci"))
    assert sorted((whole_tree / "ran").read_text().splitlines()) == [
        "test_boot build", "test_chart build", "test_feature build", "test_listed build", "test_listed build-asan",
        "test_rule build"], output
    for text in ("unit tests of build: 3 passed", "unit tests of build-asan (in CI): 2 passed", "] simulated clusters: ",
                 "] slow simulated clusters: ", "] ThreadSanitizer: ", "test_listed.py (in CI) in build-asan: 1 passed"):
        assert output.count(text) == 1, output


def test_a_single_test_can_stay_out_of_the_sanitizers(whole_tree):
    (whole_tree / "tests/agent/test_mixed.py").write_text(
        "import pytest\n\n@pytest.mark.unsanitized\ndef test_long():\n    pass\n\ndef test_short():\n    pass\n")
    output = run(whole_tree, "features", "suites-asan").stdout
    assert "test_mixed.py: 2 passed" in output and "test_mixed.py in build-asan: 1 passed" in output


def test_everything_runs_a_test_without_sanitizers_only_if_they_would_leave_something_out(whole_tree):
    runner = whole_tree / "tools/run-tests"
    runner.write_text(runner.read_text().replace('"all": everything', '"all": lambda: [[BUILD], *everything()[2:4]]'))
    test = (whole_tree / "tests/agent/test_feature.py").read_text()
    marked = test.replace("__name__", "'marked'").replace("def test_a", "import pytest\n@pytest.mark.unsanitized\ndef test_b")
    for name, text in (("mixed", test + marked), ("plain", f"import pytest\npytestmark = pytest.mark.unsanitized\n{test}"),
                       ("memory", f"{test}is_sanitized = None\n")):
        (whole_tree / f"tests/agent/test_{name}.py").write_text(text)
    done = run(whole_tree, "all")
    assert sorted((whole_tree / "ran").read_text().splitlines()) == [
        "marked build", "test_chart build", "test_feature build-asan", "test_memory build", "test_memory build-asan",
        "test_mixed build-asan", "test_plain build", "test_rule build"], done.stdout + done.stderr


def test_only_test_files_name_the_marker_unsanitized():
    """The runner looks for it there. A test that got it from another module would not run in `make test-all`."""
    assert [path.name for path in TOOLS.parent.glob("tests/**/*.py")
            if not path.name.startswith("test_") and "mark.unsanitized" in path.read_text("utf-8")] == []


def test_a_machine_without_unshare_runs_the_tests_in_its_own_network(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    assert suites.own_network.__wrapped__() == ([], "unshare is not installed")


@pytest.mark.parametrize("login", ["", "builder"])
def test_a_user_namespace_does_not_share_the_temporary_directory_of_root(tree, monkeypatch, login):
    add_tool(tree, "unshare", '[ "$1" = --user ] && shift 6 && exec "$@"')
    monkeypatch.setenv("PATH", f"{tree}/tools:{os.environ['PATH']}")
    monkeypatch.setenv("TMPDIR", str(tree))
    for name in ("LOGNAME", "USER"):
        monkeypatch.setenv(name, login)
    write(tree, "test_one.py", "def test_a(tmp_path):\n    pass\n")
    assert run(tree, "suites").returncode == 0
    assert [path.name for path in tree.glob("pytest-of-*")] == [f"pytest-of-{login or os.getuid()}"]


def test_tests_find_programs_in_sbin_with_the_path_of_an_ordinary_user(tree, monkeypatch):
    monkeypatch.setenv("PATH", "/usr/bin:/bin")
    write(tree, "test_path.py", "import shutil\n\ndef test_chroot():\n    assert shutil.which('chroot')\n")
    assert run(tree, "suites").stdout.endswith("\n1 passed, 0 failed, 0 skipped\n")


def test_slow_tests_run_only_in_test_all(tree, monkeypatch):
    write(tree, "test_two.py", "import pytest\n\ndef test_a():\n    pass\n\n"
                               "@pytest.mark.slow\ndef test_b():\n    pass\n")
    assert run(tree, "suites").stdout.endswith("\n1 passed, 0 failed, 0 skipped\n")
    monkeypatch.setenv("TEST_ALL", "1")
    assert run(tree, "suites").stdout.endswith("\n2 passed, 0 failed, 0 skipped\n")


def test_a_file_with_only_slow_tests_is_a_job_only_in_test_all(tree, monkeypatch):
    write(tree, "test_long.py", "import pytest\n\npytestmark = pytest.mark.slow\n\ndef test_a():\n    pass\n")
    assert "test_long.py" not in run(tree, "suites").stdout
    monkeypatch.setenv("TEST_ALL", "1")
    assert "test_long.py: 1 passed" in run(tree, "suites").stdout


def test_a_stage_that_builds_nothing_ends_with_its_count(tree):
    add_tool(tree, "run-fuzzers", "echo '  fuzz_dns 10 20'")
    assert run(tree, "fuzz").stdout.endswith("\n1 passed, 0 failed, 0 skipped\n")


def test_the_static_analyzer_runs_only_in_its_own_stage(tree):
    write(tree, "test_other.py", "def test_a():\n    pass\n")
    (tree / "tests/lint").mkdir()
    (tree / "tests/lint/test_static_analyzer.py").write_text(
        "import pytest\n\n@pytest.mark.parametrize('part', range(10))\ndef test_a(part):\n    pass\n")
    assert run(tree, "suites").stdout.endswith("\n1 passed, 0 failed, 0 skipped\n")
    assert run(tree, "analyzer").stdout.endswith("\n10 passed, 0 failed, 0 skipped\n")


def test_waits_that_use_more_than_a_third_of_their_timeout_are_listed(tree):
    for name in ("conftest.py", "support/agents.py", "support/namespace.py", "support/protocol.py", "support/rpc.py",
                 "support/waits.py"):
        shutil.copy(TOOLS.parent / "tests" / name, tree / "tests")
    write(tree, "test_luck.py", """
import itertools, subprocess, types
import pytest, waits
from agents import wait_until

@pytest.fixture(autouse=True)
def each_wait_takes_26_seconds(monkeypatch):
    monkeypatch.setattr(waits, "time", types.SimpleNamespace(monotonic=itertools.count(0, 26).__next__))

def test_a():
    wait_until(lambda: True, "the lucky one", 75)
    wait_until(lambda: True, "the safe one", 80)
    subprocess.Popen("true").wait(70)
    subprocess.run("false", timeout=1000)
    with pytest.raises(subprocess.TimeoutExpired):
        subprocess.Popen(["sleep", "600"]).wait(0.01)
""")
    done = run(tree, "suites")
    assert done.returncode == 0, done.stdout
    assert re.findall(r"(?m)^slow wait: tests/tools/test_luck.py: test_a: (.*)", done.stdout) == [
        "26.0 of 70 s: true exits", "26.0 of 75 s: the lucky one"]


# It has its own session and environment, ignores SIGTERM, and has a child.
DAEMON = "setsid -f env -i sh -c 'trap : TERM; sleep 600 & echo $! >new; mv new pid; wait'; until [ -e pid ]; do sleep 0.1; done"


@pytest.mark.parametrize("ending", ["pass", "assert False", "os._exit(9)", "os.kill(runner(), 9); time.sleep(600)"])
def test_no_process_outlives_a_run(tree, ending):
    write(tree, "test_leak.py", f"""
import os, time

def runner():
    return int(open(f"/proc/{{os.getppid()}}/stat").read().split()[3])

def test_a():
    os.system({DAEMON!r})
    {ending}
""")
    assert (run(tree, "suites").returncode == 0) == (ending == "pass")
    wait_until(lambda: not Path("/proc", (tree / "pid").read_text().strip()).exists(), "the daemon is gone")


def test_a_job_that_hangs_is_killed_at_its_timeout():
    assert subprocess.run([*reaper.launcher(1), "sh", "-c", "sleep 600; :"], capture_output=True, timeout=75,
                          check=False).returncode == reaper.TIMED_OUT


# --- The last screen of a failed run ---


def last_screen(done):
    """Returns the summary of the failures, as far as it is within the last 24 lines."""
    assert done.returncode == 1, done.stdout + done.stderr
    return "\n".join(done.stdout.splitlines()[-24:]).partition("\nfailed: ")[2]


def repeat(tree, done):
    """Runs the command that the summary gives. It must work on another machine, without the saved results."""
    shutil.rmtree(tree / "build/test-runs")
    return subprocess.run(re.search(r"to repeat it: (.*)", last_screen(done))[1], shell=True, cwd=tree, capture_output=True,
                          text=True, check=False)


def check_last_screen(tree, stage, *expected):
    done = run(tree, stage)
    for screen in (last_screen(done), last_screen(repeat(tree, done))):
        assert [text for text in expected if text not in screen] == [], screen


@pytest.mark.parametrize("stage, statement, expected", [
    ("suites", "assert len(text) == 1", ["test_bad[a 'b']", "test_one.py:6: assert len(text) == 1", "assert 5 == 1"]),
    ("suites", r"assert not text, 'a.c:%d: unused\n' % 7 * 99", ["test_bad", "a.c:7: unused"]),
    ("suites", "os._exit(9)", ["exited with 9 during test_bad"]),
    ("suites", "os._exit(0)", ["exited with 0 during test_bad"]),
    ("suites", "(", ["test_one.py", "SyntaxError"]),
    ("suites-asan", "assert 'build-asan' not in os.environ['CSERF_BINARY']", ["test_bad", "'build-asan' not in"]),
    ("suites-asan", "os.system('sleep 0.1; (echo SUMMARY: AddressSanitizer: overflow; seq 99) >${ASAN_OPTIONS##*=}.1')",
     ["sanitizer report during test_bad", "AddressSanitizer: overflow"]),
], ids=["assertion", "linter", "crash", "exit", "syntax", "sanitized", "report"])
def test_the_last_screen_explains_a_failed_pytest_file(tree, stage, statement, expected):
    write(tree, "test_one.py", f"""import os, pytest

@pytest.mark.parametrize("text", ["a 'b'"])
def test_bad(text):
    os.system("seq 99")
    {statement}

def test_good():
    pass
""")
    check_last_screen(tree, stage, *expected)


@pytest.mark.parametrize("stage, statement, expected", [
    ("unit", "assert_true(1 > 2)", ["the_rule", "1 > 2", "test_one.c:5"]),
    ("unit", 'fail_msg("only %d", 3)', ["the_rule", "only 3"]),
    ("unit", "block = malloc(1)", ["the_rule leaves 1 blocks"]),
    ("unit", "assert(1 > 2)", ["during the_rule", "Assertion `1 > 2' failed"]),
    ("asan", "free(block = malloc(1)); *block = 1", ["during the_rule", "heap-use-after-free"]),
    ("asan", "volatile int n = 1 << 30; n *= 2", ["during the_rule", "test_one.c:5", "undefined behavior"]),
    ("unit", "misspelled++", ["the build", "test_one.c:5", "misspelled"]),
    ("unit", "void missing(void); missing()", ["the build", "missing"]),
], ids=["assertion", "message", "leak", "abort", "sanitizer", "undefined", "compiler", "linker"])
def test_the_last_screen_explains_a_failed_unit_test(tree, stage, statement, expected):
    for name in ("unit_test.c", "unit_test.h", "leak_check.c", "leak_check.h"):
        shutil.copy(TOOLS.parent / "tests/unit" / name, tree)
    (tree / "test_one.c").write_text('#include "unit_test.h"\n#include <assert.h>\n#include <stdlib.h>\nchar *volatile block;\n'
                                     f"TEST(the_rule) {{ {statement}; }}\n" + "".join(f"TEST(t{n}) {{}}\n" for n in range(30)))
    (tree / "meson.build").write_text((tree / "meson.build").read_text().replace("'nothing'", "'nothing', 'c'") + """
test('test_one', executable('t', 'test_one.c', 'unit_test.c', 'leak_check.c', dependencies: dependency('cmocka'),
                            c_args: '-D_GNU_SOURCE', link_args: '-Wl,--wrap=setenv'))
""")
    check_last_screen(tree, stage, *expected)
    if "undefined behavior" in expected:
        subprocess.run(re.search("first run: (.*)", last_screen(run(tree, stage)))[1], shell=True, cwd=tree, check=True)
        assert "signed integer overflow" in last_screen(run(tree, stage))


def test_the_last_screen_explains_a_failed_tour(whole_tree):
    (whole_tree / "tests/tour/tour.py").write_text(
        "import traceback\ntry:\n    assert 1 > 2, 6 * 7\nexcept Exception:\n"
        "    raise SystemExit(traceback.format_exc() + 'not ok - a job moves')\n")
    check_last_screen(whole_tree, "tour", "the tour: a job moves", "tour.py:3: assert 1 > 2", "AssertionError: 42")


def test_the_last_screen_explains_a_scenario_that_fails_among_others(whole_tree, built):
    (whole_tree / "late").write_text("members 10\nsettle within 1ms\nat 0s start all over 1s\n")
    simulator = Path(OURS.path).with_name("serf-sim")
    add_tool(whole_tree, "sim-digests", rf'case "$*" in --list) printf "late\nform\nform\n";; *late*) {simulator} "$@";; esac')
    done = run(whole_tree, "sim")
    assert re.match(r"serf-sim --seed 1 late: agreement\n(.*\n)* +what ", last_screen(done))
    assert repeat(whole_tree, done).stdout.startswith("late: FAILED\n")


def test_a_job_that_raises_an_exception_fails_the_run(whole_tree):
    done = run(whole_tree, "lint", "fuzz")
    for screen in (last_screen(done), last_screen(repeat(whole_tree, done))):
        assert "FileNotFoundError" in screen and "tools/run-fuzzers" in screen


# --- The number of jobs ---


@pytest.mark.parametrize("membership, files, expected", [
    ("0::/", {}, 8),
    ("0::/", {"cpu.max": "max 100000"}, 8),
    ("0::/", {"cpu.max": "150000 100000"}, 2),
    ("0::/", {"cpu.max": "6400000 100000"}, 8),
    ("0::/a/b", {"a/b/cpu.max": "400000 100000", "a/cpu.max": "10000 100000"}, 1),
    ("2:cpu,cpuacct:/docker/a\n0::/", {"cpu/cpu.cfs_quota_us": "300000", "cpu/cpu.cfs_period_us": "100000"}, 3),
    ("2:cpu:/", {"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100000"}, 8),
])
def test_the_cpus_are_limited_by_the_affinity_mask_and_by_every_quota(tmp_path, monkeypatch, membership, files, expected):
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: set(range(8)))
    for name, text in {"proc/self/cgroup": membership, **{f"sys/fs/cgroup/{name}": files[name] for name in files}}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    assert cpus.usable(tmp_path) == expected


@pytest.mark.parametrize("value, expected", [("", "6\n"), ("3", "3\n"), ("0", "TEST_JOBS is '0'"), ("x", "TEST_JOBS is 'x'")])
def test_one_cpu_runs_six_files_at_once_unless_test_jobs_is_set(monkeypatch, value, expected):
    monkeypatch.setenv("TEST_JOBS", value)
    done = subprocess.run(["taskset", "-c", str(min(os.sched_getaffinity(0))), sys.executable, "-Bc",
                           "from testrunner import schedule; print(schedule.WAITING_AT_ONCE)"], cwd=TOOLS, capture_output=True,
                          text=True, check=False)
    assert (done.stdout + done.stderr).startswith(expected)


# --- Slow tests and durations ---

MIXED = ("import pytest\n\ndef test_a():\n    pass\n\n"
         "@pytest.mark.slow\n@pytest.mark.parametrize('n', range(4))\ndef test_b(n):\n    pass\n")


def counts_by_job(done):
    return dict(re.findall(r"\] tests/tools/(.*): (\d+) passed", done.stdout))


def test_slow_tests_are_sharded_and_recorded_apart_from_the_others(tree, monkeypatch):
    write(tree, "test_a.py", MIXED)
    durations = tree / "tests/durations.json"
    durations.write_text('{"tests/tools/test_a.py": 0.5, "tests/tools/test_a.py (slow tests)": 150.5}')
    run(tree, "--record", "suites")
    assert ": 0.5" not in durations.read_text() and ": 150.5" in durations.read_text()
    monkeypatch.setenv("TEST_ALL", "1")
    assert counts_by_job(run(tree, "suites")) == {
        "test_a.py": "1", "test_a.py 1/2 (slow tests)": "2", "test_a.py 2/2 (slow tests)": "2"}
    assert run(tree, "--record-saved").returncode == 0
    assert ": 150.5" not in durations.read_text()


def test_the_cpu_time_of_all_shards_is_recorded_beside_their_elapsed_time(tree):
    write(tree, "test_a.py", "import pytest, time\n\n@pytest.mark.parametrize('n', range(2))\ndef test_a(n):\n"
                             "    while time.process_time() < 2:\n        pass\n    time.sleep(2)\n")
    durations = tree / "tests/durations.json"
    durations.write_text('{"tests/tools/test_a.py": {"elapsed": 150, "cpu": 1}, "other": 7}')
    assert counts_by_job(run(tree, "--record", "suites")) == {"test_a.py 1/2": "1", "test_a.py 2/2": "1"}
    recorded = json.loads(durations.read_text())
    both = recorded["tests/tools/test_a.py"]
    assert 4 <= both["cpu"] < both["elapsed"] and recorded["other"] == 7


def test_a_slow_test_runs_even_if_its_file_does_not_show_the_marker(tree):
    write(tree, "test_a.py", MIXED.replace("pytest.mark.slow", "getattr(pytest.mark, 'slow')"))
    assert counts_by_job(run(tree, "test_a.py")) == {"test_a.py": "5"}


def test_a_file_without_a_duration_is_sharded_by_its_number_of_tests(tree):
    write(tree, "test_new.py", "".join(f"\ndef test_{number}():\n    pass\n" for number in range(16)))
    assert counts_by_job(run(tree, "suites")) == {"test_new.py 1/2": "8", "test_new.py 2/2": "8"}


def test_the_machines_of_ci_are_only_those_of_the_readme():
    assert [path for path in suites.files() if suites.stage(path) == "machines" and not suites.artifact(path)] == [
        "tests/machines/test_readme.py"]


def test_every_file_that_boots_a_machine_is_in_tests_machines():
    booting = [path for path in suites.files()
               if re.search(r"(?m)^from machine import .*(booted|installed)", (TOOLS.parent / path).read_text())]
    assert {Path(path).parent.name for path in booting} == {"machines"}
