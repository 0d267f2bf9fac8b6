"""The test cluster reads the manifests itself, and must give its pods what kubectl would."""

from types import SimpleNamespace

import pytest

from kube_objects import agent_of, filled_in, settings, workload
from manifests import must, parse
from testcluster.flavors import API, BASE, ENCRYPTED, FROM_SEED, JOB, KEYRING_SECRET, STATEFUL, allowed, pod_fields, pod_labels


def rendered(flavor):
    return parse(must("kubectl", "kustomize", f"kubernetes/{flavor.directory}"))


@pytest.mark.parametrize("flavor", [BASE, STATEFUL, API, FROM_SEED, ENCRYPTED, JOB],
                         ids=lambda flavor: flavor.name)
def test_settings_are_those_that_kubectl_renders(flavor):
    objects, kind = rendered(flavor), "CronJob" if flavor is JOB else None
    pod = SimpleNamespace(name="serf-1", address="10.2.1.2", node=1)
    values = settings(objects, kind)
    values.update({entry["name"]: pod_fields(pod)[entry["valueFrom"]["fieldRef"]["fieldPath"]]
                   for entry in agent_of(objects, kind)["env"] if "valueFrom" in entry})
    assert flavor.settings(pod) == {key: filled_in(value, values) for key, value in values.items()}


@pytest.mark.parametrize("flavor,rules", [
    (API, [("list", "pods", None)]),
    (ENCRYPTED, [("get", "secrets", KEYRING_SECRET), ("patch", "secrets", KEYRING_SECRET)])],
    ids=lambda value: getattr(value, "name", ""))
def test_the_api_server_allows_what_the_roles_do(flavor, rules):
    assert allowed(flavor.directory) == rules
    assert sum(item["kind"] == "Role" for item in rendered(flavor)) == 1


def test_pods_have_the_labels_that_kubectl_renders():
    assert pod_labels() == workload(rendered(BASE))["spec"]["template"]["metadata"]["labels"]
