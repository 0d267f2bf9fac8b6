"""The values in examples/third-party stay in step with the library chart.

test_real_gitops.py runs them on a real cluster."""

import json

import pytest

from kube_objects import agent_of, fields, workload
from manifests import must, parse, pod_of, problems
from sidecar import LIBRARY, example, example_text, example_values, services_of, third_party_chart, variables_of, with_values

VALUES, SERVICE = "third-party/helm/values.yaml", "third-party/helm/service.yaml"
# What the example leaves out for brevity. The image has the same group.
OMITTED_VARIABLES = {"SERF_AGENT_TAG_ZONE", "CSERF_NAMESPACE"}
OMITTED_FIELDS = ("/imagePullPolicy", "/ports/serf-tcp/", "/ports/serf-udp/", "/ports/serf-http/protocol",
                  "/securityContext/runAsGroup")


@pytest.fixture
def pasted(tmp_path):
    values = example(VALUES)
    (tmp_path / "pasted.json").write_text(json.dumps(values), "utf-8")
    chart = third_party_chart(tmp_path, {"name": "shop", "image": "shop"})
    objects = [*parse(must("helm", "template", "my", chart, f"--values={tmp_path}/pasted.json")), example(SERVICE)]
    assert problems(objects) == []
    return objects


@pytest.fixture
def library(tmp_path):
    return with_values(tmp_path, {"cluster": "shop", **example_values("own-key")["cserf-sidecar"]})


def test_the_container_is_that_of_the_library_chart(pasted, library):
    def described(objects, omitted=()):
        return {path: value for path, value in fields(agent_of(objects), "") if not path.startswith(("/env/", *omitted))}
    assert described(pasted) == described(library, OMITTED_FIELDS)
    assert pod_of(workload(pasted))["metadata"]["labels"] == pod_of(workload(library))["metadata"]["labels"]


def test_the_settings_are_those_of_the_library_chart(pasted, library):
    assert agent_of(pasted)["env"].pop() == agent_of(library)["env"].pop()  # the key, which comes from a Secret
    ours, theirs = (variables_of(objects, {"status.podIP": "10.0.0.9"}) for objects in (pasted, library))
    assert ours.pop("SERF_AGENT_RETRY_JOIN") == example(SERVICE)["metadata"]["name"]
    assert ours == {name: value for name, value in theirs.items() if name not in {*OMITTED_VARIABLES, "SERF_AGENT_RETRY_JOIN"}}


def test_the_service_finds_pods_as_the_library_s_headless_service_does(library):
    ours, theirs = example(SERVICE)["spec"], services_of(library)[0]["spec"]
    assert all(ours[key] == theirs[key] for key in ("clusterIP", "publishNotReadyAddresses", "selector"))


def test_the_values_and_the_service_take_at_most_28_lines():
    lines = (example_text(VALUES) + example_text(SERVICE)).splitlines()
    assert len([line for line in lines if not line.lstrip().startswith("#")]) <= 28


def test_the_library_s_readme_has_the_includes_of_the_example():
    readme = (LIBRARY / "README.md").read_text("utf-8").replace("\\|", "|")
    templates = example_text("sidecar/helm/templates/deployment.yaml") + example_text("sidecar/helm/templates/serf.yaml")
    includes = [line.strip() for line in templates.splitlines() if "include" in line]
    assert len(includes) == 3 and all(line in readme for line in includes)
