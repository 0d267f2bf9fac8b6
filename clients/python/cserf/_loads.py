"""Loads in progress: which of them may store their result, and how readers wait for a shared one."""

from __future__ import annotations

import threading
import time
from typing import Any

from ._threads import Signal

TURN_S = 5  # how long readers wait for a shared load, before one of them starts another
TURNS_MAX = 4  # how many loads a reader waits for, before it calls its own loader regardless

MISSING: Any = object()


class Turn:
    """The time during which one reader loads and the others wait. It ends early when a load does."""

    def __init__(self) -> None:
        self.thread = threading.get_ident()
        self.ended = Signal()
        self._deadline = time.monotonic() + TURN_S

    def time_left(self) -> float:
        return max(self._deadline - time.monotonic(), 0)


class Ticket:
    """Stands for the loads of one key that began after its last invalidation. Callers hold the lock.

    A load may store its value only if the cache still has its ticket. An invalidation removes the
    ticket, because the load may have read the data before the write. Later readers get a new
    ticket, so they never wait for such a load either.
    """

    def __init__(self) -> None:
        self.loads = 0
        self.value = MISSING  # the result of the first load that succeeds
        self.turn: Turn | None = None

    def pass_turn(self, turn: Turn | None) -> None:
        if self.turn:
            self.turn.ended.set()
        self.turn = turn


class Miss:
    """A call of get() that has found no entry."""

    def __init__(self, key: str) -> None:
        self.key = key
        self.value = MISSING
        self.ticket: Ticket | None = None  # None if the read bypasses the cache
        self.turns: list[Turn] = []  # those that it has waited for
        self.is_loading = False
