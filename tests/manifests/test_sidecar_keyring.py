"""Sidecars with their key from a Secret, as a variable or a mounted keyring, by all three routes.

The test stands in for the kubelet, and runs real agents with the rendered variables and volumes.
tests/kubernetes/test_real_sidecar_security.py uses a real cluster."""

import itertools
import json
import re
import shutil
import subprocess
import urllib.request

import pytest

from agents import OURS, REPOSITORY, BackgroundCommand, wait_until
from chart import HELMS
from key_life import KeyLife, new_key
from kube_objects import HTTP_PORT, agent_of, workload
from ledger import APPLICATION, Ledger
from manifests import must, parse, pod_of, problems, require_tools, tool
from sidecar import KINDS, SIDECAR_COMPONENT, example_values, recipe, user_workload, variables_of, write_application
from sidecar_routes import (KEYRING, KEYRING_COMPONENT, KEYRING_SECRET, REPLICAS, ROUTES, VARIABLE, VARIABLE_SECRET, Kustomize,
                            LibraryChart, ThirdPartyChart)

COMPONENTS = [SIDECAR_COMPONENT, KEYRING_COMPONENT]
SINGLE_KEY = {VARIABLE_SECRET: {"SERF_AGENT_ENCRYPT_KEY": new_key()}}


@pytest.fixture(scope="module", autouse=True)
def tools():
    require_tools()


# --- what is rendered ---


def check_keyring(item, secret=KEYRING_SECRET):
    """The agent needs the Secret, and works on a copy in memory. No other container has a mount."""
    pod = pod_of(item)["spec"]
    agent, *others = *pod["initContainers"], *pod["containers"]
    volumes = {volume["name"]: volume for volume in pod["volumes"]}
    files = {f"{mount['mountPath']}/keyring.json": volumes[mount["name"]] for mount in agent["volumeMounts"]}
    variables = {entry["name"]: entry.get("value") for entry in agent["env"]}
    assert files[variables["SERF_AGENT_KEYRING_SOURCE"]]["secret"] == {"secretName": secret}
    assert files[variables["SERF_AGENT_KEYRING_FILE"]]["emptyDir"]["medium"] == "Memory"
    assert not any("volumeMounts" in container for container in others) and "securityContext" not in pod


def built(directory):
    objects = parse(must("kubectl", "kustomize", directory))
    assert problems(objects) == []
    return objects


@pytest.mark.parametrize("route", ROUTES)
def test_only_the_agent_gets_the_keyring_and_a_single_key_does_not_interfere(tmp_path, route):
    objects = route(tmp_path, key=KEYRING).objects()
    assert problems(objects) == []
    check_keyring(workload(objects))
    assert not variables_of(objects, secrets=SINGLE_KEY).get("SERF_AGENT_ENCRYPT_KEY")


@pytest.mark.parametrize("component, name", [("app-sidecar", "my-shop"), ("sidecar", "sidecar")])
def test_every_kind_of_workload_gets_the_keyring_and_keeps_its_volumes(tmp_path, component, name):
    own = {"name": "cache", "emptyDir": {}}
    items = json.loads(json.dumps([user_workload(kind) for kind in KINDS]))
    for item in items:
        pod_of(item)["spec"]["volumes"] = [own]
    unselected = user_workload("Deployment", "other", {"cserf/sidecar": "false"})
    objects = built(write_application(
        tmp_path / "shop", name, [*items, unselected], components=[path.replace("app-sidecar", component) for path in COMPONENTS],
        resources=["deployment.yaml", "serf.yaml"] if component == "app-sidecar" else ["deployment.yaml"]))
    objects.remove(unselected)
    assert sorted(item["kind"] for item in objects) == sorted([*KINDS, "ConfigMap", "Service", "Service"])
    for item in filter(pod_of, objects):
        check_keyring(item, f"{name}-serf-sidecar-keyring")
        assert own in pod_of(item)["spec"]["volumes"]


@pytest.mark.parametrize("own, of_overlay", [(COMPONENTS, []), (COMPONENTS[:1], COMPONENTS[1:])],
                         ids=["in each application", "in an overlay"])
def test_two_applications_have_their_own_keyrings(tmp_path, own, of_overlay):
    for name in ("shop", "blog"):
        write_application(tmp_path / name, name, [user_workload("Deployment", name)], components=own, namespace="prod")
    (tmp_path / "kustomization.yaml").write_text(
        json.dumps({"resources": ["shop", "blog"], "components": [f"shop/{path}" for path in of_overlay]}), "utf-8")
    blog, shop = filter(pod_of, built(tmp_path))
    check_keyring(blog, "blog-serf-sidecar-keyring")
    check_keyring(shop)
    assert {"name": "SERF_AGENT_ENCRYPT_KEY", "value": ""} in agent_of([shop])["env"]


