"""The pages about deploying, upgrading and encrypting: every command that needs no cluster is run, and
what those that need one name is there."""

import os
import re
import shutil
import subprocess

import pytest
import yaml

from agents import OURS, REPOSITORY, environment
from containers import version
from kube_objects import agent_of
from manifests import DIRECTORY, TOOLS, containers_of, must, parse, require_tools
from manual import code_block

PAGES = ("docs/kubernetes.md", "docs/sidecar.md", "docs/encryption.md", "docs/from-serf.md", "kubernetes/README.md",
         "kubernetes/helm/serf/README.md", "examples/agents/README.md", "examples/sidecar/README.md",
         "examples/third-party/README.md")
TEXT = "".join((REPOSITORY / page).read_text("utf-8") for page in PAGES)
BLOCKS = [block.splitlines() for block in re.findall(r"```console\n(.*?)```", TEXT, re.DOTALL)]
# A command at a root prompt counts as one with sudo.
LINES = [re.sub("^# ", "$ sudo ", line.strip()) for block in BLOCKS for line in block if line.strip()]
COMMANDS = list(dict.fromkeys(line.removeprefix("$ ") for line in LINES))
# What these print or write depends on the source tree alone.
WITHOUT_CLUSTER = re.compile(r"kubectl kustomize |helm (?:lint|template) |make (?:manifests|chart) |(?:SERF_\w+=.* )?serf agent |"
                             r"serf keygen|openssl rand |(?:cat|chmod 600) keyring.json$")
# These need a cluster, a registry, a running agent or root, or are stages of tools/run-tests.
OTHERS = re.compile(r"kubectl |helm |kind |docker |podman |ctr |curl |sudo |(?:\./)?serf |make image$|make publish |"
                    r"echo .* \| sudo |tools/install-kubernetes-tools$")


def test_every_command_is_known():
    assert COMMANDS and all(line.startswith("$ ") for line in LINES)
    assert not [line for line in COMMANDS if not WITHOUT_CLUSTER.match(line) and not OTHERS.match(line)]


@pytest.fixture(scope="module")
def directory(tmp_path_factory):
    """The source tree's directories, with the tools and our binary on the path; the commands may write
    here."""
    require_tools()
    made = tmp_path_factory.mktemp("tree")
    for name in ("kubernetes", "tools", "docs", "Makefile", "meson.build"):
        (made / name).symlink_to(REPOSITORY / name)
    for name in ("agents", "sidecar"):  # Helm writes the dependency into the chart.
        shutil.copytree(REPOSITORY / "examples" / name, made / "examples" / name)
    (made / "programs").mkdir()
    (made / "programs/serf").symlink_to(OURS.path)
    return made


