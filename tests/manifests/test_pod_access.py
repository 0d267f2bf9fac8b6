"""Who can join, control and read the agent of each manifest and chart by default: the table of docs/security.md.

A real agent runs with the environment and the volumes of the rendered pod."""

import contextlib
import json

import pytest

from chart import CHART
from default_access import ADDRESS, IMAGE, KEY, Access, Machine
from kube_objects import agent_of, mounts_of, workload
from manifests import DIRECTORY, must, parse, pod_of
from namespace import NEEDS_ROOT, can_switch_user
from sidecar import application_chart, user_workload, variables_of, write_application
from users import entrypoint, kubelet_hosts

pytestmark = pytest.mark.skipif(not can_switch_user(), reason=NEEDS_ROOT)

USERS_SECRETS = {"serf-keyring": {"keyring.json": json.dumps([KEY])},
                 "shop-serf-sidecar-key": {"SERF_AGENT_ENCRYPT_KEY": KEY}}
FIELDS = {"status.podIP": ADDRESS, "status.hostIP": ADDRESS, "spec.nodeName": "node-1"}
WITHOUT_PEERS = {"SERF_DISCOVERY_ADDRESS": "", "SERF_AGENT_RETRY_JOIN": ""}
IN_A_POD = Access(stranger_joins=False, other_user="controls", other_host="metrics")
DAEMON_SET = Access(stranger_joins=False, other_user="nothing", other_host="nothing")


@pytest.fixture
def machine(tmp_path, private_network, built):
    with contextlib.closing(Machine(tmp_path)) as made:
        yield made


def mount_volumes(objects, secrets, root, variables):
    """Creates the agent's volumes under `root`, and returns the variables with their paths moved there."""
    volumes = {volume["name"]: volume for volume in pod_of(workload(objects))["spec"].get("volumes", [])}
    for mount in mounts_of(agent_of(objects)):
        path, directory = mount["mountPath"], root / mount["name"]
        directory.mkdir()
        directory.chmod(0o777)
        for name, text in secrets.get(volumes.get(mount["name"], {}).get("secret", {}).get("secretName"), {}).items():
            (directory / name).write_text(text, "utf-8")
        variables = {name: value.replace(f"{path}/", f"{directory}/") for name, value in variables.items()}
    return variables


def access_to(machine, objects, secrets=()):
    """`secrets` are those that the user creates."""
    secrets = {**dict(secrets), **{item["metadata"]["name"]: item["stringData"] for item in objects if item["kind"] == "Secret"}}
    variables = mount_volumes(objects, secrets, machine.volumes, variables_of(objects, FIELDS, secrets))
    launcher = kubelet_hosts(machine.directory, pod_of(workload(objects))["spec"].get("hostNetwork", False))
    assert machine.start(entrypoint(machine.directory), launcher=launcher, **{**IMAGE, **variables, **WITHOUT_PEERS})
    return machine.access(f"-rpc-addr={variables.get('SERF_AGENT_RPC_ADDR', '127.0.0.1:7373')}",
                          label=variables.get("SERF_AGENT_LABEL", ""))


def test_the_minimal_example(machine):
    (controller,) = parse((DIRECTORY / "serf-controller.yaml").read_text("utf-8"))
    assert not {"env", "envFrom", "args", "command"} & set(pod_of(controller)["spec"]["containers"][0])
    assert machine.start(entrypoint(machine.directory), launcher=kubelet_hosts(machine.directory, False), **IMAGE)
    assert machine.access() == Access(stranger_joins=True, other_user="controls", other_host="everything")


@pytest.mark.parametrize("kind, expected", [("Deployment", IN_A_POD), ("StatefulSet", IN_A_POD), ("DaemonSet", DAEMON_SET)])
def test_the_chart(machine, server, kind, expected):
    objects = parse(must("helm", "template", "my", CHART, "--skip-tests", f"--set=kind={kind}", *server.helm))
    assert access_to(machine, objects) == expected


@pytest.mark.parametrize("path, expected", [("base", IN_A_POD), ("overlays/statefulset", IN_A_POD),
                                            ("overlays/daemonset", DAEMON_SET)])
def test_kustomize(machine, path, expected):
    assert access_to(machine, parse(must("kubectl", "kustomize", DIRECTORY / path)), USERS_SECRETS) == expected


def test_the_sidecar_of_the_library_chart(machine, server, tmp_path):
    assert access_to(machine, parse(must("helm", "template", "shop", application_chart(tmp_path), *server.helm))) == IN_A_POD


@pytest.mark.parametrize("on_host_network, expected", [
    (False, IN_A_POD), (True, Access(stranger_joins=False, other_user="reads", other_host="nothing"))])
def test_the_sidecar_of_kustomize(machine, tmp_path, on_host_network, expected):
    item = user_workload("Deployment")
    pod_of(item)["spec"]["hostNetwork"] = on_host_network
    objects = parse(must("kubectl", "kustomize", write_application(tmp_path / "shop", "shop", [item])))
    assert access_to(machine, objects, USERS_SECRETS) == expected
