"""The package's optional sandbox, enabled as docs/security.md says, on two Debian machines under systemd."""

import json
import re
import shlex

import pytest

from agents import REPOSITORY, wait_until
from machine import booted
from manual import code_block

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

ADDRESSES = {"sandboxed": "10.0.0.1", "plain": "10.0.0.2"}
KEYRING = "/var/lib/serf/keyring.json"
SETTINGS = {"retry_join": list(ADDRESSES.values()), "keyring_file": KEYRING, "snapshot_path": "/var/lib/serf/snapshot",
            "tags_file": "/var/lib/serf/tags.json", "rpc_addr": "unix:/var/lib/serf/rpc.sock", "bind": "10.0.0.0/24",
            "http_addr": "127.0.0.1:7374", "enable_syslog": True}


def commands(page, word, prompt):
    return " && ".join(re.findall(rf"(?m)^[{prompt}] (.*)", code_block(page, word)))


@pytest.fixture(scope="module")
def machines(private_network, tmp_path_factory):
    with booted(ADDRESSES, tmp_path_factory.mktemp("machines")) as (sandboxed, plain):
        sandboxed.must("sudo apt install -y ./cserf_*.deb nginx")
        plain.must("sudo apt install -y ./cserf_*.deb")
        keyring = json.dumps(plain.must("serf keygen").split())
        for machine in (sandboxed, plain):
            machine.must(f"echo '{keyring}' | sudo install -o _cserf -m 600 /dev/stdin {KEYRING}")
            machine.write("/etc/serf/serf.json", json.dumps(SETTINGS))
        plain.must("sudo systemctl restart serf")
        sandboxed.must(commands("security.md", "sandbox.conf", "$"))
        plain.must("sudo serf wait -alive=2")
        yield sandboxed, plain


def reload_with(machine, **settings):
    machine.write("/etc/serf/test.json", json.dumps(settings))
    machine.must("sudo systemctl reload serf")


def wait_output(machine, script, expected):
    def look():
        printed = machine.run(script).stdout
        return expected in printed, printed
    wait_until(look, f"`{script}` on {machine.name} prints {expected!r}")


def test_only_the_sandbox_confines_a_handler(machines):
    script = "for path in /var/lib/serf /srv/open /home/open; do touch $path/a 2>/dev/null && printf '%s ' $path; done; " \
             "sudo -n true 2>/dev/null && printf 'sudo '; echo end"
    for machine, allowed in zip(machines, ("/var/lib/serf", "/var/lib/serf /srv/open /home/open sudo")):
        machine.must("sudo install -d -o _cserf /srv/open /home/open")
        machine.write("/etc/sudoers.d/serf", "_cserf ALL=NOPASSWD: /usr/bin/true\n")
        reload_with(machine, event_handlers=[f"query:try={script}"])
        wait_output(machine, f"sudo serf query -node={machine.name} try", f"'{machine.name}': {allowed} end")


def test_the_exposure_is_low_and_core_dumps_are_off(machines, record_property):
    for machine in machines:
        record_property(machine.name, machine.must("systemd-analyze security serf").splitlines()[-1])
    machines[0].must("systemd-analyze security --threshold=27 serf")
    machines[0].must("grep -E 'core file size +0 +0' /proc/$(systemctl show -P MainPID serf)/limits")


def test_every_kind_of_check_follows_a_watched_port(machines):
    """With this interval, only watch_ports can notice the change."""
    sandboxed, plain = machines
    checks = {"http": "http://127.0.0.1/", "tcp": "tcp://localhost:80", "command": "curl -fso /tmp/page http://127.0.0.1/"}
    reload_with(sandboxed, watch_ports=True, check_interval="1h",
                services={name: {"port": 80, "check": check} for name, check in checks.items()})
    for action, state in (("start", "passing"), ("stop", "failing"), ("start", "passing")):
        sandboxed.must(f"sudo systemctl {action} nginx")
        for name in checks:
            wait_output(plain, "sudo serf members -name=sandboxed", f"svc:{name}=80:{state}")


def test_a_reload_still_rejects_an_invalid_configuration(machines):
    sandboxed, _ = machines
    sandboxed.write("/etc/serf/test.json", '{"profile": "moon"}')
    assert sandboxed.run("sudo systemctl reload serf").returncode != 0
    wait_output(sandboxed, "sudo journalctl --no-pager", "moon")
    reload_with(sandboxed)


def test_a_rotated_key_and_tags_survive_a_restart(machines):
    sandboxed, plain = machines
    before = json.loads(sandboxed.must(f"sudo cat {KEYRING}"))
    sandboxed.must(f"sudo sh -c {shlex.quote(commands('encryption.md', 'serf keys -install', '#'))}")
    sandboxed.must("sudo serf tags -set color=blue && sudo systemctl restart serf && sudo serf wait -alive=2")
    assert json.loads(sandboxed.must(f"sudo cat {KEYRING}")) == json.loads(plain.must(f"sudo cat {KEYRING}")) != before
    assert "color=blue" in sandboxed.must("sudo serf members -name=sandboxed")
    assert not re.search("not permitted|Permission denied|Read-only|not supported", sandboxed.journal())


def test_the_documented_drop_in_still_allows_port_53(machines):
    sandboxed, _ = machines
    sandboxed.write("/etc/systemd/system/serf.service.d/dns.conf",
                    (REPOSITORY / "examples/dns/port-53.conf").read_text("utf-8"))
    sandboxed.write("/etc/serf/dns.json", '{"dns_addr": "127.0.0.1:53"}')
    sandboxed.must("sudo systemctl daemon-reload && sudo systemctl restart serf")
    sandboxed.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    wait_output(sandboxed, "getent hosts plain.node.serf", ADDRESSES["plain"])
