"""A new cluster has a key, and no upgrade or rollback splits a running one, with real Helm and kubectl on a real API server.

The test stands in for the controllers and the kubelet: after each command, it replaces an agent with one that has the
version, the variables and the volumes of the live Deployment. test_real_chart_upgrades.py does the same with real pods."""

import base64
import itertools
import json
import re
import shutil

import pytest

from agents import OURS, REPOSITORY, wait_until
from chart import CHART, DISABLED, HELMS
from containers import version
from key_life import new_key
from kube_objects import agent_of, mounts_of
from manifests import DIRECTORY, TOOLS, pod_of, unpack
from previous import COMMIT, previous_release
from real import bare_api_server
from real.namespace import Namespace
from sidecar import recipe, running_chart, shop_deployment, variables_of, write_application

pytestmark = [pytest.mark.slow, pytest.mark.unsharded]

VARIABLE = "SERF_AGENT_ENCRYPT_KEY"
NUMBERS = itertools.count(1)


@pytest.fixture(scope="module")
def server(tmp_path_factory, private_network):
    with bare_api_server.running(tmp_path_factory.mktemp("kubernetes")) as started:
        yield started


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    """The source tree of the last release."""
    return unpack(COMMIT, tmp_path_factory.mktemp("released"), "kubernetes")


class Site(Namespace):
    """A namespace whose pods are agents on this machine. The first agent stays throughout, as an old pod might."""

    def __init__(self, server, agents):
        super().__init__(server, f"site-{next(NUMBERS)}", "privileged")
        self.agents, self.members = agents, []
        self.programs = {f"cserf:{version()}": OURS, f"cserf:{version(COMMIT)}": previous_release()}

    def try_helm(self, program, *words):
        return self.cluster.run(TOOLS / "bin" / program, f"--namespace={self.name}", *words)

    def must_helm(self, program, *words):
        done = self.try_helm(program, *words)
        assert done.returncode == 0, done.stderr

    def refused(self, program, *words):
        """Returns the reason, after checking that the command has changed nothing."""
        def state():
            return [item["metadata"]["resourceVersion"] for item in self.get("deployments,services,configmaps")["items"]]
        before, done = state(), self.try_helm(program, *words)
        assert done.returncode != 0 and state() == before
        return done.stderr

    def secrets(self):
        return {item["metadata"]["name"]: {name: base64.b64decode(text).decode() for name, text in item.get("data", {}).items()}
                for item in self.get("secrets", "--field-selector=type=Opaque")["items"]}

    def prepare_pod(self, name):
        items = self.get("deployments,configmaps")["items"]
        objects = [item for item in items if item["kind"] == "ConfigMap" or item["metadata"]["name"] == name]
        secrets, container = self.secrets(), agent_of(objects)
        agent = self.agents.prepare(self.programs[container["image"]], f"{name}-{next(NUMBERS)}", profile="local")
        variables = variables_of(objects, {"metadata.name": agent.name, "metadata.namespace": self.name,
                                           "status.podIP": agent.host}, secrets)
        volumes = {volume["name"]: volume for volume in pod_of(objects[0])["spec"].get("volumes", [])}
        for mount in mounts_of(container):
            directory = self.agents.new_path(mount["name"], "")
            directory.mkdir()
            for entry, text in secrets.get(volumes.get(mount["name"], {}).get("secret", {}).get("secretName"), {}).items():
                (directory / entry).write_text(text, "utf-8")
            variables.update({key: value.replace(mount["mountPath"], str(directory), 1)
                              for key, value in variables.items() if value.startswith(mount["mountPath"] + "/")})
        agent.variables = {**variables, "SERF_AGENT_HTTP_ADDR": "",
                           "SERF_AGENT_RETRY_JOIN": ",".join(member.address for member in self.members)}
        return agent

    def roll(self, name, encrypted):
        """Starts a pod, checks that events travel between it and every other, and stops its predecessor."""
        agent = self.prepare_pod(name).start()
        assert f"Encrypted: {json.dumps(encrypted)}" in agent.log()
        self.members.append(agent)
        for member in self.members:
            wait_until(lambda member=member: all(member.statuses().get(each.name) == "alive" for each in self.members),
                       f"{member} lists all pods")
        for sender in (self.members[0], agent):
            event = f"event-{next(NUMBERS)}"
            sender.cli("event", "-coalesce=false", event)
            for member in self.members:
                member.wait_log(f"user-event: {event}$")
        if len(self.members) > 2:
            self.members.pop(1).leave()

    def create_key_as_told(self, name):
        agent = self.prepare_pod(name).spawn()
        assert agent.wait_exit() == 1
        command, = re.findall(r"kubectl .*", agent.log())
        done = self.cluster.run("sh", "-c", command)
        assert done.returncode == 0, done.stderr


@pytest.fixture
def site(server, cluster):
    return Site(server, cluster)


