"""A cluster that was copied from the walkthrough of 0.8.0 is upgraded from the last release's package, moved to
`serf setup` and rolled back, as the changelog describes it."""

import shutil
import subprocess

import pytest

from agents import REPOSITORY
from machine import USER, booted
from manual import code_block
from previous import previous_package
from walkthrough import ADDRESSES, Site, no_request_fails, passage

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

RELEASE_SCRIPT = '#!/bin/sh -e\ntest -d "/srv/web/$1"\nln -sfn "$1" /srv/web/current\nsystemctl reload-or-restart web\n'


def install(site, directory):
    steps = code_block("upgrading.md", "try-restart").replace("./dist", f"-y --allow-downgrades ./{directory}")
    for machine in site.machines:
        site.type(machine, steps.replace("backup", "serf-render") if machine is site.lb else steps)
        site.lb.wait("test $(grep -c 'server web' /etc/haproxy/haproxy.cfg) = 2")


def deploy(site, command, version):
    site.lb.must(f"sudo serf {command} {version}")
    site.wait_versions(version, version)


def test_copied_recipes_survive_the_upgrade_and_can_be_replaced_and_restored(tmp_path_factory, private_network):
    old_package = previous_package()
    old_page = subprocess.run(["git", "show", "a4d1bbc:docs/production.md"], cwd=REPOSITORY, capture_output=True, text=True,
                              check=False).stdout
    if not old_page:
        pytest.skip("this clone does not have the whole history")
    with booted(ADDRESSES, tmp_path_factory.mktemp("machines")) as machines:
        site = Site(machines)
        for machine in machines:
            machine.must("mkdir new && mv *.deb new")
            shutil.copy(old_package, machine.root / "home" / USER)
        # Without reading a POST's body, the application would reset some connections.
        old_page = old_page.replace("    return [", '    environ["wsgi.input"].read()\n    return [')
        site.follow(old_page.partition("## Set up alerts")[0])

        with no_request_fails():
            install(site, "new")
            deploy(site, "query -service=web -rolling deploy", "v1")
        for machine in machines:
            assert machine.run("systemctl is-enabled serf-drain; systemctl is-active serf-drain").stdout == "disabled\ninactive\n"
            assert "serf.json sets retry_join" in machine.run("sudo serf setup cluster").stderr

        for web in site.webs:
            web.must("sudo install /dev/stdin /srv/web/release", RELEASE_SCRIPT)
        site.follow(passage("older-releases.md", "Move from copied recipes to `serf setup`"))
        with no_request_fails():
            deploy(site, "deploy web", "v2")
        site.lb.must("sudo serf setup token")

        site.follow(passage("older-releases.md", "Roll back to 0.8.0"))
        site.lb.wait("test $(grep -c 'server web' /etc/haproxy/haproxy.cfg) = 2")
        with no_request_fails():
            install(site, ".")
            deploy(site, "query -service=web -rolling deploy", "v1")
