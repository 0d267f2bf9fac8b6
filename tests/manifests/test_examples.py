"""The Kubernetes examples render to valid objects. tests/kubernetes runs them on a real cluster."""

import pytest

from agents import REPOSITORY
from kube_objects import agent_of
from manifests import must, parse, problems


def rendered(example):
    return parse(must("kubectl", "kustomize", REPOSITORY / "examples" / example))


@pytest.mark.parametrize("example", ["webapp", "pod-proxy", "sidecar/kustomize", "third-party/kustomize", "agents/custom"])
def test_an_example_matches_the_schemas(example):
    assert problems(rendered(example)) == []


def test_the_sidecars_of_the_pod_proxy_example_get_its_settings():
    """The reference is optional, so Kubernetes would start the pods without a ConfigMap that has the wrong name."""
    objects = rendered("pod-proxy")
    settings, = (item["metadata"]["name"] for item in objects if "SERF_AGENT_FAILOVER_TIME" in item.get("data", {}))
    deployments = [item for item in objects if item["kind"] == "Deployment"]
    assert deployments
    for deployment in deployments:
        assert settings in [source.get("configMapRef", {}).get("name") for source in agent_of([deployment])["envFrom"]]
