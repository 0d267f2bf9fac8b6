"""`serf keys` refuses to lock a member out, except with -force or in a script that may have been written for Serf."""

import json
import subprocess

import pytest

from agents import OURS, SERF, run, wait_until
from terminal import run_on_a_terminal

OLD, NEW = "A" * 22 + "==", "B" * 21 + "A=="
AFTER_SETUP = ["unshare", "--mount", "sh", "-c", "mount -t tmpfs tmpfs /var/lib && mkdir -p /var/lib/serf-setup/etc/serf && "
               'touch /var/lib/serf-setup/etc/serf/cluster.json && exec "$@"', "sh"]


def with_keyring(cluster, name, program=OURS, keys=(OLD,), **options):
    path = cluster.new_path(name, ".keyring")
    path.write_text(json.dumps(keys), "ascii")
    return cluster.grow(program, name, f"-keyring-file={path}", profile="local", **options)


def install(agent):
    wait_until(lambda: agent.run("keys", f"-install={NEW}").returncode == 0, "all live members have the key")


def on_a_terminal(agent, *words):
    return run_on_a_terminal("keys", f"-rpc-addr={agent.rpc_address}", *words, stdout=subprocess.DEVNULL)


def after_setup(agent, *words):
    done = run(OURS, "keys", f"-rpc-addr={agent.rpc_address}", *words, launcher=AFTER_SETUP)
    return done.returncode, done.stderr


@pytest.mark.parametrize("keys, status", [(on_a_terminal, "left"), (after_setup, "left"), (on_a_terminal, "failed")])
def test_a_member_that_is_down_stops_a_rotation_until_it_is_pruned(cluster, keys, status):
    agent = with_keyring(cluster, "web-1")
    down = with_keyring(cluster, "web-2", join=[agent])
    down.leave() if status == "left" else down.kill()
    cluster.wait_status("web-2", status)
    install(agent)
    for step in f"-use={NEW}", f"-remove={NEW}":
        code, text = keys(agent, step)
        assert code == 1 and ": web-2;" in text and "force-leave -prune" in text and "-force" not in text
    assert keys(agent, "-force", f"-use={NEW}")[0] == 0
    assert agent.run("keys", f"-use={NEW}").returncode == 0, "any other script is not stopped"
    agent.cli("force-leave", "-prune", "web-2")
    wait_until(lambda: list(agent.statuses()) == ["web-1"], "web-2 is pruned")
    assert keys(agent, f"-remove={OLD}")[0] == 0


@pytest.mark.parametrize("keys", [on_a_terminal, after_setup])
def test_no_member_switches_to_a_key_until_one_that_missed_it_has_it_too(cluster, keys):
    agent = with_keyring(cluster, "web-1", keys=(OLD, NEW))  # Gossip could still bring -install to the next member.
    with_keyring(cluster, "web-2", join=[agent])
    code, text = keys(agent, f"-use={NEW}")
    assert code == 1 and "1 live member(s)" in text and "serf keys -install" in text
    assert agent.run("keys", f"-remove={NEW}").returncode == 0, "it has not become the primary key of any member"
    install(agent)
    assert keys(agent, f"-use={NEW}")[0] == 0


@pytest.mark.parametrize("configured, refused", [([OLD], ["use", "remove"]), ([OLD, NEW], ["remove"]), ([NEW, OLD], [])])
def test_a_member_that_would_restart_with_a_useless_encrypt_key_stops_a_rotation(cluster, configured, refused):
    agent = with_keyring(cluster, "web-1")
    install(agent)
    cluster.grow(OURS, "web-2", profile="local", join=[agent], config={"encrypt_key": ",".join(configured)})
    install(agent)
    for step, key in ("use", NEW), ("remove", OLD):
        code, text = on_a_terminal(agent, f"-{step}={key}")
        assert (code, ": web-2; give them a keyring_file" in text) == ((1, True) if step in refused else (0, False))
        agent.cli("keys", f"-{step}={key}")


def test_a_serf_agent_is_no_obstacle(cluster, hashicorp_serf):
    agent = with_keyring(cluster, "web-1")
    with_keyring(cluster, "web-2", SERF, join=[agent])
    install(agent)
    assert on_a_terminal(agent, f"-use={NEW}")[0] == 0
