"""Cuts a node of a real Kubernetes cluster off, and reports when a sidecar's DNS and the Service's endpoints drop its pods."""

import time

import pytest

from agents import wait_until
from containers import version
from dns_client import ask
from real import cluster
from real.namespace import Namespace
from sidecar import SELECTED, write_kustomization

pytestmark = [pytest.mark.artifact("image"), pytest.mark.unsharded]

IMAGE = f"cserf:{version()}"
LABELS = {"app": "shop"}
REPLICAS = 6
POD = {
    "metadata": {"labels": LABELS, "annotations": {"cserf/services": "web=tcp://127.0.0.1:8080"}},
    "spec": {"containers": [{"name": "web", "image": IMAGE, "command": ["busybox", "httpd", "-f", "-p", "8080"],
                             "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1}}],
             "topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": "kubernetes.io/hostname",
                                            "whenUnsatisfiable": "DoNotSchedule", "labelSelector": {"matchLabels": LABELS}}]}}
OBJECTS = [
    {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "shop", "labels": SELECTED},
     "spec": {"replicas": REPLICAS, "selector": {"matchLabels": LABELS}, "template": POD}},
    {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": {"selector": LABELS, "ports": [{"port": 8080}]}},
    {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "serf-sidecar-settings"},
     "data": {"SERF_AGENT_FAILOVER_TIME": "500ms", "SERF_AGENT_DNS_ADDR": "0.0.0.0"}}]


@pytest.fixture(scope="module", name="namespace")
def _namespace(tmp_path_factory, private_network):
    cluster.require()
    with cluster.running(tmp_path_factory.mktemp("kubernetes"), [IMAGE]) as started:
        namespace = Namespace(started, "failover", "baseline")
        namespace.must("apply", "-k", str(write_kustomization(tmp_path_factory.mktemp("shop"), OBJECTS)))
        namespace.wait_rolled_out("deployment/shop")
        yield namespace


def ready_endpoints(namespace):
    slices = namespace.get("endpointslices", "--selector=kubernetes.io/service-name=web")["items"]
    return {endpoint["addresses"][0] for each in slices for endpoint in each["endpoints"] or []
            if endpoint["conditions"]["ready"]}


@pytest.mark.parametrize("node", ["node-1", "node-2", "node-3"])
def test_dns_drops_the_pods_of_a_lost_node_before_the_service_does(namespace, node, record_property):
    pods = namespace.pods("app=shop")
    everywhere = {pod["status"]["podIP"] for pod in pods.values()}
    survivors = {name: pod["status"]["podIP"] for name, pod in pods.items() if pod["spec"]["nodeName"] != node}
    client, remaining = min(survivors), set(survivors.values())

    def in_dns():
        return set(ask(survivors[client], "web.service.serf").texts)
    wait_until(lambda: in_dns() == ready_endpoints(namespace) == everywhere, "all pods are in service", 150)
    began = time.monotonic()
    namespace.cluster.set_connected(node, False)
    try:
        wait_until(lambda: in_dns() == remaining, "DNS drops the pods")
        record_property("seconds until a sidecar's DNS dropped the pods:", round(time.monotonic() - began, 2))
        assert ready_endpoints(namespace) == everywhere
        wait_until(lambda: ready_endpoints(namespace) == remaining, "the Service drops the pods", 240)
        record_property("seconds until the Service's endpoints did:", round(time.monotonic() - began, 1))
    finally:
        namespace.cluster.set_connected(node, True)
    log = namespace.must("logs", client, "--container=serf")
    assert all(f"{name} is unreachable" in log for name in set(pods) - set(survivors))
