"""A burst of requests does not keep an agent from its gossip socket.

The tests need no clock. While the agent is stopped, it gets the requests, and then a datagram about a new member. Its last
response lists that member only if it has read the datagram in the middle of the burst."""

import http.client
import signal
import socket
from contextlib import ExitStack, closing, contextmanager

import pytest

import protocol
from agents import OURS, TIMEOUT_S, process_state, wait_until, wait_until_it_has_slept
from dns_client import announce, fake_host
from rpc import RpcClient

MEMBERS, REQUESTS = 2000, 200
PATH, HEADERS = "/v1/members?tag=role=new", {"Authorization": "Bearer any"}


@pytest.fixture(name="agent")
def _agent(cluster):
    agent = cluster.agent(OURS, "busy", log_level="warn", config={"suspicion_time": "1h"})
    announce(agent, MEMBERS, {"role": "web"})
    return agent


@contextmanager
def followed_by_a_datagram(agent):
    wait_until_it_has_slept(agent.process.pid)
    agent.process.send_signal(signal.SIGSTOP)
    try:
        wait_until(lambda: process_state(agent.process.pid) == "T", "the agent has stopped")
        yield
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as peer:
            alive = protocol.alive("newcomer", fake_host(MEMBERS), meta=b"\xff" + protocol.pack({"role": "new"}))
            peer.sendto(alive, (agent.host, agent.port))
    finally:
        agent.process.send_signal(signal.SIGCONT)


def connect(agent):
    """Returns a connection that the agent has accepted."""
    client = http.client.HTTPConnection(agent.host, agent.rpc_port, timeout=TIMEOUT_S)
    client.request("GET", PATH, headers=HEADERS)
    response = client.getresponse()
    assert response.status == 200 and b"newcomer" not in response.read()
    return closing(client)


def test_gossip_is_read_between_pipelined_http_requests(agent):
    request = f"GET {PATH} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer any\r\n\r\n".encode()
    with connect(agent) as client, client.sock.makefile("rb") as stream:
        with followed_by_a_datagram(agent):
            client.sock.sendall(request * REQUESTS)
            client.sock.shutdown(socket.SHUT_WR)
        responses = stream.read().split(b"HTTP/1.1 200 ")[1:]
    assert len(responses) == REQUESTS and b"newcomer" in responses[-1]


def test_gossip_is_read_between_pipelined_rpc_requests(agent):
    requests = [protocol.pack({"Command": "members-filtered", "Seq": number}) + protocol.pack({"Tags": {"role": "new"}})
                for number in range(REQUESTS)]
    with RpcClient(agent) as client:
        with followed_by_a_datagram(agent):
            client.socket.sendall(b"".join(requests))
        responses = [(client.reader.value()["Seq"], client.reader.value()["Members"]) for _ in requests]
    assert [number for number, _ in responses] == list(range(REQUESTS))
    assert [member["Name"] for member in responses[-1][1]] == [b"newcomer"]


def test_gossip_is_read_between_the_requests_of_many_clients(agent):
    with ExitStack() as stack:
        clients = [stack.enter_context(connect(agent)) for _ in range(REQUESTS)]
        with followed_by_a_datagram(agent):
            for client in clients:
                client.request("GET", PATH, headers=HEADERS)
        responses = [client.getresponse().read() for client in clients]
    assert any(b"newcomer" in response for response in responses)
