"""Adding the sidecar to a user's own workloads, with the kustomize component and with the library chart."""

import json
import re
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from agents import OURS, environment, next_port, wait_until
from chart import CHART, CHOICE, HELMS, SETTINGS, check_same_as_a_file
from containers import version
from kube_objects import agent_of, selects, settings, workload
from manifests import DIRECTORY, must, parse, pod_of, problems, require_tools, tool
from manual import sections
from sidecar import (KEY, KINDS, LIBRARY_CHOICE, SELECTED, application_chart, example_text, recipe, recipe_path, services_of,
                     shop_deployment, user_workload, variables_of, with_values, write_kustomization)

SHARED_COMPONENT = "cserf/kubernetes/components/sidecar"


@pytest.fixture(scope="module", autouse=True)
def tools():
    require_tools()


def kustomized(directory, items, **more):
    objects = parse(must("kubectl", "kustomize", write_kustomization(directory, items, **more)))
    assert problems(objects) == []
    return objects


# --- the component ---


def test_every_kind_of_workload_gets_the_agent_and_nothing_else_changes(tmp_path):
    items = [user_workload(kind, f"{name}-{kind.lower()}", labels) for kind in KINDS
             for name, labels in (("with", SELECTED), ("without", {"cserf/sidecar": "false"}))]
    objects = kustomized(tmp_path, items)
    built = {item["metadata"]["name"]: item for item in objects}
    for item in items:
        found = built.pop(item["metadata"]["name"])
        if item["metadata"]["labels"] == SELECTED:
            pod = pod_of(found)
            agent = pod["spec"]["initContainers"].pop(0)
            assert (agent["name"], agent["restartPolicy"], agent["image"]) == ("serf", "Always", f"cserf:{version()}")
            assert re.fullmatch(r"serf-sidecar-defaults-\w+", agent["envFrom"][0]["configMapRef"]["name"])
            assert all(service["spec"]["selector"].items() <= pod["metadata"]["labels"].items()
                       for service in services_of(objects))
            del pod["metadata"]["labels"]["cserf/cluster"]
        assert found == item
    assert sorted(item["kind"] for item in built.values()) == ["ConfigMap", "Service", "Service"]


def test_the_component_follows_names_namespace_image_and_settings(tmp_path):
    objects = kustomized(tmp_path, [user_workload("Deployment")], namePrefix="a-", namespace="prod",
                         images=[{"name": "cserf", "newName": "registry.example/cserf"}],
                         configMapGenerator=[{"name": "serf-sidecar-settings", "literals": ["SERF_AGENT_LOG_FORMAT=json"]}])
    values = variables_of(objects)
    assert sorted(values["SERF_DISCOVERY_ADDRESS"].split("|")) == [item["metadata"]["name"] for item in services_of(objects)]
    assert values["SERF_DISCOVERY_ADDRESS"].startswith("a-") and values["SERF_AGENT_LOG_FORMAT"] == "json"
    assert agent_of(objects)["image"] == f"registry.example/cserf:{version()}"


def test_the_documented_patch_makes_a_tag_of_a_pod_label(tmp_path):
    item = user_workload("Deployment")
    item["spec"]["template"]["metadata"]["labels"]["app.kubernetes.io/version"] = "1.2"
    objects = kustomized(tmp_path, [item], components=[SHARED_COMPONENT, recipe_path("version-tag")])
    assert variables_of(objects)["SERF_AGENT_TAG_VERSION"] == "1.2"


def test_the_documented_patch_keeps_a_pod_guaranteed(tmp_path):
    resources = agent_of(kustomized(tmp_path, [user_workload("Deployment")],
                                    components=[SHARED_COMPONENT, recipe_path("guaranteed")]))["resources"]
    assert resources["requests"] == resources["limits"] and set(resources["limits"]) == {"cpu", "memory"}


def test_patches_of_the_cluster_label_make_a_separate_cluster(tmp_path):
    objects = kustomized(tmp_path, [user_workload("Deployment")], patches=[
        {"target": target, "patch": json.dumps([{"op": "replace", "path": f"{path}/cserf~1cluster", "value": "shop"}])}
        for target, path in (({"kind": "Deployment"}, "/spec/template/metadata/labels"),
                             ({"kind": "Service", "name": "serf-sidecar-.*"}, "/spec/selector"))])
    assert variables_of(objects)["SERF_AGENT_LABEL"] == "prod/shop"
    assert [item["spec"]["selector"] for item in services_of(objects)] == [{"cserf/cluster": "shop"}] * 2