@pytest.fixture
def charts(tmp_path, released):
    """{kind: (the last release's chart, today's, the prefix of their values)}, for a release and a Deployment `shop`."""
    container = {"name": "shop", "image": "shop"}
    standalone = [shutil.copytree(source, tmp_path / name) for name, source in
                  (("old-serf", released / "kubernetes/helm/serf"), ("new-serf", CHART))]
    for chart in standalone:
        values = chart / "values.yaml"
        values.write_text(values.read_text("utf-8").replace('fullnameOverride: ""', "fullnameOverride: shop"), "utf-8")
    return {"serf": (*standalone, ""),
            "library": (running_chart(tmp_path / "old", container, released / "kubernetes/helm/cserf-sidecar"),
                        running_chart(tmp_path / "new", container), "cserf-sidecar.")}


def named_key(prefix, secret):
    return (f"--set-json={prefix}extraEnv=" +
            json.dumps([{"name": VARIABLE, "valueFrom": {"secretKeyRef": {"name": secret, "key": VARIABLE}}}]))


both_helms = pytest.mark.parametrize("helm", HELMS)
both_charts = pytest.mark.parametrize("kind", ["serf", "library"])


@both_helms
@both_charts
def test_a_generated_key_outlasts_upgrades_rollbacks_and_a_reinstallation(site, charts, helm, kind):
    _, chart, prefix = charts[kind]
    site.must_helm(helm, "install", "shop", chart)
    site.roll("shop", encrypted=True)
    keys = site.secrets()
    for words in (["upgrade", "shop", chart, f"--set={prefix}settings.log_format=text"], ["rollback", "shop"],
                  ["upgrade", "shop", chart, "--reuse-values"]):
        site.must_helm(helm, *words)
        site.roll("shop", encrypted=True)
    assert len(site.get("services")["items"]) == {"serf": 3, "library": 2}[kind]
    site.must_helm(helm, "uninstall", "shop")
    assert not site.get("services")["items"]
    site.must_helm(helm, "install", "shop", chart)
    site.roll("shop", encrypted=True)
    assert site.secrets() == keys and len(keys) == 1


@both_helms
@both_charts
@pytest.mark.parametrize("key", ["none", "generated", "own"])
def test_a_cluster_of_the_last_release_keeps_what_it_has(site, charts, helm, kind, key):
    old, new, prefix = charts[kind]
    values = []
    if key == "own" and kind == "serf":
        site.must("create", "secret", "generic", "own", f"--from-literal=keyring.json={json.dumps([new_key()])}")
        values = ["--set=encryption.keyringSecret=own"]
    elif key == "own":
        site.must("create", "secret", "generic", "own", f"--from-literal={VARIABLE}={new_key()}")
        values = [named_key(prefix, "own")]
    site.must_helm(helm, "install", "shop", old, *([f"--set={prefix}{DISABLED}"] if key == "none" else values))
    site.roll("shop", key != "none")
    for words in (["upgrade", "shop", new, "--reset-values", *values], ["rollback", "shop"],
                  ["upgrade", "shop", new, "--reuse-values"], ["upgrade", "shop", old, "--reset-values", *values],
                  ["upgrade", "shop", new, "--reset-values", *values]):
        site.must_helm(helm, *words)
        site.roll("shop", key != "none")
    site.must_helm(helm, "uninstall", "shop")
    assert not site.get("services")["items"]


@both_helms
@pytest.mark.parametrize("values, tag", [([], "99.0.0"), (["--set=cserf-sidecar.image.tag=mine"], "mine")],
                         ids=["the default image", "a chosen image"])
def test_reused_values_keep_the_sidecar_s_image_only_if_it_was_chosen(site, charts, tmp_path, helm, values, tag):
    library = shutil.copytree(DIRECTORY / "helm/cserf-sidecar", tmp_path / "library")
    for path in (library / "values.yaml", library / "templates/_helpers.tpl"):
        path.write_text(path.read_text("utf-8").replace(version(), "99.0.0"), "utf-8")
    following = running_chart(tmp_path / "next", {"name": "shop", "image": "shop"}, library)
    current = charts["library"][1]
    for chart in (current, following):  # Helm stores a library's defaults in the release only if the dependency is declared.
        with open(chart / "Chart.yaml", "a", encoding="utf-8") as file:
            file.write('dependencies: [{name: cserf-sidecar, version: "*"}]\n')
    site.must_helm(helm, "install", "shop", current, *values)
    site.must_helm(helm, "upgrade", "shop", following, "--reuse-values")
    assert agent_of([site.get("deployment", "shop")])["image"] == f"cserf:{tag}"


@both_helms
@both_charts
def test_a_new_release_keeps_its_key_with_the_last_release_s_chart(site, charts, helm, kind):
    old, new, _ = charts[kind]
    for chart in (new, old, new):
        site.must_helm(helm, "upgrade", "--install", "shop", chart)
        site.roll("shop", encrypted=True)


