"""The application's answerers, which run beside each other so that a slow answer delays no other query.

Plain functions share a few threads. Django and others keep a database connection for each thread, so
with many threads, a burst of queries to all workers would use up the database's connections. But a few
threads cannot keep up with a slow answerer, and answerers that ask each other would wait for themselves.
A call therefore stops counting once it is slow, and the threads that this adds end as soon as they are idle.
A coroutine has no such state, so whatever is awaited gets all threads at once.
"""

from __future__ import annotations

import contextlib
import inspect
import threading
import time
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from ._listeners import QUEUED_CALLS_MAX, Registry
from ._threads import Callback, lock, log, spawn_soon

THREADS_MAX = 64  # in each pool
PLAIN_QUICK_MAX = 4  # calls that have been running for less than SLOW_S
SLOW_S = 0.25
# The default timeout of ask(). Once a call has waited this long, the newest goes first. Otherwise, an
# answerer that has fallen behind would only ever answer queries that have ended.
BACKLOG_S = 5


class Task(NamedTuple):
    run: Callable[[], None]  # never raises
    queued_at: float


class Call(NamedTuple):
    answerer: Callback
    slow_at: float


def _has_room(calls: list[Call], limit: int, answerer: Callback) -> bool:
    """No answerer may take the last place, so that it cannot block the others."""
    return len(calls) < limit and sum(call.answerer is answerer for call in calls) < limit - 1


class Pool:
    """Threads that are added as needed, and that serve the answerers in turn. Callers hold the lock."""

    def __init__(self, quick_max: int) -> None:
        self._quick_max = quick_max
        self._queues: dict[Callback, deque[Task]] = {}  # only those that are not empty
        self._running: list[Call] = []  # the oldest first
        self._changed = threading.Condition(lock)
        self._threads = 0
        self._has_timer = False
        self._closed = False

    def close(self) -> None:
        self._closed = True
        self._queues.clear()
        self._changed.notify_all()

    def submit(self, callback: Callback, run: Callable[[], None]) -> None:
        if self._closed:
            return
        queue = self._queues.setdefault(callback, deque())
        if len(queue) >= QUEUED_CALLS_MAX:
            log.warning("Dropping %d queued queries, because %r is too slow", len(queue), callback.function)
            queue.clear()
        queue.append(Task(run, time.monotonic()))
        self._dispatch()

    def _quick_calls(self) -> list[Call]:
        now = time.monotonic()
        return [call for call in self._running if call.slow_at > now]

    def _next_answerer(self, quick: list[Call]) -> Callback | None:
        return next((each for each in self._queues
                     if _has_room(quick, self._quick_max, each) and _has_room(self._running, THREADS_MAX, each)), None)

    def _dispatch(self) -> None:
        """Finds a thread for the next task, which then does the same. If no task may start yet, sets the timer."""
        quick = self._quick_calls()
        with contextlib.suppress(RuntimeError):  # The process is at its limit of threads, or is exiting.
            if self._next_answerer(quick):
                self._changed.notify()
                if self._threads == len(self._running):
                    spawn_soon("answers", self._run)
                    self._threads += 1
            elif self._queues and quick and not self._has_timer:
                spawn_soon("answers", self._dispatch_at, quick[0].slow_at)
                self._has_timer = True

    def _dispatch_at(self, moment: float) -> None:
        time.sleep(max(0, moment - time.monotonic()))
        with lock:
            self._has_timer = False
            self._dispatch()

    def _take(self, callback: Callback) -> Task:
        queue = self._queues.pop(callback)
        task = queue.pop() if time.monotonic() - queue[0].queued_at >= BACKLOG_S else queue.popleft()
        if queue:
            self._queues[callback] = queue  # now behind the others
        return task

    def _run(self) -> None:
        call = None
        while True:
            with lock:
                if call:
                    self._running.remove(call)
                while not (callback := self._next_answerer(self._quick_calls())):
                    if self._closed or self._threads > self._quick_max:
                        self._threads -= 1
                        return
                    self._changed.wait()
                task, call = self._take(callback), Call(callback, time.monotonic() + SLOW_S)
                self._running.append(call)
                self._dispatch()
            task.run()


def _new_pools() -> tuple[Pool, Pool]:
    return Pool(PLAIN_QUICK_MAX), Pool(THREADS_MAX)


class Answerers(Registry):
    """Calls the callbacks of Cluster.answer(). A topic is the name of a query."""

    def __init__(self, on_cancel: Callable[[], None]) -> None:
        super().__init__(on_cancel)
        self._plain, self._async = _new_pools()

    def start(self) -> None:
        """A forked child calls this again, and leaves the queries that were queued to its parent."""
        self.close()  # Green threads survive a fork.
        self._closed = False
        self._plain, self._async = _new_pools()

    def close(self) -> None:
        self._closed = True
        self._plain.close()
        self._async.close()

    def notify(self, name: str, query: object, respond: Callable[[Any], None]) -> int:
        """Queues a call of each of the name's answerers, and returns their number. respond() gets
        each result, or None for a failure, and must not block."""
        callbacks = self._callbacks(name)
        for callback in callbacks:
            pool = self._async if callback.is_async else self._plain
            pool.submit(callback, partial(self._call, callback, partial(self._begin, callback, query), respond))
        return len(callbacks)

    def _begin(self, callback: Callback, query: object) -> object:
        if callback not in self._topics:
            return None
        return callback(query) if callback.is_async else callback.function(query)

    def _call(self, callback: Callback, step: Callable[[], object], respond: Callable[[Any], None]) -> None:
        """On our own thread, even sys.exit() must not silence the other answerers."""
        try:
            result = step()
            if inspect.isawaitable(result):  # A lambda, for example, has turned out to be async.
                with lock:
                    self._async.submit(callback, partial(self._call, callback, partial(callback.finish, result), respond))
            else:
                respond(result)
        except BaseException as error:
            self._log_failure(callback, error)
            respond(None)