@pytest.mark.parametrize("heading, directory", [("Add the sidecar with kustomize", "kustomize"),
                                                ("Add the sidecar with Helm", "helm")])
def test_the_manual_adds_the_sidecar_with_at_most_ten_lines_of_the_example(heading, directory):
    added = []
    for form, name, text in re.findall(r"(?s)```(\w+)\n# (\S+)\n(.*?)```", sections("sidecar.md")[heading]):
        text = text.replace("oci://registry.example/team", "file://../cserf/kubernetes/helm/cserf-sidecar")
        shown = [line[1:] if form == "diff" else line for line in text.splitlines()]
        assert [line for line in example_text(f"sidecar/{directory}/{name}").splitlines() if line in shown] == shown
        added += [line for line in text.splitlines() if form == "yaml" or line.startswith("+")]
    assert 4 <= len(added) <= 10, added


# --- the library chart ---


@pytest.mark.parametrize("helm", HELMS)
def test_the_library_chart_renders_the_same_sidecar_as_the_component(tmp_path, helm):
    chart = parse(must(helm, "template", "sidecar", application_chart(tmp_path), LIBRARY_CHOICE, "--namespace=prod"))
    assert problems(chart) == []
    item = shop_deployment()
    component = kustomized(tmp_path, [item])

    def described(objects):
        values = {key: value for key, value in variables_of(objects, secrets={}).items() if key.startswith("SERF_AGENT_")}
        seeds = values.pop("SERF_AGENT_RETRY_JOIN", None) or variables_of(objects)["SERF_DISCOVERY_ADDRESS"]
        specs = {service["metadata"]["name"]: service["spec"] for service in services_of(objects)}
        return ({key: value for key, value in agent_of(objects).items() if not key.startswith("env")}, values,
                [specs[name] for name in seeds.split("|")], pod_of(workload(objects))["metadata"])
    assert described(chart) == described(component)


def test_library_settings_mean_what_they_mean_in_a_configuration_file(tmp_path):
    objects = with_values(tmp_path, {"settings": SETTINGS})
    check_same_as_a_file(variables_of(objects, {"metadata.namespace": ""}), tmp_path)


@pytest.mark.parametrize("helm", HELMS)
def test_library_values_change_the_container(tmp_path, helm):
    objects = with_values(tmp_path, {
        "cluster": "shop", "image": {"tag": "9"}, "tagsFromLabels": {"app": "app"},
        "extraEnvFrom": [{"secretRef": {"name": "key"}}],
        "extraEnv": [{"name": "SERF_AGENT_CHECK_INTERVAL", "value": "5s"}],
        "container": {"resources": {"limits": {"memory": "1Gi"}}, "securityContext": {"runAsUser": None}}}, helm=helm)
    agent, values = agent_of(objects), variables_of(objects)
    assert [values[f"SERF_AGENT_{key}"] for key in ("LABEL", "TAG_APP", "CHECK_INTERVAL")] == ["prod/shop", "shop", "5s"]
    assert len(agent["env"]) == len(values) and agent["envFrom"] == [{"secretRef": {"name": "key"}}]
    assert agent["image"] == "cserf:9" and "runAsUser" not in agent["securityContext"]
    assert agent["resources"] == {"limits": {"cpu": "250m", "memory": "1Gi"}, "requests": {"cpu": "10m", "memory": "16Mi"}}


@pytest.mark.parametrize("helm", HELMS)
def test_the_library_s_defaults_yield_to_a_user_s_request_and_probes(tmp_path, helm):
    agent = agent_of(with_values(tmp_path, {"container": {
        "resources": {"requests": {"cpu": 1}}, "startupProbe": {"httpGet": {"path": "/health/ready"}},
        "livenessProbe": {"httpGet": None, "tcpSocket": {"port": 7946}}}}, helm=helm))
    assert agent["resources"]["limits"]["cpu"] == 1
    assert agent["startupProbe"]["httpGet"] == {"path": "/health/ready", "port": "serf-http"}
    assert "exec" not in {*agent["startupProbe"], *agent["livenessProbe"]} and "httpGet" not in agent["livenessProbe"]


@pytest.mark.parametrize("release", ["1.5", "r" * 53])
def test_any_release_name_makes_valid_service_names(tmp_path, release):
    names = settings(with_values(tmp_path, {}, release))["SERF_AGENT_RETRY_JOIN"].split("|")
    assert all(re.fullmatch("[a-z][-a-z0-9]{0,62}", name) for name in names), names


