"""The fixture `compare`, and the table after the tests."""

import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parents[1] / "faults"))  # its network and agents

from compare import Comparison, table  # noqa: E402

ROWS = []


@pytest.fixture
def compare(request, tmp_path, built, hashicorp_serf, record_property):
    title = request.node.name.removeprefix("test_").replace("_", " ")
    first = len(ROWS)
    yield Comparison(tmp_path, title, ROWS)
    record_property("table", "\n".join(table(ROWS[first:])))  # tools/run-tests joins those of all files


def pytest_terminal_summary(terminalreporter):
    if ROWS:
        terminalreporter.section("cserf / Serf")
        for line in table(ROWS):
            terminalreporter.write_line(line)
