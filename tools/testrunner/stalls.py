"""Detects stalls: periods in which this process is not scheduled.

An agent that stalls for as long looks dead to the other members. A test that failed during a stall therefore says
nothing about the program, and runs again."""

import collections
import threading
import time

STEP_S = 0.05
NOTED_S = 0.05  # shorter delays are not recorded
STALLED_S = 0.3  # most of the probe timeout, which is 0.5 s
TRIES = 3

_late: collections.deque[tuple[float, float]] = collections.deque(maxlen=10_000)  # (when, seconds)


def _watch() -> None:
    while True:
        due = time.monotonic() + STEP_S
        time.sleep(STEP_S)
        now = time.monotonic()
        if now - due > NOTED_S:
            _late.append((now, now - due))


def start() -> None:
    threading.Thread(target=_watch, daemon=True).start()


def worst_since(moment: float) -> float:
    """Returns the longest delay, in seconds, since a value of time.monotonic()."""
    return max((late for when, late in list(_late) if when >= moment), default=0.0)
