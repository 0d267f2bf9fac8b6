"""Sends requests at a steady rate, and records what became of each.

The load is open-loop, like that of independent users: a request that hangs does not hold back the next one, which would
hide most of an outage. Arrivals are random, so that they cannot fall into step with a proxy's round robin."""

import collections
import contextlib
import http.client
import itertools
import random
import ssl
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Callable, Iterator

from agents import wait_until

IN_FLIGHT_MAX = 300
# Shorter than the 30 s and more for which a proxy waits on a connection to a dead machine.
TIMEOUT_S = 25
# Like any connection pool, the client gives up an idle connection before the server does. HAProxy's recipes wait 30 s.
IDLE_S_MAX = 20


@dataclass(frozen=True)
class Result:
    number: int
    started: float  # time.monotonic()
    seconds: float
    body: str
    error: str  # empty if the request has succeeded


class HttpClient:
    """Alternates between GET and POST, and between fresh and kept-alive connections. It never retries, not even when
    the server has closed an idle connection, because a real client cannot do that for a POST either."""

    def __init__(self, host: str, port: int, path: str = "/", timeout: float = TIMEOUT_S,
                 tls: ssl.SSLContext | None = None) -> None:
        self.host, self.port, self.path, self.timeout, self.tls = host, port, path, timeout, tls
        self.idle: collections.deque[tuple[http.client.HTTPConnection, float]] = collections.deque()

    def connection(self) -> http.client.HTTPConnection:
        if self.tls:
            return http.client.HTTPSConnection(self.host, self.port, timeout=self.timeout, context=self.tls)
        return http.client.HTTPConnection(self.host, self.port, timeout=self.timeout)

    def _pooled_connection(self) -> http.client.HTTPConnection:
        try:
            connection, last_used = self.idle.pop()
        except IndexError:
            return self.connection()
        if time.monotonic() - last_used > IDLE_S_MAX:
            connection.close()  # Its next request reopens it.
        return connection

    def __call__(self, number: int) -> str:
        method, keep_alive = ("GET", "POST")[number % 2], number % 4 >= 2
        connection = self._pooled_connection() if keep_alive else self.connection()
        with contextlib.ExitStack() as stack:
            stack.callback(connection.close)
            status, body = request(connection, method, self.path)
            if status != 200:
                raise http.client.HTTPException(f"{method} got status {status}")
            if keep_alive:
                stack.pop_all()
                self.idle.append((connection, time.monotonic()))
            return body

    def close(self) -> None:
        while self.idle:
            self.idle.pop()[0].close()


def request(connection: http.client.HTTPConnection, method: str, path: str = "/", body: bytes = b"order=1") -> tuple[int, str]:
    """Returns the status and the body of the response. The host name is the one in the manual's recipes."""
    connection.request(method, path, body if method == "POST" else None, {"Host": "web.example"})
    response = connection.getresponse()
    return response.status, response.read().decode()


class SteadyRequests:
    """While it is entered, calls `send(number)` about `rate` times a second. `send` returns the body of the response,
    or raises an exception. Leaving waits for the requests that are still in flight."""

    def __init__(self, send: Callable[[int], str], rate: float, seed: int = 0) -> None:
        self.send, self.rate, self.random = send, rate, random.Random(seed)
        self.results: list[Result] = []  # in the order of completion
        self.sent = 0
        self._gate, self._stopping = threading.Lock(), threading.Event()
        self._pool = ThreadPoolExecutor(IN_FLIGHT_MAX)
        self._scheduler = threading.Thread(target=self._schedule)

    def __enter__(self) -> "SteadyRequests":
        self._scheduler.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stopping.set()
        self._scheduler.join()
        self._pool.shutdown()

    def _schedule(self) -> None:
        due = time.monotonic()
        for number in itertools.count():
            due = max(due, time.monotonic() - 0.1) + self.random.expovariate(self.rate)  # no burst after a pause
            if self._stopping.wait(due - time.monotonic()):
                return
            with self._gate:
                self.sent += 1
                self._pool.submit(self._record, number, time.monotonic())

    def _record(self, number: int, started: float) -> None:
        body, error = "", ""
        try:
            body = self.send(number)
        except Exception as problem:
            error = repr(problem)
        self.results.append(Result(number, started, time.monotonic() - started, body, error))

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        """No request is in flight inside this block, so each one is either before or after what happens there."""
        with self._gate:
            wait_until(lambda: len(self.results) == self.sent, "the requests in flight end")
            yield

    def errors(self) -> dict[str, int]:
        """Returns how many requests have failed with each error."""
        return dict(collections.Counter(result.error for result in list(self.results) if result.error))
