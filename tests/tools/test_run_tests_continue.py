"""tools/run-tests continues with whatever has not passed, and leaves out nothing else."""

import os
import signal
import subprocess
import sys

import pytest

from agents import TIMEOUT_S, wait_until
from runner_tree import add_tool, run, write

pytestmark = [pytest.mark.slow, pytest.mark.unsanitized]  # It runs no agent.

# Files in control/, which is not part of the source, make a step fail, skip or hang.
STEP = """import os, time, pytest
pytestmark = [%s]
def step(name):
    print(name, file=open("control/ran", "a"), flush=True)
    assert not os.path.exists(f"control/fail-{name}")
    if os.path.exists(f"control/skip-{name}"):
        pytest.skip("a tool is missing")
    if os.path.exists(f"control/hang-{name}"):
        time.sleep(600)
"""


class Clone:
    """Its stage `all` has only the static release and the pytest files."""

    def __init__(self, tree):
        self.tree = tree
        (tree / "control").mkdir()
        (tree / ".gitignore").write_text("/build*/\n/dist/\n/control/\n__pycache__/\n")
        add_tool(tree, "build-release", "echo build >>control/ran; mkdir -p dist; touch dist/serf; test ! -e control/fail-build")
        runner = tree / "tools/run-tests"
        runner.write_text(runner.read_text().replace(
            '"all": everything', '"all": lambda **_: [[BUILD, ARTIFACT["release"]], suites.jobs(files("release"))]'))
        self.git("init")
        self.commit()

    def git(self, *words):
        return subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@example.com", *words], cwd=self.tree, check=True,
                              capture_output=True, text=True).stdout.strip()

    def commit(self):
        """Changes the product, and returns the new commit."""
        with open(self.tree / "product.c", "a") as file:
            file.write("\n")
        self.git("add", ".")
        self.git("commit", "-m", "Fix it")
        return self.git("rev-parse", "--short", "HEAD")

    def add(self, file, *steps, marks=""):
        write(self.tree, f"test_{file}.py", STEP % marks + "".join(
            "@pytest.mark.slow\n" * step.startswith("slow") + f"def test_{step}():\n    step('{step}')\n" for step in steps))

    def control(self, *names):
        for path in self.tree.glob("control/*"):
            path.unlink()
        for name in ("ran", *names):
            (self.tree / "control" / name).touch()

    def ran(self):
        return " ".join(sorted((self.tree / "control/ran").read_text().split()))

    def run(self, arguments, *controls):
        """Returns the exit status and the steps that ran."""
        self.control(*controls)
        done = run(self.tree, *arguments.split())
        self.output = done.stdout + done.stderr
        print(self.output)
        # A step that fails while the machine stalls runs again.
        return done.returncode, " ".join(dict.fromkeys(self.ran().split()))

    def interrupt(self, arguments, step, *controls, number=signal.SIGKILL):
        self.control(f"hang-{step}", *controls)
        with subprocess.Popen([sys.executable, self.tree / "tools/run-tests", *arguments.split()], start_new_session=True,
                              env={**os.environ, "TEST_JOBS": "1"},
                              preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)) as runner:
            try:
                wait_until(lambda: step in self.ran().split(), f"{step} runs", 3 * TIMEOUT_S)
            finally:
                os.killpg(runner.pid, number)
        assert runner.returncode != 0


@pytest.fixture
def clone(tree):
    return Clone(tree)


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT])
def test_a_killed_run_continues_with_what_failed_or_never_finished(clone, monkeypatch, number):
    clone.add("1", "good", "bad")
    clone.add("2", "cut")
    clone.add("3", "later", marks="pytest.mark.slow")
    (clone.tree / "tests/durations.json").write_text('{"tests/tools/test_3.py": 1}')
    monkeypatch.setenv("TEST_ALL", "1")
    clone.interrupt("suites", "cut", "fail-bad", number=number)
    assert "later" not in clone.ran()
    monkeypatch.delenv("TEST_ALL")
    assert clone.run("failed", "fail-cut") == (1, "bad cut later")
    assert clone.run("failed") == (0, "cut")
    assert clone.run("failed") == (1, "") and "nothing failed" in clone.output


def test_the_slow_tests_of_an_artifact_run_once_it_builds(clone):
    clone.add("1", "other")
    clone.add("2", "quick", "slow", marks="pytest.mark.artifact('release')")
    assert clone.run("all", "fail-build") == (1, "build other")
    assert clone.run("failed", "fail-build") == (1, "build")
    assert clone.run("failed") == (0, "build quick slow")


def test_an_artifact_is_built_again_only_if_it_or_its_source_has_changed(clone):
    clone.add("1", "a", marks="pytest.mark.artifact('release')")
    assert clone.run("all", "fail-a") == (1, "a build")
    clone.add("2", "new")
    assert clone.run("failed", "fail-a") == (1, "a new")
    (clone.tree / "dist/serf").write_text("of another branch")
    assert clone.run("failed", "fail-a") == (1, "a build")
    clone.commit()
    assert clone.run("failed") == (0, "a build")


