"""The promises of docs/guarantees.md for setup and the installation, on a machine whose disk fills up or loses power."""

import contextlib
import shutil

import pytest

from machine import SERVER_TAR, USER, installed
from machine_disks import cut_power, root_on_image
from release_archive import ARCHIVE_NAME, built_archive
from setup_steps import FILES, KEYRING, UNITS, set_up

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.slow]

INSTALL = {"package": "sudo dpkg -i cserf_*.deb", "archive": f"sudo tar -C /usr -xf {ARCHIVE_NAME}"}
INSTALLED_FILES = "find /usr -path '*serf*' -type f -exec cksum {} + | sort; id _cserf"
SANDBOXED = "grep -q 'NoNewPrivs:.1' /proc/$(systemctl show --property=MainPID --value serf)/status"
AS_AT_BOOT = "sudo sh -ec 'systemctl daemon-reload; systemctl reset-failed; systemctl is-enabled serf; systemctl restart serf'"
ENOUGH_BLOCKS = 64


@contextlib.contextmanager
def machine_with(route, directory, kind="ext4"):
    """Yields a machine on which cserf has just been installed, and its disk."""
    with installed({"web-1": "10.0.0.2"}, directory, SERVER_TAR) as (machine,):
        if route == "archive":
            shutil.copy(built_archive(), machine.root / "home" / USER)
        with root_on_image(machine, kind) as disk:
            machine.must("sudo apt install -y haproxy; sudo systemctl disable --now haproxy")
            disk.sync()
            machine.must(INSTALL[route])
            yield machine, disk


@pytest.fixture
def directory(tmp_path_factory, private_network):
    return tmp_path_factory.mktemp("machines")


@contextlib.contextmanager
def systemctl_that(machine, verb, script):
    """The first call of systemctl with this verb runs the script, which must exit."""
    path = "/usr/local/bin/systemctl"
    machine.write(path, f'#!/bin/sh\nif [ "$1" = {verb} ] && mkdir /run/called; then {script}; fi\n'
                        'exec /usr/bin/systemctl "$@"\n')
    machine.must(f"sudo chmod 755 {path}")
    yield
    machine.must(f"sudo rm -r /run/called {path}")


def gossip_addresses(machine):
    return machine.must("ss -Hltn sport = 7946 | awk '{print $4}'").split()


def assert_protected(machine):
    if gossip_addresses(machine) not in ([], ["127.0.0.1:7946"]):
        assert "encrypted = true" in machine.must(f"{SANDBOXED}; sudo serf info")


@pytest.mark.parametrize("route", INSTALL)
def test_a_setup_that_runs_out_of_space_at_any_step_never_opens_the_agent_and_can_be_repeated(directory, route):
    places = "/etc/serf /etc/systemd/system /var/lib/serf /var/lib/serf-setup"
    with machine_with(route, directory) as (machine, disk):
        machine.must(f"sudo tar --ignore-failed-read -cf before.tar {places}")
        for blocks in range(ENOUGH_BLOCKS):
            disk.fill(blocks)
            done = machine.run("sudo serf setup cluster")
            assert_protected(machine)
            if done.returncode == 0:
                break
            assert "no space left" in done.stderr.lower(), done
            disk.free()
            machine.run(AS_AT_BOOT)
            assert_protected(machine)
            assert "web-1 is at 10.0.0.2:7946" in set_up(machine, "cluster")
            assert_protected(machine)
            machine.must(f"sudo systemctl stop serf; sudo rm -r {places}; sudo tar -C / -xf before.tar")
            machine.run(AS_AT_BOOT)
        assert blocks > 0 and done.returncode == 0


def test_an_undo_on_a_disk_that_has_filled_up_meanwhile_keeps_the_key(directory):
    with machine_with("package", directory) as (machine, disk):
        disk.fill(ENOUGH_BLOCKS)
        with systemctl_that(machine, "restart", "for _ in 1 2; do dd if=/dev/zero bs=4k >>/filler; sync -f /; done; exit 1"):
            assert "could not be undone" in machine.run("sudo serf setup cluster").stderr
        assert gossip_addresses(machine) == ["10.0.0.2:7946"]
        assert_protected(machine)


@pytest.mark.parametrize("route, kind", [("package", "xfs"), ("archive", "ext4")])
def test_what_each_command_has_reported_as_done_survives_a_power_cut(directory, route, kind):
    with machine_with(route, directory, kind) as (machine, disk):
        def assert_survives():
            state = f"{FILES}; {INSTALLED_FILES}; {UNITS}"
            before = machine.must(state)
            cut_power(machine, disk)
            assert machine.must(state) == before
            machine.must("sudo serf members | grep alive")

        if route == "package":
            assert_survives()
        set_up(machine, "cluster")
        assert_survives()
        key = machine.must(f"sudo cut -d '\"' -f 2 {KEYRING}")
        machine.must("sudo install -D /bin/echo /srv/release")
        for command in ("service -deploy=/srv/release -port=8000 web true", "proxy web", "proxy -remove web",
                        "service -remove web", "join -seeds=10.0.0.2"):
            set_up(machine, command, key)
            assert_survives()
            machine.must("cmp /bin/echo /srv/release")
            if command == "proxy web":
                machine.wait("curl -si http://127.0.0.1/ | grep '^HTTP/1.1 503'")


def test_a_change_that_was_killed_can_be_finished_reverted_or_purged(directory):
    with machine_with("package", directory) as (machine, _):
        def kill_at(verb, arguments, before="true"):
            with systemctl_that(machine, verb, f"{before}; kill -KILL $(cat /run/setup.pid); exit 1"):
                assert machine.run(f"sudo sh -c 'echo $$ >/run/setup.pid; exec serf setup {arguments}'").returncode not in (0, 1)

        kill_at("daemon-reload", "cluster")
        set_up(machine, "cluster")
        machine.must(SANDBOXED)
        kill_at("restart", "cluster -bind=10.0.0.2:7000")
        assert "is at 10.0.0.2:7000" in set_up(machine, "cluster -bind=10.0.0.2:7000")

        set_up(machine, "service -port=8000 web true")
        for port in 8000, 8001:
            kill_at("reload", "service -port=8001 web true", 'systemctl "$@"')
            assert f"published at 10.0.0.2:{port}" in set_up(machine, f"service -port={port} web true")
        kill_at("reload", "service -remove web", 'systemctl "$@"')
        machine.wait("! sudo serf members | grep svc:web")
        set_up(machine, "service -remove web")
        assert "web is healthy" in set_up(machine, "service web true")

        kill_at("reload", "service api true")
        machine.must("sudo dpkg --purge cserf; test ! -e /etc/serf")


def test_the_package_fails_if_it_cannot_enable_the_agent_but_not_if_that_is_unwanted(directory):
    with machine_with("package", directory) as (machine, _):
        machine.must(f"sudo systemctl disable serf; {INSTALL['package']}; sudo dpkg --purge cserf")
        with systemctl_that(machine, "--root=/", "exit 1"):
            done = machine.run(INSTALL["package"])
        assert done.returncode == 1 and "cannot enable" in done.stderr
        machine.must("sudo dpkg --configure cserf; systemctl is-enabled serf")
        assert gossip_addresses(machine) == ["127.0.0.1:7946"]

        machine.write("/etc/systemd/system-preset/10-local.preset", "disable serf.service\n")
        for choice in ("true", "sudo systemctl mask serf"):
            machine.must(f"sudo dpkg --purge cserf; {choice}; {INSTALL['package']}; ! systemctl is-enabled serf")
