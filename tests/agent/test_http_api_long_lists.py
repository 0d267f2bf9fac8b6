"""Member lists that are too long for a socket's buffer, on /v1/members and /v1/watch."""

import json
import signal
import socket

import pytest

import protocol
from agents import OURS, TIMEOUT_S, wait_until
from http_api import Api
from past import peak_bytes

NAMES = [f"pod-{number}" for number in range(1000)]


def announce(agent, names, version):
    meta = b"\xff" + protocol.pack({"version": str(version), **{f"svc:service-{number}": "80:passing" for number in range(8)}})
    protocol.exchange(agent, protocol.push_pull([protocol.node_state(name, "127.9.9.9", version, meta=meta) for name in names]))
    api = Api(agent)
    wait_until(lambda: len(api.ok("GET", f"/v1/members?tag=version={version}")["members"]) == len(names), "the agent lists them")


@pytest.fixture
def agent(cluster):
    """With this profile, the members that do not exist stay alive for minutes."""
    agent = cluster.agent(OURS, "a", profile="wan", log_level="warn", config={"enable_compression": False})
    announce(agent, NAMES, 1)
    return agent


def request(target, version="1.1"):
    return f"GET {target} HTTP/{version}\r\nHost: localhost\r\nAuthorization: Bearer x\r\n\r\n".encode()


def answer_to(agent, requests, half_close):
    with socket.create_connection((agent.host, agent.rpc_port), TIMEOUT_S) as client:
        client.sendall(requests)
        if half_close:
            client.shutdown(socket.SHUT_WR)
        return client.makefile("rb").read()


def names_in(answer):
    """Returns the names of each list in a raw answer."""
    lines = [line.removeprefix(b"data: ") for line in answer.splitlines() if b'"members":' in line]
    return [[member["name"] for member in json.loads(line)["members"]] for line in lines]


@pytest.mark.unsanitized
@pytest.mark.parametrize("path", ["/v1/watch", "/v1/members"])
def test_256_clients_with_different_filters_share_the_memory_for_the_list(agent, path):
    api, before = Api(agent), peak_bytes(agent)
    connections = [api.connect() for _ in range(256)]
    for connection in connections:
        connection.connect()
    agent.process.send_signal(signal.SIGSTOP)  # so that it finds all requests at once
    for number, connection in enumerate(connections):
        connection.request("GET", f"{path}?tag=version=1|x{number}", headers={"Authorization": "Bearer x"})
    agent.process.send_signal(signal.SIGCONT)
    for response in [connection.getresponse() for connection in connections]:
        line = next(line for line in response if b'"members":' in line)
        assert line.count(b'"name":"pod-') == len(NAMES)
    assert peak_bytes(agent) - before < 24 << 20  # which leaves 32 MiB for the sockets


@pytest.mark.sanitized_in_ci
def test_a_list_shows_one_moment_and_later_changes_follow_it(agent):
    api = Api(agent)
    watcher, response = api.watch(), api.start("GET", "/v1/members", connection=api.connect())
    api.watch().close()
    changed = [NAMES[0], NAMES[-1]]
    announce(agent, changed, 2)
    api.ok("POST", "/v1/event/later")
    for listed in watcher.next("members"), json.load(response):
        assert [member["tags"]["version"] for member in listed["members"] if member["name"] != "a"] == ["1"] * len(NAMES)
    assert {watcher.next()["member"]["name"] for _ in changed} == set(changed)
    assert watcher.next()["name"] == "later"


@pytest.mark.sanitized_in_ci
def test_a_list_is_complete_and_in_order_before_the_next_response_or_the_end_of_the_connection(agent):
    names = ["a", *NAMES]
    assert names_in(answer_to(agent, request("/v1/members", "1.0"), half_close=False)) == [names]
    assert names_in(answer_to(agent, request("/v1/members") * 3, half_close=True)) == [names] * 3
    for version in "1.0", "1.1":
        assert names_in(answer_to(agent, request("/v1/watch", version), half_close=True)) == [names[::-1]]