@both_charts
def test_encryption_is_turned_off_only_in_steps(site, charts, kind):
    _, chart, prefix = charts[kind]
    incoming, outgoing = (f"--set={prefix}settings.encrypt_verify_{way}=false" for way in ("incoming", "outgoing"))
    disabled = f"--set={prefix}{DISABLED}"
    site.helm("install", "shop", chart)
    assert "three upgrades" in site.refused("helm", "upgrade", "shop", chart, disabled)
    for values in ([incoming], [incoming, outgoing], [disabled]):
        site.helm("upgrade", "shop", chart, *values)
        del site.members[:-1]
        site.roll("shop", encrypted=disabled not in values)


@both_helms
@both_charts
def test_a_key_is_generated_in_a_namespace_that_helm_creates(server, charts, helm, kind):
    namespace = f"--namespace=created-{next(NUMBERS)}"
    done = server.run(TOOLS / "bin" / helm, "install", "shop", charts[kind][1], namespace, "--create-namespace")
    assert done.returncode == 0, done.stderr
    assert server.run("kubectl", namespace, "get", "secrets", "--field-selector=type=Opaque", "--output=name").stdout


def test_the_releases_of_one_cluster_share_its_generated_key(site, tmp_path):
    for name in ("shop", "worker"):
        chart = running_chart(tmp_path / name, {"name": name, "image": name})
        template = chart / "templates/deployment.yaml"
        template.write_text(template.read_text("utf-8").replace("name: shop", f"name: {name}"), "utf-8")
        site.helm("install", name, chart, "--set=cserf-sidecar.cluster=shop")
        site.roll(name, encrypted=True)
    site.helm("uninstall", "shop")
    site.helm("upgrade", "worker", chart, "--reuse-values")
    site.roll("worker", encrypted=True)


def test_pods_that_have_lost_their_workload_keep_running_without_a_key(site, charts):
    _, chart, _ = charts["serf"]
    site.helm("install", "shop", chart, f"--set={DISABLED}")
    site.roll("shop", encrypted=False)
    pod = site.get("deployment", "shop")["spec"]["template"]
    site.create({"apiVersion": "v1", "kind": "Pod", **pod, "metadata": {**pod["metadata"], "name": "orphan"}})
    site.must("delete", "deployment", "shop")
    site.helm("upgrade", "shop", chart, "--reset-values")
    site.roll("shop", encrypted=False)


# --- kustomize ---


def application(directory, source, *settings):
    """The example application, with the components of this source tree."""
    generator, = recipe("settings")["configMapGenerator"]
    path = write_application(directory / f"shop-{next(NUMBERS)}", "shop", [shop_deployment()],
                             configMapGenerator=[{**generator, "literals": list(settings)}] if settings else [])
    (path / "cserf").unlink()
    (path / "cserf").symlink_to(source)
    return path


@pytest.mark.parametrize("is_new", [False, True], ids=["of the last release", "new"])
def test_a_sidecar_keeps_the_key_from_the_command_in_its_log(site, released, tmp_path, is_new):
    site.must("apply", "-k", application(tmp_path, REPOSITORY if is_new else released))
    site.create_key_as_told("shop")
    site.roll("shop", encrypted=True)
    for source in (REPOSITORY, released, REPOSITORY):
        site.must("apply", "-k", application(tmp_path, source))
        site.roll("shop", encrypted=True)


def test_a_sidecar_keeps_the_user_s_own_key_when_a_generated_one_appears(site, tmp_path):
    site.must("create", "secret", "generic", "shop-serf-sidecar-secrets", f"--from-literal={VARIABLE}={new_key()}")
    site.must("apply", "-k", application(tmp_path, REPOSITORY))
    site.roll("shop", encrypted=True)
    site.create_sidecar_key("shop")  # as if a Helm release had left it behind
    site.roll("shop", encrypted=True)


def test_a_new_base_gets_its_key_from_the_command_in_its_log_and_keeps_it_in_a_rollback(site, released):
    site.must("apply", "-k", DIRECTORY / "base")
    site.create_key_as_told("serf")
    for directory in (DIRECTORY / "base", released / "kubernetes/base", DIRECTORY / "overlays/encrypted"):
        site.must("apply", "-k", directory)
        site.roll("serf", encrypted=True)


@pytest.mark.parametrize("name", ["serf", "shop"], ids=["base", "sidecar"])
def test_a_cluster_without_a_key_starts_only_while_encryption_is_disabled(site, released, tmp_path, name):
    default, old, new = DIRECTORY / "base", released / "kubernetes/overlays/plaintext", DIRECTORY / "overlays/plaintext"
    if name == "shop":
        default = application(tmp_path, REPOSITORY)
        old, new = (application(tmp_path, source, "SERF_AGENT_ENCRYPTION=disabled") for source in (released, REPOSITORY))
    for directory in (old, new, old):
        site.must("apply", "-k", directory)
        site.roll(name, encrypted=False)
    site.must("apply", "-k", default)
    agent = site.prepare_pod(name).spawn()
    assert agent.wait_exit() == 1 and "SERF_AGENT_ENCRYPTION=disabled" in agent.log()
