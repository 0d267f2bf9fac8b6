"""What `serf setup` says when there is no space for another service's tag."""

import json
import shutil

import pytest

from machine import booted
from many_sites import SITES
from previous import previous_release
from setup_steps import KEYRING, form_cluster, refusal, set_up

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

BEFORE_LARGE_TAGS = "48fa0e0"
ANOTHER_SERVICE = "service customer-portal-staging-for-the-acceptance-tests 9000"


def declare(machine, names):
    machine.write("/etc/serf/many.json", json.dumps({"services": dict.fromkeys(names, 8000)}))
    machine.must(f"sudo systemctl reload serf; sudo serf wait -service={names[-1]}")


def test_setup_names_the_member_that_needs_an_upgrade_and_says_when_the_machine_is_full(tmp_path_factory, private_network):
    with booted({"web-1": "10.0.0.2"}, tmp_path_factory.mktemp("machines")) as (machine,):
        machine.must("sudo apt install -y ./cserf_*.deb")
        form_cluster(machine)
        shutil.copy(previous_release(BEFORE_LARGE_TAGS).path, machine.root / "srv/old-serf")
        machine.must(f"""sudo cp {KEYRING} /srv/keyring
            sudo systemd-run /srv/old-serf agent -node=old-1 -bind={machine.address}:7947 -rpc-addr=127.0.0.1:7400 \
                -keyring-file=/srv/keyring -retry-join={machine.address}:7946
            sudo serf wait -alive=2""")
        declare(machine, SITES[:12])
        error = refusal(machine, ANOTHER_SERVICE, undone=True)
        assert "old-1" in error and "upgrade it" in error

        machine.must("serf leave -rpc-addr=127.0.0.1:7400")
        machine.wait("sudo serf members -status=left | grep old-1")
        set_up(machine, ANOTHER_SERVICE)

        declare(machine, [f"customer-portal-{number:04}" for number in range(212)])
        error = refusal(machine, ANOTHER_SERVICE.replace("portal", "forums"))
        assert "too many services" in error and ".json" not in error
