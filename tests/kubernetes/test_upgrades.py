"""An installation of an earlier release keeps working with the current chart and base: old values render the same
objects, and Services lead to the members before, during and after the upgrade."""

import re
import shutil

import pytest

from manifests import DIRECTORY, must, parse, pod_of, require_tools, unpack
from test_base_and_chart import fields, selects
from test_chart import CHART, FLAVORS
from test_manifests import check_target_ports, workload
from tool_server import ToolServer

RELEASES = ("d6be942", "a73f681", "650be7f")
# Changes since the last release: the budget ignores the pods of Jobs, the rotation job offers no services, a
# custom gossip port is advertised, and the alerts have tests of their own.
CORRECTED = re.compile(r"PodDisruptionBudget/.*/matchExpressions/.*|CronJob/.*/SERF_AGENT_SERVICES/.*|"
                       r"PrometheusRule/.*/(annotations/\w+|rules/2/expr)")
ADVERTISED = re.compile(r".*/env/SERF_(POD_IP|AGENT_ADVERTISE)/.*")


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    """{release: its directory kubernetes/}"""
    require_tools()
    return {release: unpack(release, tmp_path_factory.mktemp(release), "kubernetes") / "kubernetes"
            for release in RELEASES}


def rendered(chart, *words):
    """{path: value}"""
    found = {}
    for item in parse(must("helm", "template", "my", chart, "--namespace=prod", *words)):
        found.update(fields(item, f"{item['kind']}/{item['metadata']['name']}"))
    return found


@pytest.fixture(scope="module")
def present(released, tmp_path_factory):
    """Today's chart with the version of the last release, so that labels, images and checksums compare."""
    chart = shutil.copytree(CHART, tmp_path_factory.mktemp("present") / "serf")
    shutil.copy(released[RELEASES[-1]] / "helm/serf/Chart.yaml", chart)
    return chart


@pytest.mark.parametrize("flavor", FLAVORS)
def test_released_values_make_the_same_objects(released, present, flavor):
    """The defaults of each release, as a file that a user copied and kept, and every flavor of them."""
    for release in RELEASES:
        words = [f"--values={released[release]}/helm/serf/values.yaml", *FLAVORS[flavor]]
        then, now = rendered(released[RELEASES[-1]] / "helm/serf", *words), rendered(present, *words)
        assert not {path: (then.get(path), now.get(path)) for path in {*then, *now}
                    if then.get(path) != now.get(path) and not CORRECTED.fullmatch(path)
                    and not ("gossip.port" in " ".join(words) and ADVERTISED.fullmatch(path))}


@pytest.mark.parametrize("release", RELEASES)
def test_services_lead_to_members_during_and_after_an_upgrade_of_the_base(released, release, tmp_path):
    """With a plain `kubectl apply`, which finds ports by their number only."""
    old, new = (parse(must("kubectl", "kustomize", directory / "base")) for directory in (released[release], DIRECTORY))
    server = ToolServer(tmp_path)
    try:
        for item in old:
            if item["kind"] == "Service":
                server.apply(item)
        services = [server.apply(item) for item in new if item["kind"] == "Service"]
    finally:
        server.stop()
    check_target_ports([workload(new), *services])
    for objects in (old, new):
        labels = pod_of(workload(objects))["metadata"]["labels"]
        assert all(service["spec"]["selector"].items() <= labels.items() for service in services)
        assert all(selects(item["spec"].get("podSelector") or item["spec"]["selector"], labels) for item in new
                   if item["kind"] in ("NetworkPolicy", "PodDisruptionBudget"))
