"""The application's answerers, which run beside each other so that a slow answer delays no other query.

Plain functions share a few threads. Django and others keep a database connection for each thread, so
with many threads, a burst of queries to all workers would use up the database's connections. A coroutine
has no such state, so whatever is awaited gets a larger pool.
"""

from __future__ import annotations

import contextlib
import inspect
import threading
import time
from collections import Counter, deque
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from ._listeners import QUEUED_CALLS_MAX, Registry
from ._threads import Callback, lock, log, spawn_soon

PLAIN_ANSWERS_MAX = 4
PLAIN_SHARE_MAX = 3  # for one answerer, so that it cannot block the others
ASYNC_ANSWERS_MAX = 64
# The default timeout of ask(). Once a call has waited this long, the newest goes first. Otherwise, an
# answerer that has fallen behind would only ever answer queries that have ended.
BACKLOG_S = 5


class Task(NamedTuple):
    run: Callable[[], None]  # never raises
    queued_at: float


class Pool:
    """Threads that are added as needed, and that serve the answerers in turn. Callers hold the lock."""

    def __init__(self, threads_max: int, share_max: int) -> None:
        self._threads_max, self._share_max = threads_max, share_max
        self._queues: dict[Callback, deque[Task]] = {}  # only those that are not empty
        self._running: Counter[Callback] = Counter()
        self._changed = threading.Condition(lock)
        self._threads = 0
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
        self._changed.notify()
        startable = sum(min(len(queue), self._share_max - self._running[each]) for each, queue in self._queues.items())
        with contextlib.suppress(RuntimeError):  # The process is at its limit of threads, or is exiting.
            while self._threads < min(sum(self._running.values()) + startable, self._threads_max):
                spawn_soon("answers", self._run)
                self._threads += 1

    def _next_answerer(self) -> Callback | None:
        return next((callback for callback in self._queues if self._running[callback] < self._share_max), None)

    def _take(self, callback: Callback) -> Task:
        queue = self._queues.pop(callback)
        task = queue.pop() if time.monotonic() - queue[0].queued_at >= BACKLOG_S else queue.popleft()
        if queue:
            self._queues[callback] = queue  # now behind the others
        self._running[callback] += 1
        return task

    def _run(self) -> None:
        while True:
            with lock:
                self._changed.wait_for(lambda: self._closed or self._next_answerer())
                if not (callback := self._next_answerer()):
                    return
                task = self._take(callback)
            task.run()
            with lock:
                self._running -= Counter([callback])  # This also removes a count of zero.


def _new_pools() -> tuple[Pool, Pool]:
    return Pool(PLAIN_ANSWERS_MAX, PLAIN_SHARE_MAX), Pool(ASYNC_ANSWERS_MAX, ASYNC_ANSWERS_MAX)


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
