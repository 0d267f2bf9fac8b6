"""The proxy of a machine whose seeds do not exist yet."""

import pytest

from machine import booted
from proxy_machines import add_instance

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]


def test_a_proxy_serves_the_local_instance_before_the_agent_has_joined(tmp_path_factory, private_network):
    with booted({"lb-1": "10.0.0.1"}, tmp_path_factory.mktemp("machines")) as (lb,):
        lb.must("sudo apt install -y ./cserf_*.deb haproxy python3 && serf keygen | sudo serf setup join -seeds=10.0.0.2")
        for options in ("", "-sticky"):
            assert "does not list the proxy" not in lb.must(f"sudo serf setup proxy {options} web")
        add_instance(lb)
        lb.wait("curl -fi http://10.0.0.1/ | grep serf-web=")
        lb.must("sudo serf info | grep -E 'not-joined|isolated'")
