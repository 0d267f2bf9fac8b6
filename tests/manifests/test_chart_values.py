"""What platform teams set: names, labels, images, placement and variables."""

import json
import re

import pytest

from chart import DIGEST, FLAVORS, GENERATE, KEYRING, OLDER, ROTATION, TEMPLATE, needs_older, rendered
from kube_objects import agent_of, named, settings, workload
from manifests import containers_of, must, parse, pod_of, require_tools, tool

pytestmark = pytest.mark.unsharded


@pytest.fixture(scope="module", autouse=True)
def tools():
    require_tools()


def labels_of(item):
    return item["metadata"].get("labels", {})


# --- placement ---


def test_all_pods_run_where_the_release_may_run(tmp_path):
    """Those of `helm test` and of the rotation, too: on tainted nodes, with the secrets of a registry."""
    node = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [
        {"matchExpressions": [{"key": "pool", "operator": "Exists"}]}]}}
    placement = {"imagePullSecrets": [{"name": "pull"}, {"name": "text"}, {"name": "parent"}], "priorityClassName": "high",
                 "nodeSelector": {"disk": "ssd"}, "tolerations": [{"key": "serf", "operator": "Exists"}]}
    objects = rendered(tmp_path, {**placement, "imagePullSecrets": [{"name": "pull"}, "text"], "affinity": {"nodeAffinity": node},
                                  "global": {"imagePullSecrets": ["parent"]}}, *ROTATION)
    pods = [pod_of(item)["spec"] for item in objects if pod_of(item)]
    assert len(pods) == 3
    for pod in pods:
        assert {key: pod.get(key) for key in placement} == placement
        assert pod["affinity"]["nodeAffinity"] == node


@pytest.mark.parametrize("values", [{}, {"hostUsers": False}, {"hostUsers": True}])
def test_host_users_applies_to_all_pods(tmp_path, values):
    pods = [pod_of(item)["spec"] for item in rendered(tmp_path, values, *ROTATION) if pod_of(item)]
    assert [pod.get("hostUsers") for pod in pods] == [values.get("hostUsers")] * 3


def test_constraints_replace_the_one_over_nodes_and_count_members(tmp_path):
    other = {"matchLabels": {"tier": "web"}}
    spread = {"maxSkew": 2, "topologyKey": "rack", "whenUnsatisfiable": "DoNotSchedule"}
    item = workload(rendered(tmp_path, {"topologySpreadConstraints": [spread, {**spread, "labelSelector": other}]}))
    assert item["spec"]["template"]["spec"]["topologySpreadConstraints"] == [
        {**spread, "labelSelector": item["spec"]["selector"]}, {**spread, "labelSelector": other}]


# --- images ---


@pytest.mark.parametrize("values, image", [
    ({"image": {"digest": DIGEST, "tag": "1"}}, f"cserf@{DIGEST}"),
    ({"image": {"registry": "a.example:5000"}}, "a.example:5000/cserf:0.18.0"),
    ({"global": {"imageRegistry": "b.example/"}, "image": {"registry": "a.example"}}, "b.example/cserf:0.18.0"),
    ({"global": {"imageRegistry": "b.example"}, "image": {"repository": "a.example/team/cserf"}},
     "b.example/team/cserf:0.18.0"),
    ({"global": {"imageRegistry": "b.example"}, "image": {"repository": "team/cserf"}}, "b.example/team/cserf:0.18.0"),
])
def test_images_come_from_a_registry_and_by_digest(tmp_path, values, image):
    assert {container["image"] for _, container in containers_of(rendered(tmp_path, values, *ROTATION))} == {image}


# --- labels, accounts, variables ---


def test_common_labels_are_on_all_objects_and_select_nothing(tmp_path, server):
    objects = rendered(tmp_path, {"commonLabels": {"team": "a", "release": "b"}, "podLabels": {"mesh": "off"}},
                       *FLAVORS["all"], "--set=monitoring.serviceMonitor.labels.release=c", GENERATE, *server.helm)
    assert {item["kind"] for item in objects} >= {"Secret", "CronJob", "Role", "ServiceMonitor"}
    for item in objects:
        assert labels_of(item)["team"] == labels_of(pod_of(item) or item)["team"] == "a", item["metadata"]["name"]
        assert labels_of(item)["release"] == ("c" if item["kind"] == "ServiceMonitor" else "b")
        selectors = json.dumps([item.get("spec", {}).get(key) for key in ("selector", "podSelector", "volumeClaimTemplates")])
        assert "team" not in selectors
    assert [item["kind"] for item in objects if "mesh" in labels_of(pod_of(item) or item)] == ["StatefulSet"]


