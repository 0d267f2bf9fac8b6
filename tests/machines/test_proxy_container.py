"""The proxy in a container that allows no mounts, such as Podman's default one. systemd skips a unit's sandbox there."""

import pytest

from machine import installed
from proxy_machines import add_instance
from setup_steps import set_up

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.slow]


def test_the_proxy_starts_and_reloads_without_a_mount_namespace(tmp_path_factory, private_network):
    with installed({"web-1": "10.0.0.2"}, tmp_path_factory.mktemp("machines")) as (machine,):
        machine.boot(options=["--drop-capability=CAP_SYS_ADMIN", "--tmpfs=/run/lock"])
        machine.must("sudo apt install -y ./cserf_*.deb haproxy python3")
        set_up(machine, "cluster")
        add_instance(machine)
        set_up(machine, "proxy web")
        machine.must("sudo systemctl reload serf-proxy@web; curl -f http://10.0.0.2/")
