"""Realistically badly behaved RPC and HTTP clients: several requests in one write, one request in many writes,
disconnects halfway, and responses that are never read."""

import os
import socket
import time
from random import Random
from typing import Any

import protocol
from rpc import ANSWERED

LINGERING_MAX = 100  # connections that are left open at a time
READ_SIZE = 64 * 1024
ANSWER_SECONDS = 120  # a sanitized agent on a busy machine is slow
ROUTES = ("/health/live", "/health/ready", "/metrics", "/v1/members", "/v1/stats",
          "/v1/coordinates", "/v1/members?status=alive", "/nowhere")


class Broken(AssertionError):
    """Raised when an agent breaks a rule."""


def random_request(rng: Random, names: list[str], addresses: list[str]) -> tuple[str, Any]:
    """A command and its body; none ends or locks out an agent."""
    event = {"Name": f"soak-{rng.randrange(20)}", "Payload": rng.randbytes(rng.choice((0, 9, 400))),
             "Coalesce": rng.random() < 0.5}
    query = {"FilterNodes": rng.sample(names, rng.randrange(3)), "FilterTags": {},
             "Name": rng.choice(("ask", "slow", "unheard")), "Payload": rng.randbytes(20),
             "RequestAck": rng.random() < 0.5, "RelayFactor": rng.randrange(3),
             "Timeout": rng.choice((0, 10**7, 10**9))}
    choices: list[tuple[str, Any]] = [
        ("members", None), ("stats", None), ("event", event), ("event", event), ("query", query),
        ("list-keys", None),
        ("members-filtered", {"Name": rng.choice(("", ".*-1", "(")), "Status": "alive", "Tags": {}}),
        ("tags", {"Tags": {f"tag{rng.randrange(3)}": str(rng.randrange(99))},
                  "DeleteTags": [f"tag{rng.randrange(3)}"]}),
        ("stream", {"Type": rng.choice(("*", "member-join,user", "user:soak-1", "query"))}),
        ("monitor", {"LogLevel": rng.choice(("DEBUG", "INFO", "WARN"))}),
        ("stop", {"Stop": rng.randrange(1, 12)}),
        ("respond", {"ID": rng.randrange(1, 9), "Payload": b"answer"}),
        ("get-coordinate", {"Node": rng.choice((*names, "nobody"))}),
        ("join", {"Existing": [rng.choice(addresses)], "Replay": rng.random() < 0.2}),
        ("force-leave", {"Node": "nobody", "Prune": rng.random() < 0.5}),
    ]
    return rng.choice(choices)


def handshake(seq: int) -> bytes:
    return protocol.pack({"Command": "handshake", "Seq": seq}) + protocol.pack({"Version": 1})


class RpcTalk:
    """One connection. What it sends is known beforehand, so it can check what comes back."""

    def __init__(self, host: str, port: int) -> None:
        self.where = f"{host}:{port}"
        self.socket = socket.create_connection((host, port), ANSWER_SECONDS)
        self.sent: list[tuple[int, str]] = []
        self.buffer = b""
        self.reader = protocol.Reader(self._read)

    def _read(self, count: int) -> bytes:
        while len(self.buffer) < count:
            piece = self.socket.recv(READ_SIZE)
            if not piece:
                raise Broken(f"{self.where} closed a connection on which {self.sent} were sent")
            self.buffer += piece
        data, self.buffer = self.buffer[:count], self.buffer[count:]
        return data

    def requests(self, rng: Random, count: int, names: list[str], addresses: list[str]) -> bytes:
        data = b""
        for _ in range(count):
            seq = len(self.sent) + 1
            command, body = (("handshake", {"Version": 1}) if seq == 1
                             else random_request(rng, names, addresses))
            self.sent.append((seq, command))
            data += protocol.pack({"Command": command, "Seq": seq})
            data += b"" if body is None else protocol.pack(body)
        return data

    def send(self, rng: Random, data: bytes) -> None:
        """In one write, or in pieces."""
        pieces = 1 if rng.random() < 0.7 else rng.randrange(2, 9)
        size = max(1, -(-len(data) // pieces))
        for start in range(0, len(data), size):
            self.socket.sendall(data[start:start + size])

    def read_answers(self) -> None:
        """Every request has one answer; between them come records of streams."""
        waiting = dict(self.sent)
        deadline = time.monotonic() + ANSWER_SECONDS
        while waiting:
            if time.monotonic() > deadline:
                raise Broken(f"{self.where} did not answer {waiting}")
            try:
                header = self.reader.value()
                command = waiting.pop(header["Seq"], None)
                if command is None and header["Seq"] not in dict(self.sent):
                    raise Broken(f"{self.where} answered {header}, which nobody asked")
                if command is None or command in ANSWERED:
                    self.reader.value()
            except TimeoutError:
                raise Broken(f"{self.where} did not answer {waiting}") from None


class Lingering:
    """Leaked connections. Most read nothing, and some read a little now and then."""

    def __init__(self) -> None:
        self.sockets: list[socket.socket] = []

    def add(self, left: socket.socket) -> None:
        left.setblocking(False)
        self.sockets.append(left)
        if len(self.sockets) > LINGERING_MAX:
            self.sockets.pop(0).close()

    def stir(self, rng: Random) -> None:
        if not self.sockets:
            return
        chosen = rng.randrange(len(self.sockets))
        if rng.random() < 0.3:
            self.sockets.pop(chosen).close()
            return
        try:
            self.sockets[chosen].recv(rng.choice((1, 100, READ_SIZE)))
        except (BlockingIOError, ConnectionError):
            pass

    def close(self) -> None:
        for left in self.sockets:
            left.close()
        self.sockets.clear()


def http_request(rng: Random, host: str) -> bytes:
    version = rng.choice(("1.1", "1.1", "1.0"))
    connection = rng.choice(("", "Connection: close\r\n", "Connection: keep-alive\r\n"))
    return (f"{rng.choice(('GET', 'GET', 'HEAD', 'POST'))} {rng.choice(ROUTES)} HTTP/{version}\r\n"
            f"Host: {host}\r\n{connection}\r\n").encode()


def get(host: str, port: int, path: str) -> tuple[int, bytes]:
    """One well-behaved request: status and body."""
    with socket.create_connection((host, port), ANSWER_SECONDS) as client:
        client.sendall(f"GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n".encode())
        answer = b""
        while piece := client.recv(READ_SIZE):
            answer += piece
    head, _, body = answer.partition(b"\r\n\r\n")
    if not head.startswith(b"HTTP/1.1 "):
        raise Broken(f"{host}:{port}{path} answered {answer[:100]!r}")
    return int(head.split()[1]), body


def descriptors(pid: int) -> int:
    return len(os.listdir(f"/proc/{pid}/fd"))