def test_results_from_before_a_fix_count_only_on_request_and_are_named(clone):
    clone.add("1", "a", "b")
    clone.add("2", "c")
    before = clone.commit()
    assert clone.run("all", "fail-b", "fail-c") == (1, "a b build c")
    clone.commit()
    assert clone.run("test_2.py", "fail-c") == (1, "c")
    for steps in ("b c", "c"):
        assert clone.run("--continue all", "fail-c") == (1, steps)
        assert f"WARNING: 2 of them passed on {before}" in clone.output.rpartition("min left")[2]
    assert clone.run("all") == (0, "a build c") and "WARNING" not in clone.output


def test_everything_omits_what_ci_has_passed_on_the_same_source(clone):
    clone.add("1", "a", "skipped", "slow")
    for _ in range(2):
        assert clone.run("suites", "skip-skipped") == (0, "a skipped")
    assert clone.run("--record-saved") == (0, "")
    assert clone.run("all") == (0, "build skipped slow") and "not repeated" in clone.output
    assert clone.run("--fresh all") == (0, "a build skipped slow")
    (clone.tree / "untracked.c").touch()
    assert clone.run("all") == (0, "a build skipped slow")


def test_a_later_failure_cancels_a_success(clone):
    clone.add("1", "a", "b")
    clone.add("2", "c")
    assert clone.run("all", "fail-c") == (1, "a b build c")
    assert clone.run("test_1.py::test_a", "fail-a") == (1, "a")
    assert clone.run("all") == (0, "a c")


def test_a_result_is_not_shared_if_the_source_changed_while_it_ran(clone):
    write(clone.tree, "test_1.py", STEP % "" + "def test_a():\n    step('a')\n    open('edited.c', 'w')\n")
    assert clone.run("suites") == (0, "a")
    (clone.tree / "edited.c").unlink()
    assert clone.run("all") == (0, "a build")


def test_new_changed_and_skipped_tests_have_not_passed(clone):
    clone.add("1", "a", "b")
    clone.add("2", "skipped")
    clone.add("3", "bad")
    assert clone.run("suites", "fail-bad", "skip-skipped")[0] == 1
    clone.add("1", "a", "b", "new")
    file = clone.tree / "tests/tools/test_1.py"
    file.write_text(file.read_text().replace("step('b')", "step('changed')"))
    assert clone.run("failed") == (0, "bad changed new skipped")


def test_no_test_is_lost_if_the_shards_change_between_attempts(clone):
    clone.add("1", *"abcdef")
    durations = clone.tree / "tests/durations.json"
    durations.write_text('{"tests/tools/test_1.py": 225}')
    clone.interrupt("suites", "c")
    durations.write_text('{"tests/tools/test_1.py": 150}')
    assert clone.run("--record failed") == (0, "c f")
    assert '"tests/tools/test_1.py": 150' in durations.read_text()


def test_a_file_whose_last_test_checks_the_others_is_repeated_as_a_whole(clone):
    clone.add("1", "a", "slow", marks="pytest.mark.unsharded_in_test_all")
    assert clone.run("all", "fail-slow") == (1, "a build slow")
    assert clone.run("failed") == (0, "a slow")


def test_a_test_with_a_sanitizer_report_has_not_passed_even_if_it_did_without_sanitizers(clone):
    write(clone.tree, "test_1.py", STEP % "" + """def test_a():
    step(build := os.environ["CSERF_BINARY"].split("/")[-2])
    if build == "build-asan":
        os.system("echo SUMMARY: AddressSanitizer: overflow >${ASAN_OPTIONS##*=}.1")
""")
    assert clone.run("suites suites-asan") == (1, "build build-asan")
    assert clone.run("failed") == (1, "build-asan")


def test_only_the_unit_test_programs_and_tools_that_have_not_passed_run_again(clone):
    add_tool(clone.tree, "step", f"cd {clone.tree}/control; echo $1 >>ran; test ! -e fail-$1")
    add_tool(clone.tree, "run-fuzzers", "echo '  fuzz_dns 10 20'; tools/step fuzz")
    with open(clone.tree / "meson.build", "a") as rules:
        rules.writelines(f"test('test_{name}', find_program('tools/step'), args: '{name}', suite: 'os')\n" for name in "ab")
    assert clone.run("unit fuzz", "fail-b", "fail-fuzz") == (1, "a b fuzz")
    assert clone.run("failed", "fail-b") == (1, "b fuzz")
    assert clone.run("failed") == (0, "b")


def test_a_result_that_was_saved_only_in_part_does_not_count(clone):
    clone.add("1", "a")
    assert clone.run("suites") == (0, "a")
    (file,) = clone.tree.glob("build/test-runs/*.jsonl")
    file.write_bytes(file.read_bytes()[:-40])
    assert clone.run("failed") == (0, "a")
