"""A machine boots this release on the files that `serf setup` stored in each earlier format (tests/stored/README.md)."""

import json

import pytest

from agents import REPOSITORY
from machine import booted
from proxy_machines import past_findings, wait_status
from setup_steps import KEYRING, token_in, unchanged

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.slow]

STORED = REPOSITORY / "tests/stored"
APPLICATION = "[Service]\nExecStart=busybox httpd -f -p 8000 -h /srv/web\n[Install]\nWantedBy=multi-user.target\n"
RELEASE_SCRIPT = '#!/bin/sh\necho "$1" >/srv/web/index.html\n'
ACCESS = "/etc/serf/access-www-data.json"  # from `serf setup access www-data`
KEY_END = len("serf-token-1-") + 2 + 64  # A token starts with the size of the key and the key, in hexadecimal.


def restore(machine, files):
    for path, file in files.items():
        if "link" in file:
            machine.must(f"sudo mkdir -p $(dirname {path}) && sudo ln -sfn {file['link']} {path}")
        else:
            user, group = file["owner"].split(":")
            machine.must(f"sudo install -D -o {user} -g {group} -m {file['mode']} /dev/stdin {path}", file["text"])


def check_access(machine, is_admitted):
    """An admitted application sends events, and still gets no key."""
    assert (machine.run("sudo -u www-data serf event hello").returncode == 0) == is_admitted
    assert machine.run("sudo -u www-data serf keys -list").returncode == 1


@pytest.mark.parametrize("release", sorted(path.parent.name for path in STORED.glob("*/setup.json")))
def test_a_site_serves_and_deploys_with_its_stored_files(tmp_path_factory, private_network, release):
    stored = json.loads((STORED / release / "setup.json").read_text("utf-8"))
    settings = {path: file["text"] for path, file in stored["files"].items() if path.startswith(("/etc/serf/", KEYRING))}
    with booted({"lb-1": "10.0.0.1"}, tmp_path_factory.mktemp("machines")) as (machine,):
        machine.must("sudo apt install -y ./cserf_*.deb busybox-static haproxy")
        machine.must("sudo systemctl stop serf && sudo rm /etc/serf/*.json")
        machine.write("/etc/systemd/system/web.service", APPLICATION)
        machine.write("/srv/web/index.html", "v1\n")
        machine.must("sudo install /dev/stdin /srv/release && sudo systemctl enable web", RELEASE_SCRIPT)
        restore(machine, stored["files"])
        machine.power_off()
        machine.boot()

        machine.wait("test $(curl -f http://10.0.0.1/) = v1")
        wait_status(machine, 0)
        assert "version v1 on 1 instance" in machine.must("sudo serf status")
        assert token_in(machine.must("sudo serf setup token"))[:KEY_END] == stored["token"][:KEY_END]
        check_access(machine, is_admitted=ACCESS in stored["files"])
        machine.must("sudo serf deploy -min-healthy=0 -settle=1s web v2")
        machine.wait("test $(curl -f http://10.0.0.1/) = v2")

        machine.must(stored["commands"])
        assert {path: machine.must(f"sudo cat {path}") for path in settings} == settings
        with unchanged(machine):
            machine.must(f"sudo serf setup cluster && {stored['commands']}")
        machine.wait("test $(curl -f http://10.0.0.1/) = v2 && grep stats.sock /var/lib/serf-proxy/web.cfg")
        assert '"proxy-failing"' not in past_findings(machine)
