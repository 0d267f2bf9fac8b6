"""A machine that `serf setup` takes into another cluster counts as new. One that returns to its own keeps its stamps."""

import contextlib
import ctypes
import json
import os
import struct

import pytest

from agents import wait_until
from machine import booted, on_each
from setup_steps import KEYRING, form_cluster, fresh_site, refusal, set_up, start_application

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

ADDRESSES = {"web-1": "10.0.0.2", "web-2": "10.0.0.3"}
VERSIONS = "/var/lib/serf/snapshot.versions"
LEAVE = f"sudo systemctl stop serf && sudo rm -f {KEYRING} /var/lib/serf/snapshot"
NEW = "count as new"
STAGING = {"web": "experiment", "stamp:web": "99999999999999", "complete:web": "experiment"}


@pytest.fixture(scope="module")
def machines(tmp_path_factory, private_network):
    with booted(ADDRESSES, tmp_path_factory.mktemp("machines")) as machines:
        on_each(machines, lambda machine: machine.must("sudo apt install -y busybox-static nftables"))
        yield machines


@pytest.fixture
def pair(machines):
    return fresh_site(machines).machines


def declare(machine):
    machine.must("sudo tee /srv/web/release", "#!/bin/sh\necho $1 >/srv/web/index.html\n")
    start_application(machine)
    set_up(machine, "service -deploy=/srv/web/release web http://127.0.0.1:8000/")


def deploy(machine, version):
    machine.must(f"sudo serf deploy -min-healthy=0 -settle=0s web {version}")


def saved(machine, path=VERSIONS):
    return json.loads(machine.must(f"sudo cat {path}"))


def save(machine, entries, path=VERSIONS):
    machine.must(f"sudo -u _cserf tee {path}", json.dumps(entries))


def wait_discovered(*machines):
    expected = sorted(f"{machine.address}:8000" for machine in machines)
    wait_until(lambda: ((seen := sorted(machines[0].run("sudo serf services web").stdout.split())) == expected, seen),
               f"discovery has {expected}")


@contextlib.contextmanager
def changes_in(directory):
    """Yields a list that afterward has the names of the files that were replaced or removed, in that order."""
    moved_to, deleted, header = 0x80, 0x200, struct.Struct("12xI")  # see inotify(7)
    libc, names = ctypes.CDLL(None), []
    with open(libc.inotify_init1(os.O_NONBLOCK), "rb") as events:
        assert libc.inotify_add_watch(events.fileno(), bytes(directory), moved_to | deleted) >= 0
        yield names
        while event := events.read(header.size):
            names.append(events.read(*header.unpack(event)).rstrip(b"\0").decode())


def test_a_machine_that_follows_the_advice_to_move_gets_the_release_of_its_new_cluster(pair):
    production, moved = pair
    token = form_cluster(production)
    form_cluster(moved)
    on_each(pair, declare)
    deploy(production, "stable")
    deploy(moved, "experiment")
    moved.must(refusal(moved, "join", token).splitlines()[-1])
    assert NEW in set_up(moved, "join", token)
    production.wait("sudo serf members | grep stamp:web=0:outdated")
    wait_discovered(production)
    deploy(moved, "-catch-up")
    wait_discovered(production, moved)
    assert [production.must(f"curl -f http://{each.address}:8000/") for each in pair] == ["stable\n"] * 2


def test_a_machine_that_moves_does_not_bring_its_cron_jobs_along(pair):
    production, moved = pair
    token = form_cluster(production)
    form_cluster(moved)
    production.must("sudo serf run -if-owner backup -- true")
    assert moved.run("sudo serf run -if-owner experiment -- false").returncode == 1
    moved.must(refusal(moved, "join", token).splitlines()[-1])
    assert NEW not in set_up(moved, "join", token)
    moved.wait("sudo serf status | grep backup")
    assert not [machine.name for machine in pair if "experiment" in machine.run("sudo serf status").stdout]


def test_every_setup_that_brings_a_new_key_drops_the_stamps(pair):
    production, moved = pair
    token = form_cluster(production)
    form_cluster(moved)
    for arguments in "cluster", f"join -seeds={production.address}:7999", f"join -seeds={production.address}":
        moved.must("sudo systemctl stop serf && sudo systemctl reset-failed")
        save(moved, STAGING)
        moved.must(f"sudo systemctl start serf && sudo rm {KEYRING}")
        assert NEW in set_up(moved, arguments, token)
        assert saved(moved) == {}


def test_a_setup_that_is_undone_restores_the_stamps_and_its_retry_drops_them(pair):
    production, moved = pair
    token = form_cluster(production)
    form_cluster(moved)
    moved.must(LEAVE)
    save(moved, STAGING)
    start_application(moved, "7374")  # the agent's HTTP port
    with changes_in(moved.root / "var/lib/serf") as names:
        refusal(moved, "join", token, undone=True)
    # Wherever setup is killed, the new key and the old stamps are never there together.
    stamps, key = os.path.basename(VERSIONS), os.path.basename(KEYRING)
    assert [name for name in names if name in (stamps, key)] == [stamps, key, key, stamps]
    assert saved(moved) == STAGING
    moved.must("sudo systemctl stop app7374")
    set_up(moved, "join", token)
    assert saved(moved) == {}


def test_a_machine_that_stays_in_its_cluster_keeps_its_stamps(pair):
    first, second = pair
    form_cluster(first, second)
    on_each(pair, declare)
    wait_discovered(*pair)
    deploy(first, "stable")
    before = saved(second)
    key = first.must("serf keygen")
    for step in "install", "use":
        first.must(f"sudo serf keys -{step}=-", key)
    token = set_up(first, "token")
    for preparation, arguments in (("true", "cluster"), ("sudo systemctl stop serf", f"join -seeds={first.address}:7999"),
                                   (LEAVE, "join")):
        second.must(preparation)
        assert NEW not in set_up(second, arguments, token)
        assert saved(second) == before
    second.must(LEAVE)
    save(second, {**before, "stamp:api": before["stamp:web"], "complete:api": "experiment"})
    assert NEW in set_up(second, f"join -seeds={first.address}", token)
    assert saved(second) == before
    wait_discovered(*pair)


def test_stamps_at_other_paths_are_found_but_root_writes_only_in_the_state_directory(pair):
    machine, beside_tags, elsewhere = pair[0], "/var/lib/serf/tags.versions", "/var/lib/serf/own/snapshot.versions"
    machine.must(f"{LEAVE}; echo mine | sudo tee /srv/mine; sudo -u _cserf mkdir /var/lib/serf/own")
    machine.must(f"sudo -u _cserf ln -s /srv/mine {VERSIONS}")
    machine.must("sudo tee /etc/serf/local.json",
                 json.dumps({"tags_file": "/var/lib/serf/tags", "snapshot_path": "/var/lib/serf/own/snapshot"}))
    for path in beside_tags, elsewhere:
        save(machine, STAGING, path)
    assert f"{elsewhere} records deploys" in refusal(machine, "cluster")
    machine.must(f"sudo rm {elsewhere}")
    set_up(machine, "cluster")
    assert saved(machine, beside_tags) == {} and machine.must("cat /srv/mine") == "mine\n"
