"""The agent's DNS server: members by name and by tag, SRV records with ports, and reverse lookups."""

import ipaddress
import os
import re
import shutil
import socket
import struct
import subprocess

import pytest

import name_server
import protocol
from agents import OURS, REPOSITORY, next_host, wait_until
from name_server import A, AAAA, NXDOMAIN, REFUSED, SERVFAIL, SRV

PTR, TXT, OPT = 12, 16, 41
PORT = 7375


def read_name(message, offset):
    labels = []
    while size := message[offset]:
        if size >= 0xc0:
            rest, _ = read_name(message, struct.unpack_from(">H", message, offset)[0] & 0x3fff)
            return ".".join([*labels, rest]), offset + 2
        labels.append(message[offset + 1:offset + 1 + size].decode())
        offset += 1 + size
    return ".".join(labels), offset + 1


def text_of(message, offset, kind, size):
    data = message[offset:offset + size]
    if kind in (A, AAAA):
        return str(ipaddress.ip_address(data))
    if kind == SRV:
        return f"{struct.unpack_from('>H', data, 4)[0]} {read_name(message, offset + 6)[0]}"
    if kind == PTR:
        return read_name(message, offset)[0]
    return data


class Answer:
    def __init__(self, message):
        _, flags, questions, *counts = struct.unpack_from(">6H", message)
        self.result, self.truncated, self.size = flags & 15, bool(flags & 0x200), len(message)
        offset = 12
        for _ in range(questions):
            offset = read_name(message, offset)[1] + 4
        self.sections = []
        for count in counts:
            self.sections.append([])
            for _ in range(count):
                name, offset = read_name(message, offset)
                kind, _, _, size = struct.unpack_from(">HHIH", message, offset)
                self.sections[-1].append((name, kind, text_of(message, offset + 10, kind, size)))
                offset += 10 + size

    @property
    def texts(self):
        return [text for _, _, text in self.sections[0]]


def ask(host, name, kind=A, tcp=False, size=0, port=PORT):
    """Sends a query. `size` is the EDNS UDP payload size to advertise, if any."""
    message = struct.pack(">6H", 7, 0x100, 1, 0, 0, size > 0) + name_server.encode(name) + struct.pack(">HH", kind, 1)
    if size:
        message += struct.pack(">BHHIH", 0, OPT, size, 0, 0)
    with socket.socket(type=socket.SOCK_STREAM if tcp else socket.SOCK_DGRAM) as client:
        client.settimeout(30)
        client.connect((host, port))
        if not tcp:
            client.send(message)
            return Answer(client.recv(65535))
        client.sendall(struct.pack(">H", len(message)) + message)
        with client.makefile("rb") as answer:
            return Answer(answer.read(*struct.unpack(">H", answer.read(2))))


@pytest.fixture(name="first")
def _first(cluster):
    host = next_host()
    return cluster.agent(OURS, "db-1.syd", f"-dns-addr={host}", "-tag=role=db", "-tag=port=5432", "-tag=http=8080",
                         host=host, profile="local")


def test_members_are_found_by_name_and_by_tag(cluster, first):
    web = cluster.agent(OURS, "web", "-tag=role=web", join=[first], profile="local")
    other = cluster.agent(OURS, "db-2", "-tag=role=db", "-tag=port=5433", join=[first], profile="local")
    cluster.wait_all_alive()
    assert ask(first.host, "web.node.serf").texts == [web.host]
    assert ask(first.host, "DB-1.Syd.node.SERF").texts == [first.host]
    assert sorted(ask(first.host, "db.role.tag.serf").texts) == sorted([first.host, other.host])
    assert ask(first.host, "web.role.tag.serf", tcp=True).texts == [web.host]
    assert ask(first.host, "web.node.serf", AAAA).result == 0
    assert ask(first.host, "web.node.serf", AAAA).texts == []
    assert ask(first.host, "nobody.node.serf").result == NXDOMAIN
    assert ask(first.host, "cache.role.tag.serf").result == NXDOMAIN
    assert ask(first.host, "example.com").result == REFUSED
    for name in ("serf", "tag.serf", "role.tag.serf", "node.serf"):  # resolvers may ask for these first
        assert ask(first.host, name).result == 0 and ask(first.host, name).texts == []
    services = ask(first.host, "db.role.tag.serf", SRV, size=1232)
    assert sorted(services.texts) == ["5432 db-1.syd.node.serf", "5433 db-2.node.serf"]
    assert ("db-2.node.serf", A, other.host) in services.sections[2]
    assert ask(first.host, "_http._tcp.db.role.tag.serf", SRV).texts == ["8080 db-1.syd.node.serf"]
    assert ask(first.host, ipaddress.ip_address(web.host).reverse_pointer, PTR).texts == ["web.node.serf"]
    assert ask(first.host, "web.node.serf", TXT).texts == [b"\x08role=web"]
    for _ in range(10):
        assert ask(first.host, "db.role.near.serf").texts[0] == first.host


