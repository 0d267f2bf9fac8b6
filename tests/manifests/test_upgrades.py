"""An installation of an earlier release keeps working with the current chart and base: old values render the same
objects, no immutable field changes, and Services lead to the members before, during and after the upgrade.

test_real_cluster.py and test_real_chart_upgrades.py perform upgrades and rollbacks on a real cluster."""

import json
import re
import shutil

import pytest

from chart import CHART, DISABLED, FLAVORS, TEMPLATE
from kube_objects import fields, selects, workload
from manifest_rules import check_target_ports
from manifests import DIRECTORY, containers_of, must, parse, pod_of, require_tools, unpack
from sidecar import KINDS, application_chart, user_workload, write_kustomization
from tool_server import ToolServer

RELEASES = ("d6be942", "a73f681", "650be7f", "9901ac1", "5ad8a06", "6f0ab84", "b5961f4", "20f2eb7", "a4d1bbc", "884c1b2",
            "48fa0e0", "c7011ec", "ffb15b1", "de4d365", "c56f87c", "f08cd294", "58ec1634", "03caba6a")

# The API server rejects an update that changes one of these fields.
IMMUTABLE = re.compile(r"(Deployment|DaemonSet|StatefulSet)/[^/]+/spec/selector/.*|"
                       r"StatefulSet/[^/]+/spec/(serviceName|podManagementPolicy|volumeClaimTemplates/\d+/(metadata|spec)/.*)|"
                       r"Service/[^/]+/spec/clusterIP|(Cluster)?RoleBinding/[^/]+/roleRef/.*|Secret/[^/]+/type")
# The fields whose paths contain one of these have been corrected or removed since the last release.
CORRECTED = ("/SerfCronJobFailed/annotations/",)  # it now also reports an overdue job


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    """{release: its directory kubernetes/}"""
    require_tools()
    return {release: unpack(release, tmp_path_factory.mktemp(release), "kubernetes") / "kubernetes"
            for release in RELEASES}


def flattened(text):
    """{path: value}"""
    found = {}
    for item in parse(text):
        for group in item["spec"]["groups"] if item["kind"] == "PrometheusRule" else ():
            group["rules"] = {rule["alert"]: rule for rule in group["rules"]}  # so that a new one moves no other
        found.update(fields(item, f"{item['kind']}/{item['metadata']['name']}"))
    return found


def changed(then, now):
    """Returns the released fields that have another value now, with both values. A later release may add fields."""
    return {path: (value, now.get(path)) for path, value in then.items()
            if (path not in now or value != now[path]) and not any(part in path for part in CORRECTED)}


def rendered(chart, *words):
    """Of the dashboard, only the UID is compared."""
    objects = flattened(must("helm", "template", "my", chart, "--namespace=prod", *words))
    return {path: json.loads(value)["uid"] if path.endswith("-dashboard/data/serf.json") else value
            for path, value in objects.items()}


def test_links_to_the_dashboard_keep_their_panels_and_variables(released):
    def targets_of_links(directory):
        dashboard = json.loads((directory / "helm/serf/files/dashboard.json").read_text("utf-8"))
        return {*((panel["id"], panel["title"]) for panel in dashboard["panels"]),
                *(variable["name"] for variable in dashboard["templating"]["list"])}
    assert targets_of_links(released[RELEASES[-1]]) <= targets_of_links(DIRECTORY)


@pytest.fixture(scope="module")
def present(released, tmp_path_factory):
    """Today's chart with the version of the last release, so that labels, images and checksums compare."""
    chart = shutil.copytree(CHART, tmp_path_factory.mktemp("present") / "serf")
    shutil.copy(released[RELEASES[-1]] / "helm/serf/Chart.yaml", chart)
    return chart


@pytest.mark.parametrize("flavor", [pytest.param(flavor, marks=() if flavor in ("plain", "all") else pytest.mark.slow)
                                    for flavor in FLAVORS])
def test_released_values_make_the_same_objects(released, present, flavor):
    """The defaults of each release, as a file that a user copied and kept, and every flavor of them."""
    for release in RELEASES:
        words = [f"--values={released[release]}/helm/serf/values.yaml", *FLAVORS[flavor]]
        then, now = rendered(released[RELEASES[-1]] / "helm/serf", *words), rendered(present, *words)
        assert not changed(then, now)


@pytest.mark.parametrize("value, limit", [
    ("requests.cpu=200m", "500m"), ("requests.cpu=750m", "750m"), ("requests.cpu=2", 2), ("requests.cpu=0.6", "0.6"),
    ("limits.cpu=100m", "100m"), ("limits.cpu=null", None), ("limits=null", None), ("requests=null", "500m")])
def test_the_default_cpu_limit_yields_to_the_resources_that_a_user_has_set(value, limit):
    objects = parse(must("helm", *TEMPLATE, f"--set=resources.{value}"))
    assert {each["resources"].get("limits", {}).get("cpu") for _, each in containers_of(objects)} == {limit}


def with_component(directory, source):
    (directory / "kubernetes").symlink_to(source)
    return re.sub(r"(serf-sidecar-defaults)-\w+", r"\1", must("kubectl", "kustomize", write_kustomization(
        directory, [user_workload(kind) for kind in KINDS], components=["kubernetes/components/sidecar"])))


def with_library_chart(directory, source):
    return must("helm", "template", "my", application_chart(directory, source / "helm/cserf-sidecar"),
                f"--set=cserf-sidecar.{DISABLED}").replace("$(CSERF_NAMESPACE)", "default")  # as the kubelet does


@pytest.mark.parametrize("render", [with_component, with_library_chart])
def test_the_released_sidecar_makes_the_same_objects(released, tmp_path_factory, render):
    then, now = (flattened(re.sub(r"image: cserf:\S+", "image: cserf", render(tmp_path_factory.mktemp("shop"), source)))
                 for source in (released[RELEASES[-1]], DIRECTORY))
    assert any("/initContainers/" in path for path in then)
    assert not changed(then, now)


def check_that_each_can_replace_the_other(old, new):
    """Immutable fields are equal, and so are the objects' names, because `kubectl apply` deletes nothing. The name of
    a generated ConfigMap contains a hash of its data."""
    def fixed(objects):
        return {path: value for path, value in objects.items() if IMMUTABLE.fullmatch(path)
                or re.fullmatch(r"(?!ConfigMap/)\w+/[^/]+/metadata/name", path)}
    assert any("/spec/selector/" in path for path in fixed(old))
    assert fixed(new) == fixed(old)


@pytest.mark.parametrize("flavor", FLAVORS)
def test_the_chart_changes_no_immutable_field(released, flavor):
    """Each chart has its own version here, which must not reach a selector or a volume claim through a label."""
    check_that_each_can_replace_the_other(*(rendered(directory / "helm/serf", *FLAVORS[flavor])
                                            for directory in (released[RELEASES[-1]], DIRECTORY)))


def test_the_base_and_the_overlays_change_no_immutable_field(released):
    last = released[RELEASES[-1]]
    for path in (last / "base", *last.glob("overlays/*")):
        check_that_each_can_replace_the_other(*(flattened(must("kubectl", "kustomize", directory / path.relative_to(last)))
                                                for directory in (last, DIRECTORY)))


def test_services_lead_to_members_during_and_after_an_upgrade_of_the_base(released, tmp_path):
    """With a plain `kubectl apply`, which finds ports by their number only."""
    old, new = (parse(must("kubectl", "kustomize", directory / "base")) for directory in (released[RELEASES[-1]], DIRECTORY))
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
