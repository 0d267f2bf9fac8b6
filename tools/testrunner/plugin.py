"""A plugin of pytest for tests that run side by side: parts of long files, and tests without a CPU.

Tests of an earlier release run with it, too, so it needs nothing of the suites."""

import os
import sys
import time

import pytest
from _pytest.runner import runtestprotocol

from testrunner import stalls
from testrunner.tally import ROOT

# What the files of tests share is compiled once. Not beside its source, which tests and packages read meanwhile.
sys.pycache_prefix = os.path.join(ROOT, "build", "pycache")
sys.dont_write_bytecode = False


@pytest.hookimpl(trylast=True)  # type: ignore[misc] # after tests were left out
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """SHARD=2/5 runs every fifth test, from the second one on."""
    if shard := os.environ.get("SHARD"):
        number, count = map(int, shard.split("/"))
        items[:] = items[number - 1::count]


def pytest_sessionstart() -> None:
    stalls.start()


def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> bool:
    """A failure counts if the machine was there for the test; else the test runs again."""
    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    notes: list[tuple[str, object]] = []
    for tries in range(stalls.TRIES, 0, -1):
        began = time.monotonic()
        item.user_properties[:] = notes
        reports = runtestprotocol(item, nextitem=nextitem, log=False)
        late = stalls.worst_since(began)
        if tries == 1 or late < stalls.STALLED_S or not any(report.failed for report in reports):
            break
        notes.append(("repeated", f"failed while the machine stood still for {late:.1f} s"))
        item._initrequest()  # type: ignore[attr-defined] # the fixtures are made anew
    for report in reports:
        item.ihook.pytest_runtest_logreport(report=report)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True
