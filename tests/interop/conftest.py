"""Fixtures of the interoperability tests."""

import os

import pytest

from agents import SERF


@pytest.fixture(scope="session", autouse=True)
def every_test_has_a_network(private_network, built):
    """Isolates every test, because one without a cluster may still start an agent."""


@pytest.fixture
def mixed_cluster(cluster, hashicorp_serf):
    """An empty cluster for a test that also needs HashiCorp Serf."""
    return cluster


@pytest.fixture(scope="module")
def shared_mixed_cluster(shared_cluster):
    """A module-scoped cluster for tests that also need HashiCorp Serf."""
    if not os.access(SERF.path, os.X_OK):
        pytest.skip(f"{SERF.path} is missing; run: tools/unpack-serf")
    return shared_cluster
