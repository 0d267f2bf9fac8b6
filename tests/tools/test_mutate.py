"""Tests of how tools/mutate finds the sources and tests of a module."""

import runpy
from pathlib import Path

import pytest

pytestmark = pytest.mark.unsanitized  # it runs no agent

ROOT = Path(__file__).resolve().parents[2]
MUTATE = runpy.run_path(str(ROOT / "tools/mutate"))
select_sources = MUTATE["select_sources"]


def sources(directory):
    return sorted(str(path.relative_to(ROOT)) for path in (ROOT / directory).rglob("*.c"))


@pytest.mark.parametrize("name, module, directory", [
    ("serf", "src/serf", "src/serf"), ("serf/events/", "src/serf", "src/serf/events"),
    ("config", "src/agent/config", "src/agent/config"), ("sim", "tools/sim", "tools/sim"), ("host", "src/os", "src/os")])
def test_a_directory_selects_its_sources_and_the_module_that_it_belongs_to(name, module, directory):
    assert select_sources(name) == (module, sources(directory))


def test_a_file_selects_only_itself():
    path = sources("src/serf/events")[0]
    assert select_sources(Path(path).name) == ("src/serf", [path])


def test_a_module_includes_its_subdirectories_but_not_nested_modules():
    assert set(select_sources("serf")[1]) >= set(sources("src/serf/events")) > set()
    paths = set(select_sources("agent")[1])
    assert "src/agent/agent.c" in paths and not paths & set(sources("src/agent/config"))


@pytest.mark.parametrize("name, error", [("nothing", "is neither"), ("swim.h", "is neither"), ("meson.build", "ambiguous")])
def test_other_names_are_rejected(name, error):
    with pytest.raises(SystemExit, match=error):
        select_sources(name)


def test_every_module_has_unit_tests_where_they_are_looked_for():
    for module in {MUTATE["module_of"](path) for path in sources("src") + sources("tools/sim")} - {""}:
        assert all(list((ROOT / directory).rglob("test_*.c")) for directory in MUTATE["test_directories"](module)), module
