"""Fixtures for the tests of real agents."""

import pytest


@pytest.fixture(scope="session", autouse=True)
def every_test_has_a_network(private_network, built):
    """Isolates every test, because one without a cluster may still start an agent."""
