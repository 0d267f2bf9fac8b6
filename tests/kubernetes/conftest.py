"""Fixtures of the Kubernetes tests."""

import itertools

import pytest

from testcluster.cluster import KubeTestCluster


class ClusterFactory:
    """Creates the test clusters of one test. Only one exists at a time."""

    def __init__(self, directory):
        self.directory, self.clusters, self._serial = directory, [], itertools.count(1)

    def make(self, flavor, **options):
        self.dispose()
        self.clusters.append(KubeTestCluster(self.directory / f"cluster-{next(self._serial)}", flavor, **options))
        return self.clusters[-1]

    def dispose(self):
        while self.clusters and not self.clusters[-1].disposed:
            self.clusters[-1].dispose()

    def logs(self):
        return list(self.clusters[-1].logs()) if self.clusters else []


@pytest.fixture
def clusters(tmp_path, private_network, built):
    made = ClusterFactory(tmp_path)
    yield made
    made.dispose()
