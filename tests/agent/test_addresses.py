"""Addresses have the same syntax everywhere: in flags, files, environment variables, commands and joins."""

import json
import socket
import subprocess

import pytest

from agents import OURS, environment, next_host, run, wait_until

IP_FREEBIND = 15  # of <linux/in.h>: the machine does not have the address yet

WRONG = {
    "10.0.0.1:65536": "invalid port",
    "10.0.0.1:-1": "invalid port",
    "10.0.0.1:no-such-service": "unknown port",
    "[::1": "missing ']' in address",
    "[::1]80": "missing port in address",
    "a]:1": "unexpected bracket in address",
    "10.0.0.1:5:6": "too many colons in address; write host:port, and an IPv6 address in brackets",
    "http://10.0.0.1:7946/": "too many colons in address; leave out http:// and write 10.0.0.1:7946",
}
FLAGS = ["-bind", "-advertise", "-rpc-addr", "-http-addr", "-join"]
KEYS = ["bind", "advertise", "rpc_addr", "http_addr"]


def start(*flags, env=None):
    """Runs an agent that is expected to exit by itself."""
    host = next_host()
    return run(OURS, "agent", "-node=x", f"-rpc-addr={host}:7373", *flags, env=env)


def says(done, reason):
    return done.returncode == 1 and reason in done.stdout + done.stderr


@pytest.mark.parametrize("text", WRONG)
def test_an_invalid_address_gives_the_same_error_everywhere(text, tmp_path):
    reason, heard = WRONG[text], {}
    for flag in FLAGS:
        bind = [] if flag == "-bind" else [f"-bind={next_host()}"]
        heard[flag] = start(*bind, f"{flag}={text}")
    for key in KEYS:
        file = tmp_path / f"{key}.json"
        file.write_text(json.dumps({key: text}), "utf-8")
        bind = [] if key == "bind" else [f"-bind={next_host()}"]
        heard[key] = run(OURS, "agent", "-node=x", *bind, f"-config-file={file}")
    heard["variable"] = start(env=environment(SERF_AGENT_BIND=text))
    heard["members"] = run(OURS, "members", f"-rpc-addr={text}")
    heard["health"] = run(OURS, "health", f"-http-addr={text}")
    assert not {door: done for door, done in heard.items() if not says(done, reason)}


@pytest.mark.parametrize("text", WRONG)
def test_check_config_reports_an_unusable_join_address(text):
    done = run(OURS, "agent", "-check-config", "-retry-join=10.0.0.1", f"-retry-join={text}")
    assert f"'{text}' in retry_join cannot be joined: " in done.stdout + done.stderr
    assert WRONG[text] in done.stdout + done.stderr


@pytest.mark.parametrize("text", WRONG)
def test_the_join_command_gives_the_same_error(cluster, text):
    agent = cluster.agent(OURS)
    done = run(OURS, "join", f"-rpc-addr={agent.rpc_address}", text)
    assert says(done, WRONG[text]), done


def test_join_accepts_every_address_form(cluster):
    peer, first = cluster.agent(OURS), cluster.agent(OURS)
    for text in ["{0}", "{0}:7946", "{0}:", "[{0}]", "[{0}]:7946", "{1}/{0}", "{1}/{0}:7946",
                 " {0}:7946\n", "{0}:+07946", "::ffff:{0}", "[::ffff:{0}]:7946"]:
        done = run(OURS, "join", f"-rpc-addr={first.rpc_address}", text.format(peer.host, peer.name))
        assert "by contacting 1 nodes" in done.stdout, (text, done)


def test_a_port_may_be_the_name_of_a_service(cluster):
    peer = cluster.prepare(OURS, "peer")
    peer.port = "http"
    peer.start()
    first = cluster.agent(OURS)
    done = run(OURS, "join", f"-rpc-addr={first.rpc_address}", f"{peer.host}:http")
    assert "by contacting 1 nodes" in done.stdout, done
    assert f"{peer.host}:80 " in run(OURS, "members", f"-rpc-addr={first.rpc_address}").stdout


@pytest.fixture
def machine(private_network):
    """Replaces the machine's address with a new one."""
    given = []

    def change_to(address):
        while given:
            subprocess.run(["ip", "address", "del", f"{given.pop()}/24", "dev", "lo"], check=True)
        if address:
            subprocess.run(["ip", "address", "add", f"{address}/24", "dev", "lo", "label", "lo:s"], check=True)
            given.append(address)
    yield change_to
    change_to(None)


@pytest.mark.parametrize("flags", [[], ["-iface=lo:s"]], ids=["every address", "interface"])
def test_an_agent_follows_the_address_that_it_chose_itself(cluster, machine, flags):
    machine("10.5.0.1")
    agent = cluster.agent(OURS, "first", *flags, host="0.0.0.0")
    machine("10.5.0.2")
    agent.wait_log(r"\[INFO\] agent: The address of this machine is 10\.5\.0\.2 now: advertising it in place of "
                   r"10\.5\.0\.1")
    assert agent.members()["first"]["addr"] == "10.5.0.2:7946"
    cluster.agent(OURS, "second", join=["10.5.0.2:7946"], port=7950, rpc_port=7374)
    wait_until(lambda: "second" in agent.members(), "the newcomer is known")


def test_an_agent_that_cannot_follow_its_address_says_why(cluster, machine):
    machine("10.5.0.1")
    agent = cluster.agent(OURS, "first", "-iface=lo:s", host="0.0.0.0")
    with socket.socket() as taken:
        taken.setsockopt(socket.SOL_IP, IP_FREEBIND, 1)
        taken.bind(("10.5.0.3", 7946))
        machine("10.5.0.3")
        agent.wait_log(r"\[ERR\] agent: The address of this machine is 10\.5\.0\.3 now, but this member still uses "
                       r"10\.5\.0\.1, .* address already in use; restart the agent")


def test_a_member_that_advertises_the_address_of_another_one_is_warned_of(cluster):
    first = cluster.agent(OURS, "first")
    cluster.agent(OURS, "second", f"-advertise={first.address}", join=[first])
    first.wait_log(rf"\[WARN\] agent: Member second advertises the address of this member, {first.address}, ")
