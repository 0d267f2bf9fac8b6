"""One HTTP connection to the agent.

This uses a plain socket, because http.client hides two things that jobs depend on. A forked child
must close its copy while the parent is in the middle of a read, and a runner must know whether
more input is waiting behind a "start".
"""

from __future__ import annotations

import contextlib
import json
import os
import socket
import weakref

from ._errors import BusyError, CserfError, TooLargeError, UnavailableError
from ._messages import Record
from ._threads import lock

SILENCE_TIMEOUT_S = 5.0  # The agent sends a heartbeat every two seconds.

_ERRORS = {413: TooLargeError, 429: BusyError, 431: TooLargeError, 503: UnavailableError}
_sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()


def _close_inherited_sockets() -> None:
    """A child's copy of a socket would keep a job claimed after its runner has died."""
    for inherited in _sockets:
        inherited.close()


os.register_at_fork(after_in_child=_close_inherited_sockets)


class Connection:
    """Belongs to one thread at a time. Other threads may only call interrupt()."""

    def __init__(self, family: int, address: str | tuple[object, ...]) -> None:
        self.last_event_id = ""
        self._input = bytearray()
        self._partial_event = b""
        self._length: int | None = 0  # of the response's body, or None if that is chunked
        with lock:
            self._socket = socket.socket(family)
            _sockets.add(self._socket)
        try:
            self._socket.settimeout(SILENCE_TIMEOUT_S)
            self._socket.connect(address)
        except OSError:
            self.close()
            raise

    def request(self, message: bytes, timeout: float) -> None:
        """Sends a request, and reads the response up to its body. Raises the agent's error."""
        try:
            self._socket.settimeout(timeout)
            self._socket.sendall(message)
            status = int(self._read_line()[len("HTTP/1.1 "):][:3])
            self._length = 0 if status == 204 else None
            while header := self._read_line().lower():
                if header.startswith(b"content-length:"):
                    self._length = int(header.partition(b":")[2])
            if status >= 300:
                refusal = json.loads(self.read_body())
                raise _ERRORS.get(status, CserfError)(refusal["error"], refusal["code"])
        except (OSError, ValueError, KeyError, TypeError) as error:
            raise UnavailableError(f"no valid response from the agent: {error}", "disconnected") from error

    def read_body(self) -> bytes:
        if self._length is None:
            return b"".join(iter(self._read_chunk, b""))
        return self._read(self._length)

    def read_records(self, timeout: float) -> list[Record]:
        """Waits for server-sent events. A heartbeat has none. A timeout leaves the socket open."""
        self._socket.settimeout(timeout)
        try:
            complete, _, self._partial_event = (self._partial_event + self._read_chunk()).rpartition(b"\n\n")
            records = []
            for line in complete.split(b"\n"):
                if line.startswith(b"data: "):
                    records.append(json.loads(line.removeprefix(b"data: ")))
                elif line.startswith(b"id: "):
                    self.last_event_id = line.removeprefix(b"id: ").decode()
            return records
        except ValueError as error:
            raise UnavailableError(f"invalid stream from the agent: {error}", "disconnected") from error

    def has_input(self) -> bool:
        """Whether data or the end of the connection is waiting to be read."""
        # eventlet removes select.poll, and select.select fails in a process with many open files.
        try:
            self._socket.settimeout(0)
            self._socket.recv(1, socket.MSG_PEEK)
        except OSError as error:
            return bool(self._input) or not isinstance(error, BlockingIOError)
        return True

    def interrupt(self) -> None:
        """Ends the connection, and wakes the thread that is reading it."""
        with lock, contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        with lock:
            self._socket.close()

    def _read_chunk(self) -> bytes:
        size = int(self._read_line(), 16)
        return self._read(size + 2)[:size]

    def _read_line(self) -> bytes:
        while (end := self._input.find(b"\r\n")) < 0:
            self._receive()
        return self._read(end + 2)[:end]

    def _read(self, size: int) -> bytes:
        while len(self._input) < size:
            self._receive()
        data = bytes(self._input[:size])
        del self._input[:size]
        return data

    def _receive(self) -> None:
        try:
            data = self._socket.recv(65536)
        except socket.timeout as error:
            waited = self._socket.gettimeout()
            raise UnavailableError(f"the agent does not respond: timed out after {waited:g} s", "disconnected") from error
        except OSError as error:
            raise UnavailableError(f"the agent does not respond: {error}", "disconnected") from error
        if not data:
            raise UnavailableError("the agent has closed the connection", "disconnected")
        self._input += data