@pytest.mark.parametrize("command", [("kubectl", "kustomize"), ("kustomize", "build")], ids=" ".join)
def test_the_keyring_follows_the_name_of_a_generated_secret(tmp_path, command):
    objects = parse(must(*command, write_application(
        tmp_path / "shop", "shop", [user_workload("Deployment")], components=COMPONENTS, namePrefix="live-", namespace="prod",
        secretGenerator=[{"name": KEYRING_SECRET, "literals": ["keyring.json=[]"]}])))
    secret, = (item["metadata"]["name"] for item in objects if item["kind"] == "Secret")
    check_keyring(workload(objects), secret)
    assert variables_of(objects)["SERF_AGENT_LABEL"] == "prod/live-shop"


@pytest.mark.parametrize("helm", HELMS)
def test_the_library_chart_keeps_the_user_s_mounts_and_hides_a_key_from_extra_env_from(tmp_path, helm):
    chart, mount = LibraryChart(tmp_path, key=KEYRING), {"name": "handlers", "mountPath": "/handlers"}
    chart.values["cserf-sidecar"].update(container={"volumeMounts": [mount]},
                                         extraEnvFrom=[{"secretRef": {"name": VARIABLE_SECRET}}])
    objects = chart.objects(helm)
    agent_of(objects)["volumeMounts"].remove(mount)
    check_keyring(workload(objects))
    assert variables_of(objects, secrets=SINGLE_KEY)["SERF_AGENT_ENCRYPT_KEY"] == ""


@pytest.mark.parametrize("values, reason", [
    (example_values("own-key")["cserf-sidecar"], "combined with SERF_AGENT_ENCRYPT_KEY"),
    ({"settings": {"keyring_file": "/tmp/keys"}}, "combined with SERF_AGENT_KEYRING_FILE"),
    ({"settings": {"encryption": "disabled"}}, "cannot be combined with a key"),
    ({"encryption": {"keyringsecret": "keys"}}, "keyringsecret"), ({"encryption": True}, "encryption")])
def test_the_library_chart_refuses_a_second_source_of_keys_or_a_misspelled_value(tmp_path, values, reason):
    chart = LibraryChart(tmp_path, key=KEYRING)
    chart.values["cserf-sidecar"].update(values)
    done = tool("helm", "template", *chart.arguments())
    assert done.returncode != 0 and reason in done.stderr, done.stderr


@pytest.mark.parametrize("component", ["readiness", "host-network"])
def test_the_library_chart_takes_the_agent_s_part_of_a_patch_as_values(tmp_path, component):
    patch, = parse(recipe(component)["patches"][0]["patch"])
    fields, = pod_of(patch)["spec"]["initContainers"]
    chart = LibraryChart(tmp_path, key=KEYRING)
    chart.values["cserf-sidecar"].update(extraEnv=fields.get("env", []), container={
        name: value for name, value in fields.items() if name not in ("name", "env")})
    agent = agent_of(chart.objects())
    for name, value in fields.items():
        assert all(entry in agent[name] for entry in value) if isinstance(value, list) else agent[name] == value


# --- real agents ---


