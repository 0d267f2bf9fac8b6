"""The manifests and the chart describe the same cluster: with equal settings they render the same fields, apart from
the listed exceptions."""

import json
import re
import shutil

import pytest

from chart import CHART, FLAVORS, KEYRING, MONITORING, ROTATION
from kube_objects import VOLUMES, fields, filled_in, selects
from manifests import DIRECTORY, must, parse, pod_of, require_tools

ALIKE = {
    "base": [f"--set={KEYRING}"],
    "overlays/statefulset": [f"--set=kind=StatefulSet,{KEYRING}"],
    "overlays/daemonset": ["--set=kind=DaemonSet", f"--set={KEYRING}", "--set=tolerations[0].operator=Exists",
                           "--set=tolerations[0].effect=NoSchedule"],
    "overlays/api-discovery": [f"--set=discovery=api,{KEYRING}"],
    "overlays/encrypted": ROTATION,
    "overlays/monitoring": [f"--set=monitoring.{kind}.enabled=true,{KEYRING}" for kind in MONITORING],
}
# The exceptions, as KIND/NAME/PATH. Several chart releases can share a namespace, so the chart selects by release name
# and passes the label as a setting. It always lets pods read their mounts, computes the rotation timeouts, and allows
# the job's gossip in the members' policy. The manifests exclude pods of chart releases, and name their Services in
# variables, which follow a name prefix. Their Services target ports by name, so that a patch can move one. Their agent
# has to explain a missing Secret, which the chart would have generated.
OWN_WAY = re.compile(r"""
    .*/metadata/(labels|annotations)/.*
    | .*/app\.kubernetes\.io/(instance|component)
    | .*/env/(SERF_AGENT_LABEL|CSERF_NAMESPACE)/.*
    | .*/securityContext/fsGroup
    | .*/subjects/[^/]*/namespace
    | DaemonSet/serf/.*/tolerations/.* | Service/serf-.*/spec/ports/.*/targetPort
    | settings/SERF_AGENT_ENCRYPTION | .*/env/SERF_KEY_SECRET/.* | .*/secret/optional
    | CronJob/.*/(activeDeadlineSeconds|command/\d+)
    | NetworkPolicy/serf-key-rotation/spec/egress/1/.*
    | ServiceMonitor/serf/spec/(jobLabel|endpoints/0/relabelings/.*)
    | .*/matchExpressions/.* | .*/env/SERF_DISCOVERY_ADDRESS/.*
    """, re.X)


@pytest.fixture(scope="module", autouse=True)
def tools():
    require_tools()


def described(objects):
    """{path: value} of all objects but the pod of `helm test`; settings without their map's name."""
    found = {}
    for item in objects:
        name = item["metadata"]["name"]
        if item["kind"] == "ConfigMap" and name != "serf-dashboard":
            found.update({f"settings/{key}": value.replace("/instance=serf,", "/name=serf,")
                          for key, value in item["data"].items()})
        elif item["kind"] != "Pod":
            found.update(fields(item, f"{item['kind']}/{name}"))
    for path, value in found.items():
        if re.search(r"/volume(s|Mounts)/.*/name$", path):
            found[path] = VOLUMES.get(value, value)
        elif path.endswith("/configMapRef/name"):
            found[path] = "settings"
    names = {key: found.pop(f"settings/{key}", "") for key in
             ("SERF_MEMBERS_SERVICE", "SERF_JOIN_SERVICE", "SERF_DISCOVERY_ADDRESS")}
    found["settings/SERF_AGENT_RETRY_JOIN"] = found["settings/SERF_AGENT_RETRY_JOIN"] or names["SERF_DISCOVERY_ADDRESS"]
    return {path: filled_in(value, names) if str(value).startswith("$(SERF_MEMBERS") else value
            for path, value in found.items()}


@pytest.mark.parametrize("directory", ALIKE)
def test_manifests_and_chart_are_equal(directory):
    ours = described(parse(must("kubectl", "kustomize", DIRECTORY / directory)))
    theirs = described(parse(must("helm", "template", "serf", CHART, "--namespace=default", *ALIKE[directory])))
    label = theirs.pop("settings/SERF_AGENT_LABEL")
    assert label == "default/serf"
    differences = {path: (ours.get(path), theirs.get(path)) for path in {*ours, *theirs}
                   if ours.get(path) != theirs.get(path) and not OWN_WAY.fullmatch(path)}
    assert not differences


# --- a release and the manifests in one namespace ---


def test_budget_policy_and_scraping_leave_out_the_pods_of_a_release():
    """A pod with two disruption budgets cannot be evicted, and two clusters scraped as one look partitioned."""
    release = parse(must("helm", "template", "my", CHART, *FLAVORS["all"]))
    ours = parse(must("kubectl", "kustomize", DIRECTORY / "overlays/monitoring"))
    by_kind = {item["kind"]: item["spec"] for item in ours if "spec" in item}
    pods = {kind: [pod_of(item)["metadata"]["labels"] for item in objects if pod_of(item)]
            for kind, objects in (("release", release), ("ours", ours))}
    assert len(pods["release"]) == 3
    for selector in (by_kind["PodDisruptionBudget"]["selector"], by_kind["NetworkPolicy"]["podSelector"]):
        assert [selects(selector, labels) for labels in pods["ours"]] == [True]
        assert not [labels for labels in pods["release"] if selects(selector, labels)]
    services = {kind: [item["metadata"]["labels"] for item in objects if item["kind"] == "Service"]
                for kind, objects in (("release", release), ("ours", ours))}
    monitor = by_kind["ServiceMonitor"]
    assert [sum(selects(monitor["selector"], labels) for labels in services[kind])
            for kind in ("ours", "release")] == [1, 0]
    dropped = monitor["endpoints"][0]["relabelings"]
    assert dropped == [{"sourceLabels": ["__meta_kubernetes_pod_label_helm_sh_chart"], "regex": ".+", "action": "drop"}]
    assert all("helm.sh/chart" in labels for labels in pods["release"])


def test_services_leave_out_the_pods_of_a_release_with_the_component(tmp_path):
    shutil.copytree(DIRECTORY, tmp_path / "kubernetes")
    (tmp_path / "kustomization.yaml").write_text(json.dumps({
        "resources": ["kubernetes/base"], "components": ["kubernetes/components/beside-release"]}), "utf-8")
    objects = parse(must("kubectl", "kustomize", tmp_path))
    release = parse(must("helm", "template", "my", CHART, *FLAVORS["all"]))
    selectors = [item["spec"]["selector"].items() for item in objects if item["kind"] == "Service"]
    found = {kind: [selector <= pod_of(item)["metadata"]["labels"].items() for item in items if pod_of(item)
                    for selector in selectors] for kind, items in (("ours", objects), ("release", release))}
    assert len(selectors) == 3 and all(found["ours"]) and not any(found["release"])
