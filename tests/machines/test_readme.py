"""Takes the README's three machines from the package to a deploy, and judges by the requests of visitors."""

import fnmatch
import os
import re

import pytest

import namespace
from agents import REPOSITORY, wait_until
from machine import SERVER_TAR, installed, obstacle, on_each
from walkthrough import EXAMPLES, PUBLIC_ADDRESSES, Site, no_request_fails, passage

pytestmark = pytest.mark.unsharded


@pytest.fixture
def site(tmp_path_factory):
    if reason := namespace.enter() or obstacle(SERVER_TAR):
        (pytest.fail if os.environ.get("CI") else pytest.skip)(reason)
    with installed(PUBLIC_ADDRESSES, tmp_path_factory.mktemp("machines"), SERVER_TAR) as machines:
        for machine in machines:
            machine.set_network(f"Address={machine.address}/24", "Gateway=203.0.113.254")
            machine.write("/etc/apt/apt.conf.d/yes", 'APT::Get::Assume-Yes "true";\n')
            machine.boot()
        yield Site(machines)


def type_line(site, prompt, command):
    on_each([machine for machine in site.machines if prompt == "all" or fnmatch.fnmatch(machine.name, prompt)],
            lambda machine: site.type(machine, f"$ {command}\n"))


def next_answers(requests):
    first = requests.sent
    wait_until(lambda: len(requests.results) > first + 30, "further requests are answered")
    return {result.body.strip() for result in list(requests.results) if result.number >= first}


def test_the_readme_deploys_to_servers_with_only_public_addresses_and_no_request_fails(site):
    section = (REPOSITORY / "README.md").read_text("utf-8").partition("## On three machines")[2].partition("\n## ")[0]
    install, *steps, deploy = re.findall(r"(?m)^([\w*-]+)\$ +(.*)", section)
    site.follow(passage("production.md", "A sample application"))
    type_line(site, *install)
    type_line(site, "web-*", f"sudo install -D {EXAMPLES}/tarball /srv/web/release")
    for step in steps:
        type_line(site, *step)
    site.wait_healthy()

    first, second = site.webs
    with no_request_fails(site.lb.address) as requests:
        assert next_answers(requests) == {"v1"}
        type_line(site, *deploy)
        assert next_answers(requests) == {"v2"}

        first.power_off()
        first.boot()
        site.wait_healthy()
        assert "This machine is in maintenance" in first.journal()

        second.must("sudo serf setup service -remove web && sudo systemctl stop web")
        site.wait_serving(first.name)
        assert next_answers(requests) == {"v2"}
    assert second.name not in site.lb.must("sudo serf services -all web")
