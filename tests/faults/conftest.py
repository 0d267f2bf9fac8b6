"""Fixtures of the fault tests. The test's private network namespace becomes the router, with links built as in the
local cluster."""

import pytest

from faultcluster import KINDS, FaultCluster
from localcluster.namespaces import NamespacesImpossible
from network import FaultyNetwork


def pytest_configure(config):
    config.addinivalue_line("markers", "control: all agents of this test are Serf agents")


@pytest.fixture(scope="session")
def faulty_network(private_network, built):
    try:
        return FaultyNetwork()
    except NamespacesImpossible as impossible:
        pytest.skip(f"no network of namespaces can be made here: {impossible}")


@pytest.fixture
def network(faulty_network):
    yield faulty_network
    faulty_network.clear()


@pytest.fixture
def cluster(tmp_path, network, record_property):
    started = FaultCluster(tmp_path, network, record_property)
    try:
        yield started
    finally:
        network.heal()
        started.dispose()


@pytest.fixture(params=KINDS)
def kind(request):
    """Runs a test once for each mix of programs in KINDS."""
    if request.param != "ours":
        request.getfixturevalue("hashicorp_serf")
    return request.param


def is_control(item):
    """Whether all agents of this test are Serf agents."""
    return item.callspec.params.get("kind") == "serf" if hasattr(item, "callspec") \
        else item.get_closest_marker("control") is not None


def pytest_collection_modifyitems(items):
    for item in items:
        if is_control(item):
            item.add_marker(pytest.mark.slow)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """A cluster of only Serf agents is the control: it shows what the fault does. If it does not recover, the test is
    reported as skipped, with the reason."""
    outcome = yield
    report = outcome.get_result()
    if report.failed and call.when == "call" and is_control(item):
        report.outcome = "skipped"
        reason = f"Serf alone did not recover: {call.excinfo.exconly().splitlines()[0]}"
        report.longrepr = (str(item.path), item.location[1], reason[:300])
