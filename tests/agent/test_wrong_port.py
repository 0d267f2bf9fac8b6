"""An agent has a gossip port, an RPC port and an HTTP port. A client that picks the wrong one is told which is
which."""

import json
import socket
import threading
import urllib.error
import urllib.request

import pytest

from agents import OURS, TIMEOUT_S, environment, next_host, run
from http_api import Api
from http_endpoints import Http


@pytest.fixture
def agent(cluster):
    agent = cluster.prepare(OURS, "web-1", profile="local")
    agent.extra.append(f"-http-addr={agent.host}")
    return agent.start()


@pytest.fixture
def greeter():
    """A service that sends a banner first, as SSH and mail servers do."""
    with socket.create_server((next_host(), 0)) as server:
        def serve():
            while True:
                try:
                    peer, _ = server.accept()
                except OSError:
                    return
                with peer:
                    peer.recv(1)
                    peer.sendall(b"220 mail.example ESMTP\r\n")
                    peer.shutdown(socket.SHUT_WR)
                    while peer.recv(4096):
                        pass
        threading.Thread(target=serve, daemon=True).start()
        yield "{}:{}".format(*server.getsockname())
        server.shutdown(socket.SHUT_RDWR)


COMMANDS = [["members"], ["info"], ["event", "x"], ["query", "x"], ["join", "x"], ["leave"],
            ["force-leave", "x"], ["keys", "-list"], ["monitor"], ["reachability"], ["rtt", "x"],
            ["tags", "-delete=x"]]


@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command[0])
def test_a_command_at_another_port_names_the_right_one(agent, command):
    for port, what in ((7946, "as the gossip port"), (7374, "speaks HTTP")):
        done = run(OURS, command[0], f"-rpc-addr={agent.host}:{port}", *command[1:])
        assert (done.returncode, done.stdout) == (
            1, "Error connecting to Serf agent: client closed\n")
        assert f"{agent.host}:{port}" in done.stderr and what in done.stderr
        assert "rpc_addr, 7373 by default" in done.stderr
    assert agent.running


def test_a_variable_with_another_port_is_named(agent):
    done = run(OURS, "members", env=environment(SERF_RPC_ADDR=f"{agent.host}:7946"))
    assert "SERF_RPC_ADDR" in done.stderr


def test_a_url_is_rejected_as_an_address(agent):
    for words in (["members", f"-rpc-addr=http://{agent.host}:7373"],
                  ["join", f"-rpc-addr={agent.rpc_address}", f"http://{agent.host}"]):
        done = run(OURS, *words)
        assert done.returncode == 1 and "leave out http://" in done.stdout


def test_the_banner_of_another_service_is_quoted(agent, greeter):
    done = run(OURS, "members", f"-rpc-addr={greeter}")
    assert '"220 mail.example ESMTP"' in done.stderr and "7373" in done.stderr
    done = agent.run("join", greeter)
    assert done.returncode == 1 and "7946" in done.stdout


def test_a_join_at_another_port_names_the_right_one(cluster, agent):
    joiner = cluster.agent(OURS, "web-2", profile="local")
    for port in (7373, 7374):
        done = joiner.run("join", f"{agent.host}:{port}")
        assert done.returncode == 1
        assert "members answer on the port of bind, 7946 by default" in done.stdout
    joiner.wait_log(r"error joining: .*7373: EOF; members answer on the port of bind")
    agent.wait_log(r"agent.ipc: .* speaks gossip, and this port \(rpc_addr\) takes commands only")


def test_a_browser_is_told_what_the_port_is_for(agent):
    for port, name in ((7946, "(bind)"), (7373, "(rpc_addr)")):
        with pytest.raises(urllib.error.HTTPError) as refused:
            urllib.request.urlopen(f"http://{agent.host}:{port}/", timeout=TIMEOUT_S)
        text = refused.value.read().decode()
        assert refused.value.code == 400 and name in text and "http_addr" in text
    agent.wait_log(r"memberlist: Received invalid msgType .*; it speaks HTTP")
    with urllib.request.urlopen(f"http://{agent.host}:7374/v1/members", timeout=TIMEOUT_S) as page:
        assert json.load(page)["members"][0]["name"] == "web-1"


@pytest.mark.parametrize("port", [7946, 7373, 7374])
def test_a_tls_client_is_answered_immediately(agent, port):
    with socket.create_connection((agent.host, port), timeout=TIMEOUT_S) as client:
        client.sendall(bytes.fromhex("16030100050100000100"))
        assert client.recv(100).startswith(b"HTTP/1.1 400 ")


@pytest.mark.parametrize("address", ["127.0.0.1", ":0", "[::1]:0"])
def test_the_log_has_a_url_that_opens_the_web_ui(cluster, address):
    line, = cluster.agent(OURS, "a", f"-http-addr={address}", log_level=None).wait_log("The web UI is at ")
    with urllib.request.urlopen(line.partition(" is at ")[2].split()[0], timeout=TIMEOUT_S) as page:
        assert page.headers.get_content_type() == "text/html"


def test_a_route_of_the_other_http_port_names_that_port(agent):
    for method, path, status in (("GET", "/v1/watch", 404), ("GET", "/v1/owner/k", 404), ("POST", "/v1/event/x", 405)):
        answer = Http(agent, 7374).ask(path, method)
        assert answer[0] == status and "rpc_addr" in answer[1]
    assert "http_addr" in str(Api(agent).call("GET", "/v1/findings").body)


@pytest.mark.parametrize("words", ["agent -bind", "agent -advertise", "agent -http-addr", "agent -dns-addr", "agent -join",
                                   "health -http-addr"])
def test_a_port_without_a_host_is_shown_in_the_right_form(cluster, words):
    command, flag = words.split()
    done = run(OURS, command, *([f"-bind={next_host()}"] if command == "agent" else []), f"{flag}=8080")
    assert done.returncode == 1 and "127.0.0.1:8080" in done.stdout and "resolv.conf" not in done.stdout