class EmulatedApplication:
    """The application of key_life.py. A pod is an agent and a process, and a volume is a directory."""

    def __init__(self, cluster, route, ledger=None):
        self.cluster, self.route, self.ledger = cluster, route, ledger
        self.objects, self.secrets, self.serial = [], {}, itertools.count(1)
        self.pods = []  # (agent, process), oldest first
        (cluster.directory / "serf").symlink_to(OURS.path)

    def set_secret(self, name, data):
        self.secrets[name] = data
        (self.cluster.directory / name).mkdir(exist_ok=True)
        for entry, text in data.items():
            (self.cluster.directory / name / entry).write_text(text, "utf-8")

    def delete_secret(self, name):
        del self.secrets[name]

    def mount(self, volume):
        if "secret" in volume:
            assert volume["secret"]["secretName"] in self.secrets, "the pod would wait for its Secret"
            return self.cluster.directory / volume["secret"]["secretName"]
        directory = self.cluster.new_path(volume["name"], "")
        directory.mkdir()
        return directory

    def prepare_agent(self):
        agent = self.cluster.prepare(OURS, f"shop-{next(self.serial)}", f"-config-dir={REPOSITORY}/image/etc/serf",
                                     log_level="warn")
        variables = variables_of(self.objects, {"metadata.name": agent.name, "status.podIP": agent.host}, self.secrets)
        volumes = {volume["name"]: self.mount(volume) for volume in pod_of(workload(self.objects))["spec"].get("volumes") or []}
        for mount in agent_of(self.objects).get("volumeMounts", []):
            variables.update({name: value.replace(mount["mountPath"], str(volumes[mount["name"]]), 1)
                              for name, value in variables.items() if value.startswith(mount["mountPath"] + "/")})
        agent.variables = {**variables, "SERF_AGENT_RETRY_JOIN": ",".join([*self.addresses().values(), agent.host]),
                           "SERF_AGENT_HTTP_ADDR": f"{agent.host}:{HTTP_PORT}", "SERF_AGENT_SERVICES": "web=8080"}
        return agent

    def start_pod(self):
        agent = self.prepare_agent().start()
        process = BackgroundCommand(["sh", APPLICATION], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, env={
            "PATH": f"{self.cluster.directory}:/usr/bin:/bin", "POD": agent.name, "SERF_RPC_ADDR": agent.rpc_address,
            "LEDGER": self.ledger.address})
        self.cluster.cleanup.callback(process.stop)
        self.pods.append((agent, process))

    def replace_pod(self):
        self.start_pod()
        agent, process = self.pods.pop(0)
        agent.cli(*agent_of(self.objects)["lifecycle"]["preStop"]["exec"]["command"][1:])
        process.stop()
        assert agent.terminate() == 0

    def restart(self):
        for _ in range(len(self.pods)):
            self.replace_pod()

    def deploy(self, key, settings):
        self.objects = self.route(self.cluster.directory, key=key, settings=settings).objects()
        self.restart()
        while len(self.pods) < REPLICAS:
            self.start_pod()

    def addresses(self):
        return {agent.name: agent.host for agent, _ in self.pods}

    def fetch(self, pod, path):
        with urllib.request.urlopen(f"http://{self.addresses()[pod]}:{HTTP_PORT}{path}", timeout=20) as response:
            return response.read()

    def serf(self, *words):
        return self.pods[0][0].cli(*words)


@pytest.mark.parametrize("route", ROUTES)
def test_an_agent_does_not_start_from_a_secret_without_a_key(cluster, tmp_path, route):
    application = EmulatedApplication(cluster, route)
    application.objects = route(tmp_path, key=KEYRING).objects()
    for data in ({}, *({"keyring.json": text} for text in ("", "\n", "null", "[]", '[""]'))):
        application.set_secret(KEYRING_SECRET, data)
        agent = application.prepare_agent().spawn()
        assert agent.wait_exit() == 1 and re.search("keyring.json|there is no key", agent.log()), data
    application.set_secret(KEYRING_SECRET, {"keyring.json": json.dumps([new_key()])})
    assert "Encrypted: true" in application.prepare_agent().start().log()


@pytest.mark.parametrize("route", ROUTES)
def test_an_agent_does_not_start_from_an_empty_variable(cluster, tmp_path, route):
    application = EmulatedApplication(cluster, route)
    application.objects = route(tmp_path, key=VARIABLE).objects()
    for text in ("", "\n"):
        application.set_secret(VARIABLE_SECRET, {"SERF_AGENT_ENCRYPT_KEY": text})
        agent = application.prepare_agent().spawn()
        assert agent.wait_exit() == 1 and "there is no key" in agent.log()
    application.set_secret(VARIABLE_SECRET, SINGLE_KEY[VARIABLE_SECRET])
    assert "Encrypted: true" in application.prepare_agent().start().log()


@pytest.fixture
def ledger(cluster):
    if not shutil.which("busybox"):
        pytest.skip("busybox is not installed; run: tools/install-packages install-test")
    return cluster.cleanup.enter_context(Ledger("127.0.0.1"))


@pytest.mark.parametrize("route", [Kustomize, *(pytest.param(route, marks=pytest.mark.slow)
                                                for route in (LibraryChart, ThirdPartyChart))])
def test_the_life_of_a_key_loses_no_event_and_never_runs_the_job_twice(cluster, ledger, tmp_path, route, record_property):
    require_tools("promtool")
    KeyLife(EmulatedApplication(cluster, route, ledger), ledger, tmp_path).run()
    record_property("the key's life had", ledger.summary())


def test_the_ledger_records_a_stream_that_ends_while_its_pod_runs(cluster, ledger, tmp_path):
    application = EmulatedApplication(cluster, Kustomize, ledger)
    KeyLife(application, ledger, tmp_path).start_encrypted("OLD")
    assert not ledger.stream_ends
    agent, process = application.pods[0]
    agent.kill()
    wait_until(lambda: agent.name in ledger.stream_ends, "the ledger notices")
    assert set(ledger.stream_ends) == {agent.name}
    assert "while the pod was running" in ledger.streams_of([agent.name])[agent.name]
    with ledger.lock:  # Otherwise the pod would wait for the events that it has missed.
        ledger.stopping.add(agent.name)
        ledger.due.clear()
    process.stop()
