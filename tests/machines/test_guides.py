"""Runs the commands of the general guides on a machine that `serf setup` has made, as a user who has sudo."""

import json
import re

import pytest

from agents import REPOSITORY
from machine import booted
from manual import code_block
from setup_steps import set_up
from walkthrough import Site

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]


@pytest.fixture(scope="module")
def machine(tmp_path_factory, private_network):
    with booted({"web-1": "10.0.0.5"}, tmp_path_factory.mktemp("machines")) as (machine,):
        machine.must("sudo apt install -y ./cserf_*.deb busybox-static procps")
        set_up(machine, "cluster")
        set_up(machine, "service web 8080")
        yield machine


def page(name):
    return (REPOSITORY / "docs" / name).read_text("utf-8")


def test_the_dns_guide_turns_dns_on(machine):
    Site([machine]).follow(page("dns.md").partition("$ dig")[0] + "```\n", [machine])
    machine.wait("busybox nslookup -type=a web.service.serf 127.0.0.1:7375 | grep 10.0.0.5")


def test_the_events_guide_adds_a_handler_that_works_in_the_sandbox(machine):
    machine.write("/etc/serf/handlers.json", (REPOSITORY / "examples/handlers.json").read_text("utf-8"))
    for command in "reload serf", "event set-log-level":
        Site([machine]).type(machine, code_block("events.md", command))
    assert "Response from 'web-1': up" in machine.must(code_block("events.md", "query uptime").splitlines()[0][2:])


def test_the_api_guide_reaches_the_socket(machine):
    function = code_block("http-api.md", "api()")[2:]
    requests = re.findall(r"(?m)^\$ (api (?!.*(?:watch|response/)).*)", page("http-api.md").partition("## Errors")[0])
    printed = [machine.must(f"{function}{request} --fail") for request in requests]
    assert "web-1" in json.dumps(printed)


def test_a_check_can_be_changed_in_the_file_that_the_guide_names(machine):
    check = {"check": {"url": "http://127.0.0.1:8000/", "interval": "1s", "timeout": "4s", "failure_threshold": 1}}
    machine.write("/etc/serf/service-web.json", json.dumps({"services": {"web": {"port": 8080, **check}}}))
    machine.must("sudo systemctl reload serf")
    machine.wait("sudo serf services -all web | grep failing")
    assert "Kept /etc/serf/service-web.json" in set_up(machine, "service web 8080")
