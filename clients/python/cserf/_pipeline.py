"""A connection on which the caller writes its request at once, and a thread reads the responses.

In a busy process, a background thread waits 5 ms for the interpreter's lock after each system call,
so one round trip at a time would manage only a few dozen requests a second. This suits only requests
that the agent answers immediately with status 204: events, and answers to queries.
"""

from __future__ import annotations

import contextlib
import os
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator

from ._agent import Agent, AnyAgent
from ._connection import SILENCE_TIMEOUT_S, Connection
from ._errors import CserfError, UnavailableError, to_cserf_error
from ._threads import lock, spawn_soon, threads_deferred

POLL_INTERVAL_S = 1

Done = Callable[["CserfError | None"], None]


class Pipeline:
    """No method blocks. Callers hold the lock, and so does the thread when it calls `done`."""

    def __init__(self, agent: AnyAgent) -> None:
        self._agent = agent
        self._changed = threading.Condition(lock)
        self._connection: Connection | None = None
        self._queued: list[tuple[bytes, Done]] = []  # not yet given to a connection
        self._pending: deque[Done] = deque()  # in the order of their responses
        self._unwritten = b""  # what the socket had no space for
        self._silent_since = 0.0
        self._is_batching = False
        self._closed = False
        if isinstance(agent, Agent):
            spawn_soon("pipeline", self._run, agent, os.getpid())

    def post(self, target: str, body: bytes, done: Done) -> None:
        """Makes a request once, and calls `done` with the error or None. Raises instead if the request
        is invalid. Without an agent or without threads, it finishes the request before it returns."""
        if self._closed:
            raise CserfError("cannot send: the cluster has been closed", "closed")
        if not isinstance(self._agent, Agent) or threads_deferred.is_set():
            self._agent.post(target, body)
            done(None)
            return
        with self.batch():
            self._queued.append((self._agent.message("POST", target, body), done))

    @contextlib.contextmanager
    def batch(self) -> Iterator[None]:
        """Writes all requests of the block with one system call."""
        if self._is_batching:
            yield
            return
        try:
            self._is_batching = True
            yield
            self._write()
        finally:
            self._is_batching = False

    def close(self) -> None:
        self._closed = True
        self._changed.notify()
        if self._connection:
            self._connection.interrupt()

    def _write(self) -> None:
        if not self._connection:
            self._changed.notify()
            return
        try:
            while self._queued or self._unwritten:  # A signal handler can add a request meanwhile.
                if not self._pending:
                    self._silent_since = time.monotonic()
                queued = self._queued[:]
                self._pending.extend(done for _, done in queued)
                del self._queued[:len(queued)]
                self._unwritten = self._connection.write_some(self._unwritten + b"".join(message for message, _ in queued))
                if self._unwritten:
                    return
        except BaseException:  # After a KeyboardInterrupt, for example, we cannot know what was written.
            self._connection.interrupt()
            raise

    def _run(self, agent: Agent, pid: int) -> None:
        while os.getpid() == pid:  # A green thread survives a fork, and the child has started its own.
            with lock:
                self._changed.wait_for(lambda: self._queued or self._closed)
                if self._closed and not self._queued:
                    return
            was_connected = False
            try:
                with contextlib.closing(agent.connect()) as connection:
                    connection.prepare_writes()
                    was_connected = True
                    self._serve(connection, pid)
            except Exception as error:
                if os.getpid() == pid:
                    self._fail(to_cserf_error(error), was_connected)

    def _serve(self, connection: Connection, pid: int) -> None:
        """Raises when the connection ends. It reads while it is idle too, so that no request is written to a dead one."""
        results: list[CserfError | None] = []
        try:
            while os.getpid() == pid:
                with lock, self.batch():
                    if self._closed:
                        raise UnavailableError("the cluster was closed before the agent had responded", "disconnected")
                    self._connection = connection
                    self._settle(results)
                results = connection.read_results(POLL_INTERVAL_S)
        finally:
            with lock:
                if self._connection is connection:
                    self._connection = None

    def _settle(self, results: list[CserfError | None]) -> None:
        if results:
            self._silent_since = time.monotonic()
        elif self._pending and time.monotonic() > self._silent_since + SILENCE_TIMEOUT_S:
            raise UnavailableError(f"the agent does not respond: timed out after {SILENCE_TIMEOUT_S:g} s", "disconnected")
        for result in results:
            self._pending.popleft()(result)

    def _fail(self, error: CserfError, was_connected: bool) -> None:
        with lock:
            failed = list(self._pending)
            self._pending.clear()
            self._unwritten = b""
            if self._closed or not was_connected:  # Otherwise, these get the next connection.
                failed += [done for _, done in self._queued]
                self._queued.clear()
            for done in failed:
                done(error)