@pytest.mark.parametrize("command", filter(WITHOUT_CLUSTER.match, COMMANDS))
def test_a_command_that_needs_no_cluster_works(directory, command):
    """Of an agent that would run on, the configuration is checked."""
    if "helm " in command:
        require_tools("helm")
    if command.startswith("serf agent ") and "-check-config" not in command:
        command += " -check-config"
    path = f"{directory}/programs:{TOOLS}/bin:{os.environ['PATH']}"
    done = subprocess.run(["bash", "-e", "-o", "pipefail", "-c", command], cwd=directory, text=True,
                          capture_output=True, timeout=150, env=environment(PATH=path, SERF_AGENT_ADVERTISE="192.0.2.1"),
                          stdin=subprocess.DEVNULL, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_seed_s_commands_are_word_for_word():
    wanted = ["kubectl create -f kubernetes/serf-service.yml", "kubectl get svc",
              "kubectl create -f kubernetes/serf-controller.yaml",
              "kubectl scale rc serf --replicas=5", "kubectl logs serf-4pglm"]
    assert [command for command in COMMANDS if command in wanted] == wanted


def test_paths_and_versions_are_those_that_there_are():
    for path in re.findall(r"\b(?:tests/)?kubernetes/[\w./-]+", re.sub(r"https://\S+", "", TEXT)):
        if not path.endswith("/"):
            assert (REPOSITORY / path.rstrip(".")).exists(), path
    for overlay in re.findall(r"`(overlays/[\w-]+)`", TEXT):
        assert (DIRECTORY / overlay).is_dir(), overlay
    for found in re.findall(r"cserf:(\d+\.\d+\.\d+)", TEXT):
        assert found == version()


def test_every_overlay_is_documented():
    for overlay in DIRECTORY.glob("overlays/*"):
        assert f"`overlays/{overlay.name}`" in TEXT


def test_every_value_of_the_chart_is_in_the_table():
    table = re.search(r"(?m)^\| Value \| Default .*\n((?:\|.*\n)+)", TEXT)[1]
    shown = {name.split(".")[0] for row in table.splitlines() for name in re.findall(r"`([\w.]+)`", row.split("|")[1])}
    assert shown == set(yaml.safe_load((DIRECTORY / "helm/serf/values.yaml").read_text("utf-8")))


def test_the_kubernetes_page_removes_each_deployment_before_the_next():
    """The manifests and the chart use the same names, and Helm refuses objects that it does not own."""
    installed = None
    for command in re.findall(r"(?m)^\$ (.*)", (REPOSITORY / "docs/kubernetes.md").read_text("utf-8")):
        if match := re.match(r"(?:kubectl apply -k|helm install) (\S+)", command):
            assert installed is None or (installed, match[1]) == ("kubernetes/base", "examples/agents/custom"), command
            installed = match[1]
        elif match := re.match(r"(?:kubectl delete -k|helm uninstall) (\S+)", command):
            assert installed == match[1], command
            installed = None
    assert installed is None


def test_the_custom_kustomization_changes_a_setting(directory):
    assert "SERF_AGENT_LOG_LEVEL: debug" in must("kubectl", "kustomize", directory / "examples/agents/custom")


def with_component(directory, resource, component):
    path = directory / f"{component}-{resource.replace('/', '-')}"
    path.mkdir()
    (path / "kustomization.yaml").write_text(
        f"resources: [../kubernetes/{resource}]\ncomponents: [../examples/agents/components/{component}]\n", "utf-8")
    return parse(must("kubectl", "kustomize", path))


def test_the_component_for_http_admits_another_namespace_to_the_http_port(directory):
    policy, = (item["spec"] for item in with_component(directory, "base", "allow-http") if item["kind"] == "NetworkPolicy")
    assert [rule["from"] for rule in policy["ingress"] if rule["ports"] == [{"protocol": "TCP", "port": 7374}]] == [
        [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "observability"}}}]]


@pytest.mark.parametrize("resource, field", [("base", "podIP"), ("overlays/daemonset", "hostIP")])
def test_the_component_for_another_gossip_port_changes_it_everywhere(directory, resource, field):
    objects = with_component(directory, resource, "gossip-port")
    variables = agent_of(objects)["env"]
    assert {"name": "SERF_AGENT_BIND", "value": ":7947"} in variables
    assert [port["containerPort"] for port in agent_of(objects)["ports"][:2]] == [7947, 7947]
    for policy in (each["spec"] for each in objects if each["kind"] == "NetworkPolicy"):
        for rule in policy["ingress"][0], policy["egress"][0]:
            assert {(port["protocol"], port["port"]) for port in rule["ports"]} == \
                {(protocol, port) for protocol in ("TCP", "UDP") for port in (7946, 7947)}
    assert {"name": "SERF_POD_IP", "valueFrom": {"fieldRef": {"fieldPath": f"status.{field}"}}} in variables
    assert [entry.get("value") for entry in variables if entry["name"] == "SERF_AGENT_ADVERTISE"] == ["[$(SERF_POD_IP)]:7947"]


def test_the_tutorial_quotes_the_application():
    source = [line.strip() for line in (REPOSITORY / "examples/webapp/app.py").read_text("utf-8").splitlines()]
    quotes = re.findall(r"(?s)```python\n(.*?)```", (REPOSITORY / "docs/tutorial.md").read_text("utf-8"))
    assert quotes and all(line.strip() in source for quote in quotes for line in quote.splitlines())


def test_the_tutorial_names_the_registry_for_every_image(directory):
    path = shutil.copytree(REPOSITORY / "examples/webapp", directory / "examples/webapp")
    with open(path / "kustomization.yaml", "a", encoding="utf-8") as file:
        file.write(code_block("tutorial.md", "newName"))
    containers = [container for _, container in containers_of(parse(must("kubectl", "kustomize", path)))]
    assert {(each["image"].rpartition("/")[0], each.get("imagePullPolicy", "IfNotPresent")) for each in containers} == {
        ("registry.example/team", "IfNotPresent")}
