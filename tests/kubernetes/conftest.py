"""Fixtures of the Kubernetes tests."""

import itertools

import pytest

from real.namespace import Namespace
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


@pytest.fixture
def namespaces(kubernetes):
    """Creates namespaces on the real cluster, and deletes them afterward, so that their pods do not slow down the next test."""
    made = []

    def create(name, **more):
        made.append(namespace := Namespace(kubernetes, name, **more))
        return namespace
    yield create
    for namespace in made:
        print(namespace.kubectl("get", "pods", "--output=wide").stdout)
        kubernetes.run("kubectl", "delete", "namespace", namespace.name, "--wait=false")
