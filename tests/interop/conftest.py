"""Fixtures of the interoperability tests."""

import os

import pytest

from agents import SERF


@pytest.fixture(scope="session", autouse=True)
def every_test_has_a_network(private_network, built):
    """Also one without a cluster may start an agent."""


@pytest.fixture
def mixed_cluster(cluster, hashicorp_serf):
    """An empty cluster for a test that needs the reference too."""
    return cluster


@pytest.fixture(scope="module")
def shared_mixed_cluster(shared_cluster):
    """The same where the reference is needed too."""
    if not os.access(SERF.path, os.X_OK):
        pytest.skip(f"{SERF.path} is not here: apt-get install serf")
    return shared_cluster
