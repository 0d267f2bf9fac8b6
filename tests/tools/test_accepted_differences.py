"""The release check changes the tests of the last release only as tests/accepted_differences.txt says."""

import ast
import copy
import fnmatch
import json
import subprocess

import pytest

import http_api
from agents import REPOSITORY
from manifests import unpack
from testrunner import released, suites

pytestmark = pytest.mark.unsanitized  # it runs no agent

RELEASED = '''
def shared(value):
    assert value["weight"] == 1

def test_status(agent):
    assert agent.run("status").returncode == 1, (
        "status")
    assert f"{agent.name} is not there" in agent.run("members").stdout
    assert agent.get("/metrics").type == "text/plain; version=0.0.4"
    agent.wait_log("Decrypt packet failed: wrong key")
'''


@pytest.fixture
def checked_as(tmp_path):
    """Returns a function that applies accepted differences to RELEASED, and returns the result."""
    (tmp_path / "tests/lint").mkdir(parents=True)
    (tmp_path / "tests/lint/log_lines.txt").write_text("# Log lines\nDecrypt packet failed:\n")
    (tmp_path / "tests/test_a.py").write_text(RELEASED)

    def apply(*differences):
        released.bring_up_to_date(tmp_path, differences)
        return normal((tmp_path / "tests/test_a.py").read_text())
    return apply


def normal(source):
    return ast.unparse(ast.parse(source))


def test_without_an_entry_a_test_stays_as_it_was_released(checked_as):
    assert checked_as() == normal(RELEASED)


def test_entries_change_only_what_they_name(checked_as):
    assert checked_as(("tests/test_a.py", "reworded: is not there => does not exist"),
                      ("tests/test_a.py", "reworded: wrong key => no key fits"),
                      ("tests/test_a.py:6", "correction: it is 2"),
                      ("tests/test_a.py::test_status", "correction: it is gone")) == normal(
        RELEASED.replace("is not there", "does not exist").replace("wrong key", "no key fits")
        .replace('assert agent.run("status").returncode == 1, (\n        "status")', "pass"))


def test_sample_output_in_the_manual_is_reworded_only_on_the_named_line(checked_as, tmp_path):
    (tmp_path / "page.md").write_text("$ serf wait\nit is up\nit is up\n")
    checked_as(("page.md:2", "reworded: it is up => it is healthy"))
    assert (tmp_path / "page.md").read_text() == "$ serf wait\nit is healthy\nit is up\n"
    with pytest.raises(SystemExit, match="that line is not 'it is up'"):
        checked_as(("page.md:1", "reworded: it is up => it is healthy"))


@pytest.mark.parametrize("place, reason, problem", [
    ("tests/test_a.py:3", "correction: it is a string", "code that several tests share cannot be excused"),
    ("tests/test_a.py:5", "correction: all of it", "no statement of a test begins there"),
    ("tests/test_a.py:7", "correction: its second line", "no statement of a test begins there"),
    ("tests/test_a.py", "correction: the whole file", "no statement of a test begins there"),
    ("tests/test_b.py:1", "correction: another file", "No such file"),
    ("tests/test_a.py", "reworded: returncode == 1 => returncode == 2", "no string in that file contains"),
    ("tests/test_a.py", "reworded: is not there", "has the form OLD => NEW"),
    ("tests/test_a.py", "reworded: Decrypt packet => Cannot decrypt", "users search their logs")])
def test_an_entry_that_does_not_fit_is_rejected(checked_as, place, reason, problem):
    with pytest.raises(SystemExit, match=problem):
        checked_as((place, reason))


def test_the_entries_of_this_tree_fit_the_last_release(tmp_path):
    commit, differences = released.accepted()
    released.bring_up_to_date(unpack(commit, tmp_path, "tests", "docs"), differences)


def test_every_released_file_that_is_named_exists():
    listed = subprocess.run(["git", "ls-tree", "-r", "--name-only", released.accepted()[0], "tests"], cwd=REPOSITORY,
                            capture_output=True, text=True, check=False).stdout.split()
    if not listed:
        pytest.skip("this clone does not have the last release")
    patterns = (*released.NOT_OF_THE_PROGRAM, *released.OF_THE_MANIFESTS)
    assert [pattern for pattern in patterns if not fnmatch.filter(listed, pattern)] == []


