"""A minimal DNS client that shows every detail of a response, and fake members for an agent to answer about."""

import ipaddress
import socket
import struct

import name_server
import protocol
from agents import wait_until
from name_server import A, AAAA, SRV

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
    """`sections` has three lists of (name, type, text), and `ttls` the TTLs of all those records except OPT."""

    def __init__(self, message):
        _, flags, questions, *counts = struct.unpack_from(">6H", message)
        self.result, self.truncated, self.size = flags & 15, bool(flags & 0x200), len(message)
        offset = 12
        for _ in range(questions):
            offset = read_name(message, offset)[1] + 4
        self.sections, self.ttls = [], set()
        for count in counts:
            self.sections.append([])
            for _ in range(count):
                name, offset = read_name(message, offset)
                kind, _, ttl, size = struct.unpack_from(">HHIH", message, offset)
                self.sections[-1].append((name, kind, text_of(message, offset + 10, kind, size)))
                if kind != OPT:
                    self.ttls.add(ttl)
                offset += 10 + size

    @property
    def texts(self):
        return [text for _, _, text in self.sections[0]]


def query(name, kind=A, size=0):
    """`size` is the EDNS UDP payload size to advertise, if any."""
    message = struct.pack(">6H", 7, 0x100, 1, 0, 0, size > 0) + name_server.encode(name) + struct.pack(">HH", kind, 1)
    return message + (struct.pack(">BHHIH", 0, OPT, size, 0, 0) if size else b"")


def ask(host, name, kind=A, tcp=False, size=0, port=PORT, source=None):
    """Sends a query. The socket is connected, so it ignores a response from any other address."""
    message = query(name, kind, size)
    with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET,
                       socket.SOCK_STREAM if tcp else socket.SOCK_DGRAM) as client:
        client.settimeout(30)
        if source:
            client.bind((source, 0))
        client.connect((host, port))
        if not tcp:
            client.send(message)
            return Answer(client.recv(65535))
        client.sendall(struct.pack(">H", len(message)) + message)
        with client.makefile("rb") as answer:
            return Answer(answer.read(*struct.unpack(">H", answer.read(2))))


def fake_host(number):
    return f"127.9.{number // 250}.{1 + number % 250}"


def announce(agent, count, tags, incarnation=1):
    """Tells the agent about members web-0000, web-0001 and so on, and returns their addresses. They answer no probes,
    so the agent needs a long suspicion_time."""
    hosts = [fake_host(number) for number in range(count)]
    protocol.exchange(agent, protocol.push_pull(
        [protocol.node_state(f"web-{number:04}", host, incarnation, meta=b"\xff" + protocol.pack(tags))
         for number, host in enumerate(hosts)]))
    wait_until(lambda: agent.members().get(f"web-{count - 1:04}", {}).get("tags") == tags, "the members are known")
    return hosts
