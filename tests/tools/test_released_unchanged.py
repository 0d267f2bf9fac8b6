"""The release check skips a released test file only if today's copy is the same test, and that copy runs or has passed."""

import subprocess

import pytest

from runner_tree import run
from testrunner import inputs

pytestmark = pytest.mark.unsanitized  # It runs no agent.

TEST = "tests/agent/test_a.py"
FILES = {
    "pytest.ini": "", "Makefile": "", "meson.build": "", "tests/conftest.py": "import fixtures",
    "tests/agent/test_b.py": "", "tests/agent/driver.mjs": 'import "../../clients/node/index.js";',
    "tests/agent/worker.py": "import waits", "tests/agent/scenarios/one.txt": "", "tests/faults/network.py": "",
    "tests/support/fixtures.py": "", "tests/support/waits.py": "",
    "tests/support/manual.py": 'def read(page): return REPOSITORY / "docs" / page',
    "tests/support/pods/__init__.py": "from . import kubelet", "tests/support/pods/kubelet.py": "",
    "docs/dns.md": "See [jobs](jobs.md).\n\n```console\n$ sh examples/dns.sh\n```\n", "docs/jobs.md": "",
    "examples/dns.sh": "", "examples/other.sh": "", "clients/node/index.js": "", "clients/python/cserf/__init__.py": "",
    "kubernetes/base/pod.yaml": "", "kubernetes/overlays/a/kustomization.yaml": "resources: [../../base]",
    "tools/cluster": "#!/usr/bin/python3\nimport localcluster", "tools/localcluster/__init__.py": "",
    "tools/unpack": "#!/bin/sh\n# See docs/jobs.md.\ncat meson.build; echo examples",
    "tools/pack": '#!/bin/sh\ncd "$(dirname "$0")/.." && tar c examples',
}


def write_files(tree, files):
    for name, text in files.items():
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        (tree / name).write_text(text)


@pytest.fixture
def changed_input(tmp_path):
    """Returns the verdict on a released test with this source, after a change to today's tree."""
    def verdict(source, change):
        for tree in "released", "today":
            write_files(tmp_path / tree, {**FILES, TEST: source})
        change(tmp_path / "today")
        today = str(tmp_path / "today")
        return inputs.Comparison(str(tmp_path / "released"), today, inputs.files_in(today)).changed_input(TEST)
    return verdict


def edit(name):
    return lambda tree: write_files(tree, {name: "# edited"})


@pytest.mark.parametrize("source, name", [
    ("", TEST), ("", "pytest.ini"), ("", "tests/conftest.py"), ("", "tests/agent/conftest.py"), ("", "tests/support/fixtures.py"),
    ("def test_a():\n    from waits import until", "tests/support/waits.py"),
    ("import waits", "tests/agent/waits.py"),
    ("from network import Link", "tests/faults/network.py"),
    ("from test_b import helper", "tests/agent/test_b.py"),
    ("import pods", "tests/support/pods/kubelet.py"),
    ("run('python3', '-c', 'import waits')", "tests/support/waits.py"),
    ("Path(__file__).with_name('worker.py')", "tests/support/waits.py"),
    ("HERE / f'driver.{extension}'", "tests/agent/driver.mjs"),
    ("f'{HERE}/driver.mjs'", "clients/node/index.js"),
    ("HERE / 'scenarios' / name", "tests/agent/scenarios/new.txt"),
    ("import manual\nmanual.read('dns.md')", "docs/dns.md"),
    ("import manual\nmanual.read('dns.md')", "examples/dns.sh"),
    ("import manual\nmanual.read(f'{name}.md')", "docs/jobs.md"),
    ("import manual\nmanual.read(name + '.md')", "docs/jobs.md"),
    ("(REPOSITORY / 'docs').iterdir()", "docs/jobs.md"),
    ("REPOSITORY.glob('examples/*.sh')", "examples/new.sh"),
    ("REPOSITORY.glob('clients/**/*.js')", "clients/node/index.js"),
    ("REPOSITORY / 'examples' / name", "examples/other.sh"),
    ("f'PYTHONPATH={REPOSITORY}/clients/python'", "clients/python/cserf/__init__.py"),
    ("['cserf/kubernetes/overlays/a']", "kubernetes/base/pod.yaml"),
    ("run('tools/cluster up')", "tools/localcluster/__init__.py"),
    ("run('tools/unpack')", "meson.build"),
    ("run('tools/install-packages test')", "tools/install-packages"),
    ("run('tools/pack')", "examples/other.sh"),
    ("run(['make', 'chart'])", "Makefile")])
def test_a_file_runs_if_one_of_its_inputs_has_changed(changed_input, source, name):
    assert changed_input(source, edit(name)) == name


