"""Who can join, control and read an agent by default: the table of docs/security.md, without Kubernetes.

tests/manifests/test_pod_access.py has the manifests and charts, and tests/machines/test_production.py has `serf setup`."""

import contextlib
import json

import pytest

import package_script
from agents import OURS, environment, run
from default_access import ADDRESS, IMAGE, KEY, Access, Machine
from namespace import NEEDS_ROOT, can_switch_user
from users import OTHER_USER, as_user, entrypoint, host_network, kubelet_hosts, rootless_network

pytestmark = pytest.mark.skipif(not can_switch_user(), reason=NEEDS_ROOT)

WITH_KEY = {"SERF_AGENT_ENCRYPT_KEY": KEY}
IN_A_POD = {"KUBERNETES_SERVICE_HOST": "10.96.0.1"}


@pytest.fixture
def machine(tmp_path, private_network, built):
    with contextlib.closing(Machine(tmp_path)) as made:
        yield made


@pytest.mark.parametrize("key, expected", [({}, Access(True, "participates", "nothing")),
                                           (WITH_KEY, Access(False, "reads", "nothing"))], ids=["no key", "key"])
def test_a_bare_agent(machine, key, expected):
    assert machine.start(OURS, **key)
    assert machine.access() == expected


def test_the_package(machine, tmp_path):
    package_script.configure(tmp_path, {"local.json": json.dumps({"tags": {"role": "web"}}).encode()})
    assert machine.start(OURS, f"-config-dir={tmp_path}/etc/serf", f"-snapshot={machine.volumes}/snapshot")
    assert machine.access() == Access(False, "participates", "nothing")


@pytest.mark.parametrize("key, expected", [({}, Access(True, "controls", "everything")),
                                           (WITH_KEY, Access(False, "controls", "metrics"))], ids=["no key", "key"])
def test_the_image_with_its_own_network(machine, tmp_path, key, expected):
    assert machine.start(entrypoint(tmp_path), **IMAGE, **key)
    assert machine.access() == expected
    assert machine.http("127.0.0.1:7374", []) == "everything", "as with kubectl port-forward"


def test_the_image_in_a_rootless_container(machine, tmp_path):
    assert machine.start(entrypoint(tmp_path), launcher=rootless_network(tmp_path), **IMAGE)
    assert machine.access() == Access(True, "controls", "everything")


@pytest.mark.parametrize("node", ["a machine", "a container"])
@pytest.mark.parametrize("key, expected", [({}, Access(True, "participates", "nothing")),
                                           (WITH_KEY, Access(False, "reads", "nothing"))], ids=["no key", "key"])
def test_the_image_on_the_host_network(machine, tmp_path, node, key, expected):
    launcher = host_network(tmp_path) if node == "a machine" else kubelet_hosts(tmp_path, on_host_network=True)
    assert machine.start(entrypoint(tmp_path), launcher=launcher, **IMAGE, **key)
    assert machine.access() == expected
    assert run(OURS, "health", f"-http-addr={IMAGE['SERF_AGENT_HTTP_ADDR']}").returncode == 0, "as an exec probe does"


@pytest.mark.parametrize("on_host_network, rights", [(False, "controls"), (True, "reads")])
def test_a_pod_that_runs_the_agent_without_the_entrypoint(machine, tmp_path, on_host_network, rights):
    assert machine.start(OURS, launcher=kubelet_hosts(tmp_path, on_host_network), **IN_A_POD, **WITH_KEY)
    assert machine.access() == Access(False, rights, "nothing")


@pytest.mark.parametrize("on_host_network, expected", [(False, Access(False, "controls", "metrics")),
                                                       (True, Access(False, "reads", "nothing"))])
def test_in_the_initial_namespace_a_pod_has_the_network_that_the_kubelet_states(machine, tmp_path, on_host_network, expected):
    """A pod that is a virtual machine, as with Kata Containers, is in that namespace too."""
    launcher = [*host_network(tmp_path), *kubelet_hosts(tmp_path, on_host_network)]
    assert machine.start(entrypoint(tmp_path), launcher=launcher, **IMAGE, **IN_A_POD, **WITH_KEY)
    assert machine.access() == expected


# --- beyond the defaults ---


@pytest.mark.parametrize("on_host_network", [False, True])
@pytest.mark.parametrize("flags, variables", [([], {"SERF_AGENT_HTTP_ADDR": "0.0.0.0:7374"}), (["-http-addr=:7374"], {})],
                         ids=["variable", "flag"])