def jobs_in(root, *only):
    """Returns the jobs of the release check and their tree, which is unpacked outside this checkout."""
    commit = released.accepted()[0]
    for name in ("docs", "kubernetes", "meson.build", "packaging"):
        (root / name).symlink_to(REPOSITORY / name)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(released, "ROOT", str(root))
        patch.setattr(released, "ALL", False)
        jobs = list(released.jobs(only))
    if len(jobs) == 1:
        pytest.skip("this clone does not have the last release")
    return jobs, root / f"build/released-{commit[:7]}"


@pytest.fixture(scope="module")
def released_jobs(tmp_path_factory):
    return jobs_in(tmp_path_factory.mktemp("root"))


def test_a_selection_that_names_no_released_test_is_an_error(tmp_path):
    with pytest.raises(SystemExit, match="names no test of the last release"):
        jobs_in(tmp_path, "tests/agent/test_dns.py tests/agent/test_log.py")


def test_the_release_check_gives_the_current_package_to_every_released_test_that_installs_one(released_jobs):
    jobs, tree = released_jobs
    booting = {path for path in suites.files(tree) if "\nfrom machine import " in (tree / path).read_text()}
    assert {job.name.split()[0] for job in jobs if "packages" in job.after} >= {released.PACKAGE_TESTS, *booting}
    assert len(booting) > 10 and (tree / "dist").readlink() == tree.parents[1] / "dist"
    assert len({job.name for job in jobs}) == len(jobs)
    assert "test_a_purge" in (tests := " ".join(released.installing_tests(tree))) and "make_install" not in tests


def test_released_tests_keep_the_earlier_release_that_they_were_written_for(released_jobs):
    jobs, tree = released_jobs
    assert {released.EARLIER_PROGRAM, released.EARLIER_PACKAGES} <= {job.name for job in jobs}
    assert released.predecessor(tree) != released.accepted()[0]
    assert f"COMMIT = '{released.predecessor(tree)}'" in (tree / "tests/support/previous.py").read_text()


def test_the_released_tests_of_alerts_and_charts_get_the_current_files(tmp_path, monkeypatch):
    def tree(name, version, *files):
        for file in ("meson.build", *files):
            (tmp_path / name / file).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name / file).write_text(f"  version: '{version}' # {name}, 10.2.0.1")
        return tmp_path / name
    kept = ("packaging/serf.rules.yml", "kubernetes/helm/serf/Chart.yaml")
    old = tree("old", "0.1.0", *kept, "kubernetes/removed.yaml")
    monkeypatch.setattr(released, "ROOT", tree("current", "0.2.0", *kept))
    released.use_current_manifests(old)
    assert {(old / file).read_text() for file in kept} == {"  version: '0.1.0' # current, 10.2.0.1"}
    assert not (old / "kubernetes/removed.yaml").exists()


def test_the_released_api_tests_accept_a_new_field_but_not_a_changed_one(monkeypatch):
    old = {"components": {"schemas": {"Service": {
        "type": "object", "required": ["weight"], "properties": {"weight": {"type": "integer"}}}}}}
    new = json.loads(json.dumps(old).replace("integer", "string"))
    new["components"]["schemas"]["Zone"] = {"type": "string"}
    new["components"]["schemas"]["Service"].update(required=[], properties={
        "weight": {"type": "string"}, "zone": {"$ref": "#/components/schemas/Zone"}})
    description = copy.deepcopy(old)
    released.add_new_fields(description, new)
    monkeypatch.setattr(http_api, "OPENAPI", description)
    assert [http_api.conforms(value, description["components"]["schemas"]["Service"]) for value in (
        {"weight": 1, "zone": "a"}, {"weight": "1"}, {"zone": "a"}, {"weight": 1, "undocumented": 1})] == [
        True, False, False, False]