@pytest.mark.parametrize("change", [lambda path: path.unlink(), lambda path: path.chmod(0o755)], ids=["removed", "mode"])
def test_a_removal_or_another_mode_is_a_change(changed_input, change):
    assert changed_input("run('examples/dns.sh')", lambda tree: change(tree / "examples/dns.sh")) == "examples/dns.sh"


@pytest.mark.parametrize("source, name", [
    ("", "src/agent.c"), ("", "tests/agent/test_b.py"), ("", "tests/support/waits.py"), ("", "tests/faults/conftest.py"),
    ("import manual\nmanual.read('dns.md')", "docs/jobs.md"),
    ("run('examples/dns.sh')", "examples/other.sh"),
    ("run('tools/unpack')", "docs/jobs.md"),
    ("run('tools/unpack')", "examples/other.sh"),
    ('"""See docs/jobs.md."""', "docs/jobs.md"),
    ("pytest.skip('run tools/unpack')", "tools/unpack"),
    ("reason = 'no nginx: tools/install-packages test'", "tools/install-packages"),
    ("agent(f'm{number}', name='kubernetes')", "meson.build"),
    ("agent(f'm{number}', name='kubernetes')", "kubernetes/base/pod.yaml")])
def test_a_change_to_anything_else_does_not_make_it_run(changed_input, source, name):
    assert changed_input(source, edit(name)) is None


# --- the runner ---

NOTING = """import os, pathlib, pytest
def note(name):
    tree = "released" if "released-" in os.getcwd() else "today"
    with open(pathlib.Path(os.environ["CSERF_BINARY"]).with_name("ran"), "a") as file:
        print(tree, name, file=file)
def test_a():
    note("{name}")
@pytest.mark.slow
def test_slow():
    note("slow-{name}")
"""


@pytest.fixture
def ran(tree):
    """Makes a release with two test files, changes an input of one, and returns a function that says which copies run."""
    def git(*words):
        return subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@example.com", *words], cwd=tree, check=True,
                              capture_output=True, text=True).stdout.strip()

    def ran_by(*arguments):
        (tree / "build/ran").unlink(missing_ok=True)
        done = run(tree, *arguments)
        assert done.returncode == 0, done.stdout + done.stderr
        ran_by.output = done.stdout
        return sorted((tree / "build/ran").read_text().splitlines())

    runner = tree / "tools/run-tests"
    runner.write_text(runner.read_text().replace("comparisons = [", "comparisons = [] and [").replace(
        '"all": everything', '"all": lambda **choice: [[BUILD], *([job for job in jobs if job.name.startswith("tests/agent/")] '
                             'for jobs in everything(**choice)[2::2])]'))
    write_files(tree, {
        ".gitignore": "/build*/\n__pycache__/\n", "kubernetes/pod.yaml": "", "packaging/serf.rules.yml": "", "docs/dns.md": "",
        "tests/lint/log_lines.txt": "", "tests/accepted_differences.txt": "release 0000000\n",
        "tests/agent/test_same.py": NOTING.format(name="same"),
        "tests/agent/test_reader.py": NOTING.format(name="reader") + "PAGE = 'docs/dns.md'\n"})
    with open(tree / "meson.build", "a") as rules:
        rules.write("#  version: '0.1.0'\n")
    git("init")
    git("add", ".")
    git("commit", "-m", "Release")
    write_files(tree, {"docs/dns.md": "edited", "tests/accepted_differences.txt": f"release {git('rev-parse', 'HEAD')}\n"})
    return ran_by


@pytest.mark.slow
def test_on_its_own_the_release_check_runs_todays_copy_unless_that_has_passed_on_the_same_source(ran, tree):
    assert ran("released") == ["released reader", "today same"]
    assert "skipped: agent/test_same.py\n" in ran.output
    assert "runs, because of a change to docs/dns.md: agent/test_reader.py\n" in ran.output

    write_files(tree, {"product.c": "fixed"})
    assert ran("features") == ["today reader", "today same"]
    assert ran("released") == ["released reader"]
    assert ran("--fresh", "released") == ["released reader", "released same"]
    assert ran("released tests/agent/test_same.py") == ["released same", "released slow-same"]

    write_files(tree, {"product.c": "fixed again"})
    assert ran("released") == ["released reader", "today same"]


@pytest.mark.slow
def test_the_full_run_has_one_copy_of_an_unchanged_file_with_its_slow_tests(ran):
    expected = [f"{tree} {slow}{name}" for slow in ("", "slow-")
                for tree, name in (("today", "same"), ("today", "reader"), ("released", "reader"))]
    assert ran("all") == sorted(expected)
    assert ran("--fresh", "all") == sorted([*expected, "released same", "released slow-same"])
