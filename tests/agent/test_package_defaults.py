"""What the program does for the setup that docs/install.md recommends: a Unix socket and an unprivileged user."""

import shutil
import subprocess

import pytest

from agents import OURS, environment, next_host, run, wait_until
from namespace import NEEDS_ROOT, NOBODY, can_switch_user

SOCKET = "unix:/var/lib/serf/rpc.sock"


@pytest.fixture
def machine(tmp_path):
    """A launcher for commands that see a directory of this test as /var/lib/serf."""
    (tmp_path / "lib/serf").mkdir(parents=True)
    return ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /var/lib && exec "$@"', str(tmp_path / "lib")]


def start(cluster, tmp_path, machine, *flags, **options):
    agent = cluster.prepare(OURS, "packaged", f"-rpc-addr={SOCKET}", *flags, **options)
    agent.launcher = machine
    agent.spawn()
    wait_until((tmp_path / "lib/serf/rpc.sock").exists, "the agent listens")
    return agent


def test_commands_and_handlers_find_the_socket(cluster, tmp_path, machine):
    with subprocess.Popen([*machine, OURS.path, "wait"], env=environment(), stdout=subprocess.DEVNULL) as waiting:
        start(cluster, tmp_path, machine, f"-event-handler=query={OURS.path} members")
    assert waiting.returncode == 0
    assert "'packaged': packaged" in run(OURS, "query", "-until-complete", "who", launcher=machine).stdout
    assert SOCKET in run(OURS, "status", launcher=machine).stdout


@pytest.mark.parametrize("command", ["render", "watch"])
def test_long_running_commands_find_the_socket_again_after_a_restart(cluster, tmp_path, machine, command):
    seen, template = tmp_path / "seen", tmp_path / "tmpl"
    seen.touch()
    template.write_text("{{each}}{{tag.run}}{{end}}")
    words = {"render": [template, seen], "watch": ["-first", f"-run=echo first >{seen}; exec sleep 60"]}[command]
    agent = start(cluster, tmp_path, machine, "-tag=run=first")
    with subprocess.Popen([*machine, OURS.path, command, *words], env=environment(), stdout=subprocess.DEVNULL) as process:
        try:
            wait_until(lambda: "first" in seen.read_text(), "it has connected")
            agent.terminate()
            seen.write_text("")
            start(cluster, tmp_path, machine, "-tag=run=first-again")
            wait_until(lambda: "first" in seen.read_text(), "it has connected again")
        finally:
            process.terminate()


def test_a_given_address_and_the_default_port_come_before_the_socket(cluster, tmp_path, machine):
    start(cluster, tmp_path, machine)
    assert run(OURS, "members", "-rpc-addr=127.0.0.1:7373", launcher=machine).returncode == 1
    assert run(OURS, "members", env=environment(SERF_RPC_ADDR="127.0.0.1:7373"), launcher=machine).returncode == 1
    cluster.agent(OURS, "default", host="127.0.0.1")
    assert run(OURS, "members", launcher=machine).stdout.split()[0] == "default"


def mark_as_set_up(tmp_path):
    (tmp_path / "lib/serf-setup/etc/serf").mkdir(parents=True)
    (tmp_path / "lib/serf-setup/etc/serf/cluster.json").touch()
    (tmp_path / "lib/serf").chmod(0o750)


def test_after_setup_no_command_of_root_defaults_to_another_users_agent(cluster, tmp_path, machine):
    if not can_switch_user():
        pytest.skip(NEEDS_ROOT)
    packaged = start(cluster, tmp_path, machine)
    shutil.copy(OURS.path, tmp_path / "lib/program")
    as_user = [*machine, "setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "/var/lib/program"]
    with subprocess.Popen([*as_user, "agent", "-node=foreign", f"-bind={next_host()}"], stdout=subprocess.DEVNULL) as foreign:
        try:
            wait_until(lambda: "foreign" in run(OURS, "members", launcher=machine).stdout, "the default port comes first")
            mark_as_set_up(tmp_path)
            assert run(OURS, "members", launcher=machine).stdout.startswith("packaged")
            assert subprocess.run([*as_user, "members"], capture_output=True, check=False).stdout.startswith(b"foreign")
            packaged.terminate()
            assert run(OURS, "members", launcher=machine).returncode == 1
            assert "foreign" in run(OURS, "members", "-rpc-addr=127.0.0.1:7373", launcher=machine).stdout
        finally:
            foreign.kill()


def test_after_setup_ones_own_agent_on_the_default_port_still_comes_first(cluster, tmp_path, machine):
    mark_as_set_up(tmp_path)
    start(cluster, tmp_path, machine)
    cluster.agent(OURS, "own", host="127.0.0.1")
    assert run(OURS, "members", launcher=machine).stdout.split()[0] == "own"


@pytest.mark.parametrize("command", ["members", "status", "deploy web v1", "members -rpc-addr=127.0.0.1:7373"])
def test_after_setup_a_stopped_agent_is_to_be_started_with_systemctl(cluster, tmp_path, machine, command):
    assert '"serf agent"' in run(OURS, *command.split(), launcher=machine).stderr
    mark_as_set_up(tmp_path)
    advice = run(OURS, *command.split(), launcher=machine).stderr
    assert "systemctl start serf" in advice and '"serf agent"' not in advice


def test_errors_of_the_socket_are_reported(cluster, tmp_path, machine):
    start(cluster, tmp_path, machine, config={"rpc_auth": "sesame"})
    assert "does not match" in run(OURS, "members", "-rpc-auth=wrong", launcher=machine).stderr
    (tmp_path / "lib/serf/rpc.sock").chmod(0)
    done = run(OURS, "members", launcher=[*machine, "setpriv", "--bounding-set=-dac_override", "--inh-caps=-all"])
    assert done.returncode == 1 and "permission denied" in done.stderr and "sudo" in done.stderr


@pytest.mark.parametrize("flag", ["-dns-addr", "-http-addr", "-rpc-addr", "-bind"])
def test_the_error_for_a_privileged_port_names_the_fix(flag):
    host = next_host()
    done = run(OURS, "agent", f"-bind={host}", "-rpc-addr=none", f"{flag}={host}:53",
               launcher=["setpriv", "--bounding-set=-net_bind_service", "--inh-caps=-all"])
    assert done.returncode == 1 and "AmbientCapabilities=CAP_NET_BIND_SERVICE" in done.stdout
