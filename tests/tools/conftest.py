"""Fixtures of the tests of the tools."""

import shutil

import pytest

from local_cluster import LocalCluster
from runner_tree import TOOLS, add_tool


@pytest.fixture
def cluster(tmp_path, built):
    """A cluster of our own that is not started yet; whatever runs of it at the end is killed."""
    made = LocalCluster(tmp_path / "cluster")
    yield made
    made.command("down", "--kill")


@pytest.fixture
def tree(tmp_path, monkeypatch):
    """A source tree with the test runner, and a build that takes no time."""
    monkeypatch.delenv("TEST_ALL", raising=False)
    shutil.copytree(TOOLS / "testrunner", tmp_path / "tools/testrunner")
    for name in ("run-tests", "search_path.py"):
        shutil.copy(TOOLS / name, tmp_path / "tools")
    (tmp_path / "meson.build").write_text(
        "project('nothing')\ncustom_target(output: 'product', command: ['echo'], capture: true)\n")
    (tmp_path / "meson_options.txt").touch()
    (tmp_path / "tests/tools").mkdir(parents=True)
    (tmp_path / "pytest.ini").write_text("[pytest]\nmarkers =\n slow\n artifact\n unsanitized\n sanitized_in_ci\n"
                                         " unsharded_in_test_all\n alone\n heavy\n")
    return tmp_path


@pytest.fixture
def whole_tree(tree):
    """A tree with a unit test, a simulator and a test file of each kind. Each file notes which build it was given."""
    add_tool(tree, "sim-digests")
    add_tool(tree, "build-release")
    (tree / "tests/tour").mkdir()
    (tree / "tests/tour/tour.py").write_text("print('ok - a step')\n")
    with open(tree / "meson.build", "a") as rules:
        rules.write("test('unit', find_program('true'))\n"
                    "configure_file(input: 'tools/sim-digests', output: 'serf-sim', copy: true)\n")
    for path in ("agent/test_feature.py", "lint/test_rule.py", "manifests/test_chart.py"):
        (tree / "tests" / path).parent.mkdir()
        (tree / "tests" / path).write_text("import os\n\ndef test_a():\n    with open('ran', 'a') as file:\n"
                                           "        print(__name__, os.environ['CSERF_BINARY'].split('/')[-2], file=file)\n")
    return tree
