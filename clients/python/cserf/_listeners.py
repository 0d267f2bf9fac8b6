"""The application's callbacks, which get their own thread so that they cannot delay invalidations."""

from __future__ import annotations

import asyncio
import os
import threading
from collections import deque
from collections.abc import Callable
from typing import Any

from ._threads import Callback, lock, log, on_client_thread, spawn_soon

QUEUED_CALLS_MAX = 16384
RESET = object()  # the topic of resets


class Listeners:
    """Calls callbacks one at a time, in order. A topic is a name, a Peers object or RESET."""

    def __init__(self, on_cancel: Callable[[], None]) -> None:
        self._topics: dict[Callback, object] = {}
        self._on_cancel = on_cancel
        self._calls: deque[tuple[Callback, object]] = deque()

    def start(self) -> None:
        """A forked child calls this again, and continues with the calls that were queued."""
        # A child of a callback or a job is a helper, not another worker. If it kept the callbacks,
        # the next event would make it fork too.
        if on_client_thread():
            self._topics.clear()
        self._changed = threading.Condition(lock)
        self._closed = False
        spawn_soon("callbacks", self._run, os.getpid())

    def close(self) -> None:
        """The caller holds the lock."""
        self._closed = True
        self._changed.notify()

    def names(self) -> set[str]:
        return {topic for topic in self._topics.values() if isinstance(topic, str)}

    def add(self, topic: object, function: Callable[[Any], object]) -> Callable[[], None]:
        def cancel() -> None:
            with lock:
                self._topics.pop(callback, None)
                self._on_cancel()

        callback = Callback(function)
        with lock:
            self._topics[callback] = topic
        return cancel

    def notify(self, topic: object, argument: object) -> None:
        """Queues a call of the topic's callbacks. The caller holds the lock."""
        if len(self._calls) >= QUEUED_CALLS_MAX:
            log.warning("Dropping %d queued calls, because a callback is too slow", len(self._calls))
            # One reset and one notice for each list of peers make up for the dropped calls.
            self._calls = deque((callback, "slow-client" if wanted is RESET else wanted)
                                for callback, wanted in self._topics.items() if not isinstance(wanted, str))
        for callback, wanted in self._topics.items():
            if wanted == topic:
                self._calls.append((callback, argument))
                self._changed.notify()

    def _run(self, pid: int) -> None:
        while os.getpid() == pid:  # A green thread survives a fork, and the child has started its own.
            with lock:
                self._changed.wait_for(lambda: self._calls or self._closed)
                if self._closed:
                    return
                callback, argument = self._calls.popleft()
            try:
                if callback in self._topics:
                    callback(argument)
            except BaseException as error:  # Even sys.exit() must not silence the other callbacks.
                if self._closed and isinstance(error, asyncio.CancelledError):
                    return  # The application is shutting down, and its event loop has canceled the remaining tasks.
                log.exception("The callback %r has failed", callback.function)