def test_an_http_address_that_the_user_names_serves_everything(machine, tmp_path, on_host_network, flags, variables):
    launcher = host_network(tmp_path) if on_host_network else []
    assert machine.start(entrypoint(tmp_path), *flags, launcher=launcher, **{**IMAGE, **WITH_KEY, **variables})
    assert machine.http(f"{ADDRESS}:7374", machine.on_other_host) == "everything"


def test_another_port_keeps_the_images_default(machine, tmp_path):
    assert machine.start(entrypoint(tmp_path), **WITH_KEY, SERF_AGENT_HTTP_ADDR=":8080")
    assert machine.http(f"{ADDRESS}:8080", machine.on_other_host) == "metrics"


@pytest.mark.parametrize("where", ["machine", "container", "machine that trusts its users"])
def test_a_remote_client_without_a_token_gets_no_keys(machine, tmp_path, where):
    program = entrypoint(tmp_path) if where == "container" else OURS
    assert machine.start(program, "-rpc-addr=0.0.0.0:7373", **WITH_KEY, SERF_AGENT_RPC_USERS="*" if "trusts" in where else "")
    remote = f"-rpc-addr={ADDRESS}:7373"
    refusal = run(OURS, "keys", remote, "-list", launcher=machine.on_other_host).stdout
    assert KEY not in refusal and "rpc_auth" in refusal
    assert machine.rights(machine.on_other_host, remote) == "participates"
    assert machine.rights([], remote) == "controls", "root is recognized on every address"
    assert machine.rights(as_user(OTHER_USER)) == ("reads" if where == "machine" else "controls")


def test_a_remote_client_with_the_token_may_do_everything(machine, tmp_path):
    assert machine.start(entrypoint(tmp_path), **WITH_KEY, SERF_AGENT_RPC_ADDR="0.0.0.0:7373", SERF_AGENT_RPC_AUTH="sesame")
    assert machine.rights(machine.on_other_host, f"-rpc-addr={ADDRESS}:7373", "-rpc-auth=sesame") == "controls"
    assert machine.rights(machine.on_other_host, f"-rpc-addr={ADDRESS}:7373") == "nothing"


def test_a_command_in_the_agents_container_uses_its_token_but_sends_it_to_no_other_address(machine, tmp_path):
    """A sidecar's preStop hook has only the variables of the agent."""
    own = {"SERF_AGENT_RPC_AUTH": "sesame"}
    assert machine.start(entrypoint(tmp_path), SERF_AGENT_RPC_ADDR="0.0.0.0:7373", **own)

    def succeeds(*flags, **variables):
        return run(OURS, "maint", *flags, "-enable", env=environment(**variables)).returncode == 0
    assert succeeds(**own)
    assert not succeeds()
    assert not succeeds(**own, SERF_RPC_AUTH="wrong")
    assert not succeeds(**own, SERF_RPC_ADDR=f"{ADDRESS}:7373")
    assert not succeeds(f"-rpc-addr={ADDRESS}:7373", **own)
    assert succeeds(f"-rpc-addr={ADDRESS}:7373", SERF_RPC_AUTH="sesame")


@pytest.mark.parametrize("address", ["127.0.0.1:7374", "127.0.0.2:7373", "[::1]:7373", "unix:/run/serf/rpc.sock", "none"])
def test_a_command_does_not_send_the_token_of_an_agent_that_listens_elsewhere_to_the_default_port(machine, address):
    """With hostNetwork, the port may belong to the node's own agent. This one refuses any token, since it has none."""
    assert machine.start(OURS)
    done = run(OURS, "members", env=environment(SERF_AGENT_RPC_ADDR=address, SERF_AGENT_RPC_AUTH="sesame"))
    assert done.returncode == 0, done.stdout


def test_a_command_uses_the_agents_token_for_each_address_that_includes_the_default_port(machine):
    assert machine.start(OURS, SERF_AGENT_RPC_AUTH="sesame")
    for address in "", "127.0.0.1:7373", "localhost:7373", ":7373", "0.0.0.0:7373", "[::]:7373":
        done = run(OURS, "members", env=environment(SERF_AGENT_RPC_ADDR=address, SERF_AGENT_RPC_AUTH="sesame"))
        assert done.returncode == 0, address
