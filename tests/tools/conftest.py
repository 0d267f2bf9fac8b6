"""Fixtures of the system tests."""

import pytest

from local_cluster import LocalCluster


@pytest.fixture
def cluster(tmp_path, built):
    """A cluster of our own that is not started yet; whatever runs of it at the end is killed."""
    made = LocalCluster(tmp_path / "cluster")
    yield made
    made.command("down", "--kill")
