"""/v1/events streams each change as it happens, and /v1/members shows when each member's status last changed."""

import json
import re
import socket

import pytest

import protocol as p
from agents import AGREE_SECONDS, OURS, next_host, next_port, wait_until
from large_tags import services_of
from rpc import RpcClient

TIME = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ"


class Events:
    """A client of /v1/events; its messages so far are in `seen`."""

    def __init__(self, host, port):
        self.socket = socket.create_connection((host, port), timeout=AGREE_SECONDS)
        self.socket.sendall(b"GET /v1/events HTTP/1.1\r\nHost: x\r\n\r\n")
        self.bytes = b""
        while b"\r\n\r\n" not in self.bytes:
            self.bytes += self.socket.recv(65536)
        self.head, _, self.bytes = self.bytes.partition(b"\r\n\r\n")
        self.seen = []

    def wait(self, **fields):
        """The first message with these fields; every line is a comment or the data of a message."""
        while True:
            for message in self.seen:
                if fields.items() <= message.items():
                    return message
            while b"\n\n" not in self.bytes:
                more = self.socket.recv(65536)
                assert more, f"the agent has ended the stream; it told {self.seen}"
                self.bytes += more
            line, _, self.bytes = self.bytes.partition(b"\n\n")
            assert line == b":" or line.startswith(b"data: {")
            if line != b":":
                self.seen.append(json.loads(line[6:]))

    def close(self):
        self.socket.close()


def start(cluster, *flags, **options):
    port = next_port()
    agent = cluster.prepare(OURS, None, *flags, profile="local", **options)
    agent.extra.append(f"-http-addr={agent.host}:{port}")
    agent.start()
    return agent, port


def listed(agent, port):
    """{name: entry} of /v1/members."""
    with socket.create_connection((agent.host, port), timeout=AGREE_SECONDS) as client:
        client.sendall(b"GET /v1/members HTTP/1.0\r\n\r\n")
        answer = b""
        while part := client.recv(65536):
            answer += part
    return {entry["name"]: entry for entry in json.loads(answer.partition(b"\r\n\r\n")[2])["members"]}


def test_member_changes_are_streamed_as_they_happen(cluster):
    agent, port = start(cluster)
    events = Events(agent.host, port)
    assert b"Content-Type: text/event-stream" in events.head
    other = cluster.agent(OURS, "<b>web", "-tag=role=web", join=[agent], profile="local")
    joined = events.wait(event="member-join", name=other.name)
    assert re.fullmatch(TIME, joined.pop("time"))
    assert joined == {"event": "member-join", "name": other.name, "addr": other.address,
                      "port": 7946, "status": "alive", "tags": {"role": "web"}}
    other.cli("tags", "-set=role=db")
    assert events.wait(event="member-update")["tags"] == {"role": "db"}
    other.leave()
    assert events.wait(event="member-leave")["status"] == "left"
    events.close()


def add_large_members(agent):
    """Makes 300 members with 2 MB of tags join at once, and returns their names."""
    meta = b"\xff" + p.pack({f"svc:{name}": f"{port}:passing" for name, port in services_of(80).items()})
    host, names = next_host(), [f"web-{number}" for number in range(300)]
    p.exchange(agent, p.push_pull([p.node_state(name, host, port=20000 + number, meta=meta, versions=bytes([1, 101, 2, 2, 5, 5]))
                                   for number, name in enumerate(names)]))
    return names


def test_an_event_about_many_large_members_does_not_disconnect_a_subscriber(cluster):
    agent, port = start(cluster, config={"enable_compression": False})
    events = Events(agent.host, port)
    names = add_large_members(agent)
    for name in names:
        assert len(events.wait(name=name)["tags"]) == 160
    assert set(names) <= set(listed(agent, port)) & set(agent.members())
    events.close()


def test_an_event_about_many_large_members_does_not_cost_an_rpc_client_its_next_record(cluster):
    agent, _ = start(cluster, config={"enable_compression": False})
    with RpcClient(agent).stream("*").stream("*") as client:
        last = add_large_members(agent)[-1].encode()
        for _ in range(2):
            while all(member["Name"] != last for member in client.next_record()["Members"]):
                assert not agent.log_lines("Dropping event")


@pytest.mark.reloads("http_event_payloads")
def test_payloads_are_included_only_if_enabled(cluster):
    agent, port = start(cluster, config={})
    for payload in ({}, {"payload": "v1 <2>"}):
        agent.reload(http_event_payloads=bool(payload))
        events = Events(agent.host, port)
        agent.cli("event", "-coalesce=false", "deploy", "v1 <2>")
        agent.cli("query", "-timeout=100ms", "load", "v1 <2>")
        event, query = events.wait(event="user"), events.wait(event="query", name="load")
        assert re.fullmatch(TIME, event.pop("time")) and re.fullmatch(TIME, query.pop("time"))
        assert event.pop("ltime") > 0 and query.pop("ltime") > 0
        assert event == {"event": "user", "name": "deploy", "coalesce": False, **payload}
        assert query == {"event": "query", "name": "load", **payload}
        events.close()


def test_each_member_has_a_failure_count_and_the_time_of_its_last_change(cluster):
    agent, port = start(cluster)
    other = cluster.agent(OURS, join=[agent], profile="local")
    entry = wait_until(lambda: (listed(agent, port).get(other.name, {}).get("since")
                                and listed(agent, port)[other.name], agent.log()),
                       "the event about its join has come")
    assert entry["failures"] == 0 and re.fullmatch(TIME, entry["since"])
    other.kill()
    entry = wait_until(lambda: (listed(agent, port)[other.name]["failures"] == 1
                                and listed(agent, port)[other.name], agent.log()),
                       "its failure is counted")
    assert entry["status"] == "failed" and re.fullmatch(TIME, entry["since"])
    agent.cli("force-leave", "-prune", other.name)
    wait_until(lambda: (other.name not in listed(agent, port), agent.log()),
               "it is forgotten")


def test_at_most_sixteen_clients_read_the_events_and_others_are_served(cluster):
    agent, port = start(cluster)
    readers = [Events(agent.host, port) for _ in range(16)]
    assert Events(agent.host, port).head.startswith(b"HTTP/1.1 503 ")
    idle = [socket.create_connection((agent.host, port)) for _ in range(70)]
    assert listed(agent, port)
    agent.cli("event", "still-there")
    for reader in readers:
        reader.wait(event="user", name="still-there")
        reader.close()
    for client in idle:
        client.close()
    wait_until(lambda: (Events(agent.host, port).head.startswith(b"HTTP/1.1 200 "), agent.log()),
               "a new HTTP client is accepted")
