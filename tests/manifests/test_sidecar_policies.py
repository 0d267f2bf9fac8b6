"""The NetworkPolicies for a sidecar's gossip. tests/kubernetes/test_real_sidecar_security.py enforces them."""

import json
import tempfile
from pathlib import Path

import pytest

from chart import HELMS, rendered
from kube_objects import members_policy, workload
from manifests import must, parse, pod_of, problems, require_tools
from manual import code_block, sections
from sidecar import SIDECAR_COMPONENT, example_text, user_workload, write_application
from sidecar_routes import POLICIES, ROUTES, Kustomize, LibraryChart

CONTAINER = {"name": "shop", "image": "shop"}


@pytest.fixture(scope="module", autouse=True)
def tools():
    require_tools()


def policies_of(objects):
    """Returns {direction: (the labels of the pods that it isolates, [(peers, ports)])}."""
    def described(rule):
        return rule.get("from", rule.get("to")), {(port.get("protocol", "TCP"), port["port"]) for port in rule["ports"]}
    assert problems(objects) == []
    return {direction: (item["spec"]["podSelector"]["matchLabels"], list(map(described, item["spec"][direction.lower()])))
            for item in objects if item["kind"] == "NetworkPolicy" for direction in item["spec"]["policyTypes"]}


def expected(directions=("Ingress", "Egress"), cluster="shop", **labels):
    gossip = [{"podSelector": {"matchLabels": {"cserf/cluster": cluster}}}], {("TCP", 7946), ("UDP", 7946)}
    dns = None, {("TCP", 53), ("UDP", 53), ("TCP", 5353), ("UDP", 5353)}
    rules = {"Ingress": [gossip], "Egress": [gossip, dns]}
    return {direction: ({"cserf/cluster": cluster, **labels}, rules[direction]) for direction in directions}


@pytest.mark.parametrize("route", ROUTES)
@pytest.mark.parametrize("allowed", [(), ("Ingress",), ("Egress",), ("Ingress", "Egress")], ids="+".join)
def test_pods_are_isolated_only_in_the_directions_that_were_asked_for(tmp_path, route, allowed):
    assert policies_of(route(tmp_path, allowed=allowed).objects()) == expected(allowed)


def pod_template(objects):
    return pod_of(workload(objects))


@pytest.mark.parametrize("route", [Kustomize, LibraryChart])
def test_only_the_egress_policy_restarts_the_pods(tmp_path, route):
    """An agent that has reached the API server takes a policy that then blocks it for a node that is cut off."""
    before, ingress, egress = (pod_template(route(tmp_path, allowed=allowed).objects())
                               for allowed in ((), ("Ingress",), ("Egress",)))
    assert ingress == before != egress


def test_the_egress_component_restarts_only_its_own_application(tmp_path):
    def templates(*components):
        directory = Path(tempfile.mkdtemp(dir=tmp_path))
        write_application(directory / "blog", "blog", [user_workload("Deployment", "blog")])
        write_application(directory / "shop", "shop", [user_workload(kind) for kind in ("StatefulSet", "DaemonSet")],
                          components=[SIDECAR_COMPONENT, *components])
        (directory / "kustomization.yaml").write_text("resources: [blog, shop]\nnamePrefix: live-\n", "utf-8")
        return {item["kind"]: pod_of(item) for item in parse(must("kubectl", "kustomize", directory)) if pod_of(item)}
    before, after = templates(), templates(SIDECAR_COMPONENT.replace("app-sidecar", "sidecar-allow-egress"))
    assert {kind for kind in before if before[kind] != after[kind]} == {"StatefulSet", "DaemonSet"}


def test_a_release_restarts_its_pods_when_its_egress_policy_selects_others(tmp_path):
    chart = LibraryChart(tmp_path, allowed=("Egress",))
    all_pods = pod_template(chart.objects())
    chart.values["cserf-sidecar"]["networkPolicy"]["matchLabels"] = {"app": "worker"}
    assert pod_template(chart.objects()) != all_pods


@pytest.mark.parametrize("policy, restarts", [({"enabled": False}, True), ({"apiServerPorts": [8443]}, True),
                                              ({"egress": [{"ports": [{"port": 5432}]}]}, False)])
def test_the_serf_chart_restarts_its_pods_when_its_policy_may_begin_to_block_the_api_server(tmp_path, policy, restarts):
    assert (pod_template(rendered(tmp_path, {"networkPolicy": policy})) != pod_template(rendered(tmp_path, {}))) == restarts


def test_the_policies_follow_a_prefix_and_a_namespace(tmp_path):
    base = Kustomize(tmp_path, allowed=("Ingress", "Egress")).path.relative_to(tmp_path)
    (tmp_path / "kustomization.yaml").write_text(
        json.dumps({"resources": [str(base)], "namePrefix": "live-", "namespace": "prod"}), "utf-8")
    objects = parse(must("kubectl", "kustomize", tmp_path))
    assert policies_of(objects) == expected(cluster="live-shop")
    assert all(item["metadata"]["name"].startswith("live-shop") for item in objects)


@pytest.mark.parametrize("helm", HELMS)
def test_a_release_can_limit_the_policies_to_its_own_pods_and_still_admit_the_whole_cluster(tmp_path, helm):
    chart = LibraryChart(tmp_path, allowed=("Ingress", "Egress"))
    chart.values["cserf-sidecar"]["cluster"] = "24"
    chart.values["cserf-sidecar"]["networkPolicy"]["matchLabels"] = {"app": "shop"}
    assert policies_of(chart.objects(helm)) == expected(cluster="24", app="shop")


def test_the_manual_s_rule_for_the_api_server_opens_its_subnet_to_the_cluster_s_pods():
    objects = parse(code_block("sidecar.md", "kind: NetworkPolicy"))
    assert policies_of(objects) == {
        "Egress": ({"cserf/cluster": "shop"}, [([{"ipBlock": {"cidr": "192.0.2.0/24"}}], {("TCP", 6443)})])}


@pytest.mark.parametrize("values, is_open", [
    ({}, True), ({"initContainers": [CONTAINER]}, True), ({"application": {"containers": [CONTAINER]}}, False),
    ({"extraContainers": [CONTAINER]}, False), ({"initContainers": [{**CONTAINER, "restartPolicy": "Always"}]}, False),
    ({"extraContainers": [CONTAINER], "discovery": "api"}, True)])
def test_the_serf_chart_opens_the_api_server_s_ports_only_to_a_lone_agent_or_for_discovery(tmp_path, values, is_open):
    rules = members_policy(rendered(tmp_path, values))["spec"]["egress"]
    assert any(port["port"] == 443 for rule in rules for port in rule["ports"]) == is_open


def test_the_manual_names_the_components_and_values():
    section = sections("sidecar.md")["Network policies"]
    for direction, (component, value) in POLICIES.items():
        assert f"| {direction} | `{component}` | `networkPolicy: {{{value}: true}}` |" in section


def test_every_route_of_the_guide_leads_to_a_look_at_the_members():
    page = sections("sidecar.md")
    routes = [page["Add the sidecar with kustomize"], page["Add the sidecar with Helm"],
              *example_text("third-party/README.md").split("\n## ")[1:]]
    assert len(routes) == 4 and all("#check-the-cluster)" in text for text in routes)
    assert "-- serf members`" in page["Check the cluster"] and "(#network-policies)" in page["Check the cluster"]
