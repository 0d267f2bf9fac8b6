"""The sending side of a cache: invalidations that the agent has yet to accept.

A clear covers any set of keys, so it is the fallback for everything that can go wrong: a full
queue, a key that does not fit into an event, or an agent that may have lost what it had accepted.
"""

from __future__ import annotations

import threading
import time

from ._agent import Agent, backoff, url
from ._errors import CserfError, TooLargeError, to_cserf_error, traceback_of
from ._standalone import Standalone
from ._threads import lock, log, spawn_soon

CLEAR = ""  # the payload that stands for all keys
QUEUED_KEYS_MAX = 4096
CLEAR_INTERVAL_S = 1  # Clears are merged, since each one makes the whole cluster reload.


class Outbox:
    """Sends one cache's invalidations on a thread, and retries until the agent accepts them.
    Callers hold the lock."""

    def __init__(self, agent: Agent | Standalone, event_name: str) -> None:
        self.used = False
        self._agent = agent
        self._event_name = event_name
        self._target = url("event", event_name)
        self._changed = threading.Condition(lock)
        self._keys: dict[str, None] = {}  # an ordered set, which can include CLEAR
        self._next_clear_at = 0.0
        self._sending = False
        self._closed = False
        spawn_soon(event_name, self._run)

    def add(self, key: str) -> None:
        if self._closed:
            raise CserfError("cannot invalidate: the cluster has been closed", "closed")
        if isinstance(self._agent, Agent):
            self.used = True
            self._enqueue(key)

    def flush(self, deadline: float) -> bool:
        return self._changed.wait_for(lambda: not self._keys and not self._sending, deadline - time.monotonic())

    def close(self) -> None:
        self._closed = True
        self._changed.notify_all()

    def _enqueue(self, key: str, reason: object = None) -> None:
        with lock:
            if len(self._keys) >= QUEUED_KEYS_MAX:
                key, reason = CLEAR, f"more than {QUEUED_KEYS_MAX} keys are waiting"
            if reason and CLEAR not in self._keys:
                log.warning("Sending %r for the whole cache: %s", self._event_name, reason)
            self._keys[key] = None
            self._changed.notify_all()

    def _take(self) -> str | None:
        """Waits for the next key. It leaves the queue before it is sent, so that another
        invalidation of that key during the request gets an event of its own."""
        with lock:
            self._sending = False
            self._changed.notify_all()
            while not self._closed:
                delay = self._next_clear_at - time.monotonic()
                if CLEAR in self._keys and delay <= 0:
                    self._next_clear_at = time.monotonic() + CLEAR_INTERVAL_S
                    self._keys = {CLEAR: None}
                for key in self._keys:
                    if key != CLEAR or delay <= 0:
                        del self._keys[key]
                        self._sending = True
                        return key
                self._changed.wait(delay if self._keys else None)
            return None

    def _run(self) -> None:
        failures = 0
        while (key := self._take()) is not None:
            try:
                self._agent.post(self._target, key.encode())
                failures = 0
            except (TooLargeError, UnicodeError) as raised:
                self._enqueue(CLEAR, raised)
            except Exception as raised:
                error = to_cserf_error(raised)
                if failures == 0 and not self._closed:
                    log.warning("Cannot send %r, and will keep trying: %s", self._event_name, error, exc_info=traceback_of(error))
                self._enqueue(key)
                time.sleep(backoff(failures))
                failures += 1