def test_a_tag_too_long_for_a_txt_string_does_not_hide_the_others(cluster):
    host = next_host()
    cluster.agent(OURS, "web", f"-dns-addr={host}", f"-tag=note={'x' * 251}", "-tag=role=web", host=host, profile="local")
    assert ask(host, "web.node.serf", TXT).texts == [b"\x08role=web"]


def test_failed_members_are_omitted_and_an_isolated_agent_does_not_answer(cluster, first):
    web = cluster.agent(OURS, "web", "-tag=role=web", join=[first], profile="local")
    cluster.wait_all_alive()
    assert ask(first.host, "web.role.tag.serf").texts == [web.host]
    web.kill()
    cluster.wait_status("web", "failed")
    assert ask(first.host, "web.role.tag.serf").result == SERVFAIL
    assert ask(first.host, "db.role.tag.serf").texts == [first.host]
    cluster.agent(OURS, "third", join=[first], profile="local")
    wait_until(lambda: ask(first.host, "web.role.tag.serf").result == NXDOMAIN, 10, "no such name")


def test_a_large_answer_is_truncated_over_udp_and_complete_over_tcp(first):
    protocol.exchange(first, protocol.push_pull(
        [protocol.node_state(f"told-{number:04}", f"127.9.{number // 250}.{1 + number % 250}", meta=b"many")
         for number in range(500)]))
    short = wait_until(lambda: (answer := ask(first.host, "many.role.tag.serf")).texts and answer, 10, "an answer")
    assert short.truncated and short.size <= 512 and len(short.texts) > 25
    longer = ask(first.host, "many.role.tag.serf", size=4096)
    assert longer.truncated and 1100 < longer.size <= 1232
    assert ask(first.host, "many.role.tag.serf").texts[0] != short.texts[0], "another one comes first"
    whole = ask(first.host, "many.role.tag.serf", tcp=True)
    assert not whole.truncated and len(set(whole.texts)) > 400


@pytest.mark.parametrize("program, settings", [
    ("dnsmasq", "port=53\nlisten-address=127.0.0.1\nbind-interfaces\nno-resolv\nno-hosts\n"),
    ("unbound", 'server:\n  interface: 127.0.0.1\n  port: 53\n  chroot: ""\n  username: ""\n  pidfile: ""\n'
                '  directory: ""\n  do-daemonize: no\n  use-syslog: no\n'),
    ("coredns", "")], ids=["dnsmasq", "unbound", "coredns"])
def test_a_local_resolver_forwards_to_the_agent(cluster, tmp_path, program, settings):
    """Uses the configuration from the manual."""
    path = shutil.which(program, path=f"{os.environ['PATH']}:{REPOSITORY}/build/kubernetes/bin")
    if not path:
        pytest.skip(f"{program} is not installed")
    agent = cluster.agent(OURS, "db-1", "-dns-addr=127.0.0.1", "-tag=role=db", profile="local")
    page = (REPOSITORY / "docs/dns.md").read_text("utf-8").replace("10.0.0.5:7375", "127.0.0.1:7375")
    config = tmp_path / "config"
    config.write_text(settings + re.search(rf"(?msi)^# {program}\n(.*?)\n(\n|```)", page)[1] + "\n", "utf-8")
    # With --no-daemon, dnsmasq neither writes a PID file nor drops privileges, which fails in a user namespace.
    options = {"dnsmasq": ["--no-daemon", f"--conf-file={config}"], "unbound": ["-d", "-c", config],
               "coredns": ["-conf", config]}
    with open(tmp_path / "log", "wb") as log, \
            subprocess.Popen([path, *options[program]], stdout=log, stderr=log) as server:
        def answers():
            try:
                return ask("127.0.0.1", "db.role.tag.serf", port=53).texts == [agent.host]
            except OSError as error:
                return False, (error, (tmp_path / "log").read_text("utf-8"))
        try:
            wait_until(answers, 10, f"{program} has the address from the agent")
        finally:
            server.kill()


@pytest.mark.parametrize("bad", [b"", b"\0", bytes(11), bytes(12), b"\0\7\1\0\0\1" + bytes(6) + b"\x3fabc",
                                 b"\0\7\1\0\0\1" + bytes(6) + b"\xc0\x0c\0\1\0\1", b"\xff" * 600])
def test_a_malformed_query_does_not_disturb_the_server(first, bad):
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.sendto(bad, (first.host, PORT))
    with socket.create_connection((first.host, PORT)) as client:
        client.sendall(struct.pack(">H", len(bad)) + bad)
        client.shutdown(socket.SHUT_WR)
        client.settimeout(30)
        while client.recv(4096):
            pass
    assert ask(first.host, "db-1.syd.node.serf").texts == [first.host]
