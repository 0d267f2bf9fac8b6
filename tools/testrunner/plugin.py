"""A pytest plugin for parallel runs: it shards long files, and retries tests that failed during a stall.

The tests of the last release also run with it, so it must not import anything from tests/."""

import json
import os
import sys
import time

import pytest
from _pytest.runner import runtestprotocol

from testrunner import stalls
from testrunner.tally import ROOT

# Shared test modules are compiled once. The bytecode stays out of the source tree, which other jobs read and copy.
sys.pycache_prefix = os.path.join(ROOT, "build", "pycache")
sys.dont_write_bytecode = False


@pytest.hookimpl(trylast=True)  # type: ignore[misc] # after other hooks have deselected tests
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """SHARD=2/5 runs every fifth test, starting with the second."""
    if shard := os.environ.get("SHARD"):
        number, count = map(int, shard.split("/"))
        items[:] = items[number - 1::count]


def pytest_sessionstart() -> None:
    stalls.start()


def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> bool:
    """Runs a test, and runs it again if it failed while the machine stalled."""
    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    if path := os.environ.get("TEST_STARTS"):  # Nothing else names a test that hangs, or that kills pytest.
        with open(path, "a", encoding="utf-8") as starts:
            print(time.time(), item.name, file=starts)
    notes: list[tuple[str, object]] = []
    for tries in range(stalls.TRIES, 0, -1):
        began = time.monotonic()
        item.user_properties[:] = notes
        reports = runtestprotocol(item, nextitem=nextitem, log=False)
        late = stalls.worst_since(began)
        if tries == 1 or late < stalls.STALLED_S or not any(report.failed for report in reports):
            break
        failed = next(report for report in reports if report.failed)
        sections = "".join(f"\n----- {title}\n{text}" for title, text in failed.sections)
        notes.append(("retried", json.dumps([late, failed.longreprtext, sections])))
        item._initrequest()  # type: ignore[attr-defined] # creates the fixtures again
    for report in reports:
        item.ihook.pytest_runtest_logreport(report=report)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True
