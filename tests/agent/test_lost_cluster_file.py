"""The agent of a machine that `serf setup` has configured does not start without its key."""

import json
import re
import subprocess

import pytest

from agents import OURS, REPOSITORY, next_host, next_port, run

KEY = "MDEyMzQ1Njc4OWFiY2RlZg=="
CLUSTER_FILE = "etc/serf/cluster.json"
COPY = f"var/lib/serf-setup/{CLUSTER_FILE}"
RELEASES = sorted((REPOSITORY / "tests/stored").glob("*/setup.json"))


class Machine:
    """Its commands see directories of the test as /etc and /var/lib."""

    def __init__(self, cluster, root):
        self.cluster, self.root = cluster, root
        self.launcher = ["unshare", "--mount", "sh", "-c",
                         'mount --bind "$0/etc" /etc && mount --bind "$0/var/lib" /var/lib && exec "$@"', str(root)]
        self.write("var/lib/serf/keyring.json", json.dumps([KEY]))
        for path in CLUSTER_FILE, COPY:
            self.write(path, '{"keyring_file": "/var/lib/serf/keyring.json"}')

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text, "utf-8")

    def agent(self, *flags, directory="/etc/serf", bind="0.0.0.0"):
        host, port = next_host(), next_port()
        agent = self.cluster.prepare(OURS, None, f"-config-dir={directory}", f"-bind={bind}:{port}",
                                     f"-advertise={host}:{port}", *flags)
        agent.launcher = self.launcher
        return agent

    def refusal(self, **options):
        agent = self.agent(**options)
        checked = run(OURS, *agent.arguments(), "-check-config", launcher=self.launcher)
        assert checked.returncode == 1
        assert agent.spawn().wait_exit() == 1
        assert checked.stdout.splitlines()[-1] == agent.log().splitlines()[-1]
        return agent.log()


@pytest.fixture
def machine(cluster, tmp_path):
    return Machine(cluster, tmp_path / "root")


def is_encrypted(agent):
    return agent.start().info()["serf"]["encrypted"] == "true"


@pytest.mark.parametrize("directory", ["/etc/serf", "/etc/serf/"])
def test_without_the_file_the_agent_refuses_to_start_and_its_advice_repairs_that(machine, directory):
    (machine.root / CLUSTER_FILE).unlink()
    refusal = machine.refusal(directory=directory)
    assert "/etc/serf/cluster.json is missing" in refusal
    subprocess.run([*machine.launcher, *re.search(r'"sudo (.*)"', refusal)[1].split()], check=True)
    assert is_encrypted(machine.agent())


def test_a_file_that_has_lost_its_settings_is_refused_too(machine):
    machine.write(CLUSTER_FILE, "{}")
    assert "no longer sets keyring_file" in machine.refusal()


@pytest.mark.parametrize("stored", RELEASES, ids=lambda path: path.parent.name)
def test_the_files_of_an_earlier_release_show_that_the_machine_was_set_up(machine, stored):
    (machine.root / COPY).unlink()
    for path, file in json.loads(stored.read_text("utf-8"))["files"].items():
        if path.startswith(("/etc/serf/", "/var/lib/serf-setup/")) and "text" in file:
            machine.write(path[1:], file["text"])
    (machine.root / CLUSTER_FILE).unlink()
    assert "is missing" in machine.refusal()


@pytest.mark.parametrize("settings, encrypts", [({"encrypt_key": KEY}, True),
                                                ({"keyring_file": "/var/lib/serf/keyring.json"}, True),
                                                ({"encryption": "disabled"}, False)])
def test_the_users_own_settings_can_take_the_place_of_the_file(machine, settings, encrypts):
    (machine.root / CLUSTER_FILE).unlink()
    machine.write("etc/serf/local.json", json.dumps(settings))
    assert is_encrypted(machine.agent()) == encrypts


def test_an_agent_on_loopback_needs_no_key(machine):
    (machine.root / CLUSTER_FILE).unlink()
    assert not is_encrypted(machine.agent(bind="127.0.0.1"))


def test_another_agent_on_the_machine_needs_no_key(machine):
    (machine.root / CLUSTER_FILE).unlink()
    machine.write("etc/other/serf.json", "{}")
    assert not is_encrypted(machine.agent(directory="/etc/other"))


def test_a_machine_that_was_purged_or_never_set_up_needs_no_key(machine):
    for path in CLUSTER_FILE, COPY:
        (machine.root / path).unlink()
    assert not is_encrypted(machine.agent())