@pytest.mark.parametrize("word, reason", [("--kube-version=1.28.0", "1.29"), ("--set=cserf-sidecar.setings.a=b", "setings"),
                                          ("--set=cserf-sidecar.settings.encrypt_key=a", "encrypt_key")])
def test_the_library_chart_refuses_what_cannot_work(tmp_path, word, reason):
    done = tool("helm", "template", "my", application_chart(tmp_path), LIBRARY_CHOICE, word)
    assert done.returncode != 0 and reason in done.stderr, done.stderr


# --- Jobs ---


@pytest.mark.parametrize("command", [["kubectl", "kustomize", DIRECTORY / "overlays/sidecar"],
                                     ["helm", "template", "my", CHART, CHOICE]], ids=["manifests", "chart"])
def test_a_disruption_budget_ignores_a_job_that_has_the_members_labels(command):
    objects = parse(must(*command))
    selector = next(item for item in objects if item["kind"] == "PodDisruptionBudget")["spec"]["selector"]
    labels = pod_of(workload(objects))["metadata"]["labels"]
    assert selects(selector, labels) and not selects(selector, {**labels, "batch.kubernetes.io/job-name": "backup"})


# --- a real agent with the sidecar's settings ---


class Application(BaseHTTPRequestHandler):
    def do_GET(self):
        time.sleep(self.server.delay)
        self.send_response(self.server.status)
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.fixture
def application():
    server = ThreadingHTTPServer(("127.0.0.1", 0), Application)
    server.status, server.delay = 503, 0
    threading.Thread(target=server.serve_forever, daemon=True).start()
    yield server
    server.shutdown()
    server.server_close()


def start_sidecar(cluster, directory, annotations, **variables):
    """Returns the agent and its container."""
    item = user_workload("Deployment")
    item["spec"]["template"]["metadata"]["annotations"] = annotations
    objects = kustomized(directory, [item])
    agent = cluster.prepare(OURS, "shop-1")
    agent.variables = {**variables_of(objects), **variables}
    return agent.start(), agent_of(objects)


def run_in_container(agent, action):
    """Returns the exit status of a probe or hook."""
    _, *words = action["exec"]["command"]
    return subprocess.run([OURS.path, *words], env=environment(**agent.variables, SERF_RPC_ADDR=agent.rpc_address),
                          check=False, capture_output=True).returncode


def test_peers_follow_the_application_and_the_hook_withdraws_it(cluster, application, tmp_path):
    peer = cluster.agent(OURS, "peer", "-label=prod/sidecar", f"-encrypt={KEY['SERF_AGENT_ENCRYPT_KEY']}")
    agent, container = start_sidecar(cluster, tmp_path, {"cserf/services": f"web=http://127.0.0.1:{application.server_port}/"},
                                     SERF_AGENT_RETRY_JOIN=peer.address)

    def serves(expected):
        wait_until(lambda: ("shop-1" in peer.cli("members", "-service=web")) == expected, f"it serves: {expected}")
    wait_until(lambda: peer.statuses().get("shop-1") == "alive", "the sidecar has joined")
    for status in (503, 200, 503, 200):
        application.status = status
        serves(status == 200)
    assert run_in_container(agent, container["lifecycle"]["preStop"]) == 0
    serves(False)
    assert peer.statuses()["shop-1"] == "alive"


def test_the_documented_timeout_lets_a_slow_application_pass(cluster, application, tmp_path):
    application.status, application.delay = 200, 1.5
    services = pod_of(parse(recipe("slow-check")["patches"][0]["patch"])[0])["metadata"]["annotations"]["cserf/services"]
    annotations = {"cserf/services": services.replace("8080", str(application.server_port))}
    agent, _ = start_sidecar(cluster, tmp_path, annotations)
    wait_until(lambda: agent.members("-service=web"), "the service passes")


def test_the_probes_find_the_agent_at_the_address_of_its_settings(cluster, tmp_path):
    agent, container = start_sidecar(cluster, tmp_path, {}, SERF_AGENT_HTTP_ADDR=f":{next_port()}")
    probes = [container["startupProbe"], container["livenessProbe"]]
    assert [run_in_container(agent, probe) for probe in probes] == [0, 0]
    agent.kill()
    assert [run_in_container(agent, probe) for probe in probes] == [1, 1]
