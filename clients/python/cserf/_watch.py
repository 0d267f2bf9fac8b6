"""A stream from /v1/watch that reconnects, and resumes where it left off."""

from __future__ import annotations

import contextlib
import math
import time
from collections.abc import Callable, Collection, Mapping

from ._agent import Agent, AnyAgent, backoff, url
from ._connection import SILENCE_TIMEOUT_S, Connection
from ._errors import CserfError, to_cserf_error, traceback_of
from ._messages import Record
from ._servers import check_process
from ._threads import Signal, lock, log, spawn_soon, threads_deferred

STARTUP_TIMEOUT_S = 2
DISCONNECTED: Record = {"event": "member-list", "member_list": "disconnected"}


def watch_url(names: Collection[str] = (), service: str | None = None, tags: Mapping[str, str] | None = None) -> str:
    # Without any name, the agent would send all events, and rollouts would wait for our answer.
    return url("watch", event=sorted(names) or "cserf:none", service=service, tags=tags)


class Watch:
    """Passes each record to `handle`, with the lock held. Losing the agent is reported like any
    other change of the member list, whose state is then "disconnected". A heartbeat becomes a
    record too. `loss` tells the log what is missing without the agent. Callers hold the lock."""

    def __init__(self, agent: AnyAgent, target: str, handle: Callable[[Record], None], loss: str) -> None:
        self._loss = loss
        self.member_name: str | None = None
        self.target = target
        self._agent = agent
        self._handle = handle
        self._last_event_id = ""
        self._generation = 0  # A thread ends when this changes. A green one would even survive a fork.

    def start(self) -> None:
        """A forked child calls this again, and resumes at the position of the fork."""
        self.error: CserfError | None = None
        self.attempted = Signal()
        self.reconnects = 0
        self.usable_until = -math.inf  # spares a cache hit the call of `state`
        self._generation += 1
        self._connection: Connection | None = None
        self._state = "disconnected"
        self._silent_at = math.inf
        if not isinstance(self._agent, Agent):
            self._agent.watch(self)
        elif threads_deferred.is_set():
            self.attempted.set()
        else:
            spawn_soon("watch", self._run, self._agent, self._generation)

    @property
    def state(self) -> str:
        # After the process was suspended, a caller can get here before our thread has caught up.
        return self._state if time.monotonic() < self._silent_at else "disconnected"

    def retarget(self, target: str) -> None:
        """Reconnects with other filters. The agent replays whatever arrives in between."""
        if target != self.target:
            self._disconnect()
        self.target = target

    def close(self) -> None:
        self._generation += 1
        self._disconnect()
        if not isinstance(self._agent, Agent):
            self._agent.watches.pop(self, None)
        self.deliver(DISCONNECTED)

    def deliver(self, record: Record) -> None:
        self.member_name = record.get("self", self.member_name)
        self._state = record.get("member_list", self._state)
        self.usable_until = self._silent_at if self._state == "usable" else -math.inf
        self._handle(record)
        if "member_list" in record:
            self.attempted.set()

    def _disconnect(self) -> None:
        if self._connection:
            self._connection.interrupt()
            self._connection = None

    def _run(self, agent: Agent, generation: int) -> None:
        failures = 0
        while generation == self._generation:
            try:
                self._follow(agent, self.target, generation)
            except Exception as error:
                failures = failures + 1 if self.error else 0
                if generation == self._generation:
                    self._note(to_cserf_error(error))
                time.sleep(backoff(failures))

    def _note(self, error: CserfError) -> None:
        if not self.error or self.error.code != error.code:
            log.warning("Cannot watch the cluster, and will keep trying: %s. Until then, %s", error, self._loss,
                        exc_info=traceback_of(error))
        with lock:
            self.error = error
            self.deliver(DISCONNECTED)

    def _follow(self, agent: Agent, target: str, generation: int) -> None:
        """Reads one connection. Returns if retarget() has replaced it, and raises if it fails."""
        with contextlib.closing(agent.open("GET", target, last_event_id=self._last_event_id)) as connection:
            with lock:
                if generation != self._generation:
                    return
                self._connection = connection if target == self.target else None
            try:
                while connection is self._connection:
                    self._read(connection)
            except CserfError:
                with lock:  # retarget() may have woken us, and not be done yet.
                    if connection is self._connection:
                        raise

    def _read(self, connection: Connection) -> None:
        records = connection.read_records(SILENCE_TIMEOUT_S)
        check_process()
        with lock:
            # A replaced connection must not advance the position past events that it filters out.
            if connection is self._connection:
                self.reconnects += bool(self.error and self.member_name)
                self.error = None
                self._last_event_id = connection.last_event_id or self._last_event_id
                self._silent_at = time.monotonic() + SILENCE_TIMEOUT_S
                try:
                    for record in records or [{"event": "heartbeat"}]:
                        self.deliver(record)
                except Exception:
                    self.deliver({"event": "reset", "reason": "missed"})  # The position is already past these records.
                    raise
