"""The upgrade step for a drop-in that gives the agent a second runtime directory."""

import json

import pytest

from agents import REPOSITORY
from machine import SERVER_TAR, booted

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.slow]


def test_a_handler_gets_the_documented_paths_and_can_write_to_its_own(private_network, tmp_path_factory):
    handler = "query:note=touch /run/serf/seen && echo $RUNTIME_DIRECTORY"
    with booted({"first": "10.0.0.1"}, tmp_path_factory.mktemp("machines"), SERVER_TAR) as (machine,):
        machine.write("/etc/systemd/system/serf.service.d/own.conf", "[Service]\nRuntimeDirectory=serf\n")
        machine.write("/etc/serf/own.json", json.dumps({"bind": "127.0.0.1", "event_handlers": [handler]}))
        machine.must("sudo apt install -y ./cserf_*.deb")
        responses = json.loads(machine.must("serf query -format=json -until-complete -timeout=30s note"))["Responses"]
    (paths,) = responses.values()
    assert paths.strip() == "/run/cserf:/run/serf"
    assert f"`{paths.strip()}`" in (REPOSITORY / "docs/upgrading.md").read_text("utf-8")
