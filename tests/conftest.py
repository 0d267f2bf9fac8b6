"""Fixtures for all test directories, and a hook that reports slow waits, and every agent's log when a test fails.

A directory's own conftest.py may override a fixture such as `cluster`."""

import os
from pathlib import Path

import pytest

# pytest shows the values in a failed assertion only for test files, and for modules that are named before their import.
pytest.register_assert_rewrite("testcluster", *(path.stem for path in Path(__file__).parent.glob("*/*.py")
                                                if not path.name.startswith(("test_", "conftest"))))

import namespace  # noqa: E402
import search_path  # noqa: E402
import waits  # noqa: E402
from agents import OURS, SERF, Cluster  # noqa: E402

search_path.add_sbin()
waits.time_subprocesses()


@pytest.fixture(scope="session")
def private_network():
    reason = namespace.enter()
    if reason:
        pytest.skip(reason)


@pytest.fixture(scope="session")
def built():
    """Fails the test if the program has not been built."""
    if not os.access(OURS.path, os.X_OK):
        pytest.fail(f"{OURS.path} does not exist: build it first, or set CSERF_BINARY")


@pytest.fixture
def hashicorp_serf():
    """Skips the test if HashiCorp Serf is not installed."""
    if not os.access(SERF.path, os.X_OK):
        pytest.skip(f"{SERF.path} is missing; run: tools/unpack-serf")


@pytest.fixture
def cluster(tmp_path, private_network, built):
    """An empty cluster, whose agents end with the test."""
    started = Cluster(tmp_path)
    yield started
    started.dispose()


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory, private_network, built):
    """A module-scoped cluster, for tests that do not change it."""
    started = Cluster(tmp_path_factory.mktemp("shared"))
    yield started
    started.dispose()


@pytest.fixture
def pods(cluster):
    """Starts agents that have a service account, and a fake API server that lists them."""
    from pods import with_api_server  # It needs python3-cryptography, which `make lint` does not install.
    with with_api_server(cluster) as made:
        yield made


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    item.user_properties += [("slow wait", text) for text in waits.take_slow()]
    outcome = yield
    report = outcome.get_result()
    if report.failed:
        for value in getattr(item, "funcargs", {}).values():
            if hasattr(value, "logs"):
                report.sections.extend(value.logs())
