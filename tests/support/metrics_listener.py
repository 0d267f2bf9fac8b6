"""Fake statsd and statsite servers that record what they receive."""

import re
import socket
import threading

from agents import next_port

LINE = re.compile(r"^([^:|\s]+):(-?\d+\.\d+)\|(c|g|ms)(?:\|@(0\.\d+))?$")


class Listener:
    """Receives datagrams (statsd) or successive connections (statsite) until closed. `seen` maps each metric name to
    the set of its types, and `sums` maps counter names to their totals. Names have no prefix, and gauges no host
    name."""

    def __init__(self, stream, port=None, host="127.0.0.1"):
        self.stream, self.seen, self.sums, self.largest = stream, {}, {}, 0
        self.broken = []  # malformed lines
        self.open = True
        self.socket = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET,
                                    socket.SOCK_STREAM if stream else socket.SOCK_DGRAM)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.address = (host, port or next_port())
        self.socket.bind(self.address)
        self.socket.settimeout(0.2)
        if stream:
            self.socket.listen()
        self.thread = threading.Thread(target=self._serve, daemon=True)
        self.thread.start()

    @property
    def text(self):
        return f"{self.address[0]}:{self.address[1]}"

    def close(self):
        """Allowed more than once."""
        self.open = False
        self.thread.join()
        self.socket.close()

    def names(self):
        return set(self.seen)

    def _serve(self):
        while self.open:
            try:
                if self.stream:
                    connection, _ = self.socket.accept()
                    self._read(connection)
                else:
                    datagram = self.socket.recv(65536)
                    self.largest = max(self.largest, len(datagram))
                    self._take(datagram.decode())
            except TimeoutError:
                pass

    def _read(self, connection):
        rest = ""
        connection.settimeout(0.2)
        with connection:
            while self.open:
                try:
                    part = connection.recv(65536)
                except TimeoutError:
                    continue
                except OSError:
                    return
                if not part:
                    return
                lines, newline, rest = (rest + part.decode()).rpartition("\n")
                self._take(lines + newline)

    def _take(self, text):
        for line in text.splitlines():
            match = LINE.match(line)
            if not match:
                self.broken.append(line)
                continue
            name, value, kind, _ = match.groups()
            name = name.removeprefix("serf-agent.")
            if kind == "g":
                name = name.removeprefix(f"{socket.gethostname()}.")
            self.seen.setdefault(name, set()).add(kind)
            if kind == "c":
                self.sums[name] = self.sums.get(name, 0) + float(value)