@pytest.mark.parametrize("account, name, made", [
    ({"annotations": {"role": "reader"}}, "my-serf", True),
    ({"name": "own"}, "own", True),
    ({"name": "own", "create": False}, "own", False),
    ({"create": False}, "default", False),
])
def test_members_have_the_service_account_that_was_chosen(tmp_path, account, name, made):
    objects = rendered(tmp_path, {"serviceAccount": account, "discovery": "api"})
    assert {pod_of(item)["spec"]["serviceAccountName"] for item in objects if pod_of(item)} == {name}
    assert named(objects, "RoleBinding", "my-serf-discovery")["subjects"][0]["name"] == name
    assert [(item["metadata"]["name"], item["metadata"].get("annotations")) for item in objects
            if item["kind"] == "ServiceAccount"] == ([(name, account.get("annotations"))] if made else [])


def test_variables_of_the_agent_may_come_from_secrets(tmp_path):
    secret = {"name": "SERF_AGENT_RPC_AUTH", "valueFrom": {"secretKeyRef": {"name": "rpc", "key": "token"}}}
    source = {"secretRef": {"name": "more"}}
    agent = agent_of(rendered(tmp_path, {"extraEnv": [secret], "extraEnvFrom": [source]}))
    assert agent["env"][-1] == secret and agent["envFrom"][-1] == source


# --- names ---


@pytest.mark.parametrize("release, name", [
    ("my.serf", "my-serf"), ("1serf", "serf-1serf"), ("7", "serf-7"), ("1.5", "serf-1-5"), ("a" * 48 + "--abc", "a" * 48)])
def test_every_name_of_a_release_makes_valid_names(tmp_path, release, name):
    objects = rendered(tmp_path, {}, *ROTATION, "--namespace=123", release=release)
    names = {item["metadata"]["name"] for item in objects}
    assert all(re.fullmatch("[a-z]([-a-z0-9]{0,61}[a-z0-9])?", each) for each in names), names
    assert workload(objects)["metadata"]["name"] == name
    assert workload(objects)["spec"]["selector"]["matchLabels"]["app.kubernetes.io/instance"] == release


def test_one_value_names_all_objects(tmp_path):
    objects = rendered(tmp_path, {"fullnameOverride": "gossip"}, *ROTATION)
    assert all(re.match("gossip(-|$)", item["metadata"]["name"]) for item in objects)
    assert settings(objects)["SERF_AGENT_RETRY_JOIN"] == "gossip-members|gossip-join"


# --- forms of values ---


def test_numbers_may_be_texts_and_amounts_have_any_form_of_kubernetes(tmp_path):
    texts = {"replicas": "5", "gossip": {"port": "7950"}, "http": {"port": "8000"}, "kind": "StatefulSet",
             "networkPolicy": {"apiServerPorts": ["8443"]}, "persistence": {"size": "1.5Gi"},
             "settings": {"leave_timeout": "1h"},
             "monitoring": {"serviceMonitor": {"enabled": True, "interval": "1m30s"}}}
    objects = rendered(tmp_path, texts)
    assert workload(objects)["spec"]["replicas"] == 5
    assert {port["containerPort"] for port in agent_of(objects)["ports"]} == {7950, 8000}
    assert pod_of(workload(objects))["spec"]["terminationGracePeriodSeconds"] == 3675


@pytest.mark.parametrize("words, reason", [
    (["--set-string=replicas=-1"], "replicas"),
    (["--set=hostUsers=false", *FLAVORS["daemonset"]], "host network"),
    (["--set=livenessProbe.period=5"], "period"),
    (["--set=initContainers[0].name=serf,initContainers[0].image=a"], "initContainers"),
    (["--set=podDisruptionBudget.minAvailable=2,podDisruptionBudget.maxUnavailable=2"], "both set"),
    (["--set=settings.log_level.a=b"], "log_level"),
    (["--set=settings.mdns.interfaces=eth0"], "interfaces"),
    (["--set=tagsFromLabels.version=it's"], "tagsFromLabels"),
    (["--set-string=gossip.port=80"], "gossip/port"),
    (["--set-string=http.port=70000"], "http/port"),
    (["--set=image.digest=sha256:12"], "digest"),
    (["--set=fullnameOverride=My_Serf"], "fullnameOverride"),
    (["--set=podLabels.app\\.kubernetes\\.io/name=web"], "podLabels"),
    (["--set=extraEnv[0].name=SERF_AGENT_NODE_NAME"], "extraEnv"),
    (["--set=encryption.autoGenerate=true", f"--set={KEYRING}"], "set only one"),
])
def test_an_invalid_value_is_rejected_by_name(words, reason):
    done = tool("helm", *TEMPLATE, *words)
    assert done.returncode != 0 and reason in done.stderr, done.stderr


# --- both versions of helm ---


@needs_older
def test_both_versions_of_helm_make_the_same_objects():
    words = [*TEMPLATE, *FLAVORS["all"], "--set=global.imageRegistry=a.example",
             "--set=commonLabels.team=a", "--set-string=replicas=5", "--set=topologySpreadConstraints[0].topologyKey=rack"]
    made = [sorted(parse(must(helm, *words)), key=json.dumps) for helm in ("helm", OLDER)]
    assert made[0] == made[1]
