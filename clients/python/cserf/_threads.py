"""Background threads, and how they call the application's plain and async functions."""

from __future__ import annotations

import _thread
import asyncio
import contextlib
import inspect
import logging
import os
import sys
import threading
from collections.abc import Awaitable, Callable, Coroutine
from concurrent.futures import Future, InvalidStateError, wait
from contextvars import Context
from typing import Any

from ._executors import record_executor_calls, record_wrapped_calls


class _SafeLog(logging.LoggerAdapter):  # type: ignore[type-arg]
    """The logger "cserf". A handler or filter that raises must not end the loop that has logged."""

    def log(self, level: int, msg: object, *args: object, **options: Any) -> None:
        try:
            self.logger.log(level, msg, *args, stacklevel=2, **options)
        except Exception:
            with contextlib.suppress(Exception):
                print(str(msg) % args, file=sys.stderr)


log = _SafeLog(logging.getLogger("cserf"), {})

# Guards all shared state, and is never held during blocking I/O, a load or a callback. There is only
# one lock so that a fork can take it: a child then never finds a half-updated cache, or a lock that
# belongs to a thread that it does not have.
lock = threading.RLock()


def _release_lock_in_child() -> None:
    """uWSGI runs no hook before its fork, so the lock may belong to a thread that the child does not have."""
    try:
        lock.release()
    except RuntimeError:
        lock._at_fork_reinit()  # type: ignore[attr-defined]  # The standard library does the same with its own locks.


os.register_at_fork(before=lock.acquire, after_in_parent=lock.release, after_in_child=_release_lock_in_child)


# Set in a process that will fork without Python's hooks, which is safe only while it has no other thread.
threads_deferred = threading.Event()


def spawn(name: str, target: Callable[..., None], *args: object) -> threading.Thread:
    thread = threading.Thread(name=f"cserf {name}", target=target, args=args, daemon=True)
    Context().run(thread.start)  # It is no part of a job that happens to start it.
    return thread


def spawn_soon(name: str, target: Callable[..., None], *args: object) -> None:
    """Like spawn(), but never switches to another green thread, as Thread.start() does. In the child
    of a fork, that would run the parent's requests, even if the child is about to call exec.

    While threads are deferred, this does nothing. Each caller runs again in the child of a fork.
    """
    if threads_deferred.is_set():
        return
    if green_library():
        _thread.start_new_thread(spawn, (name, target, *args))
    else:
        spawn(name, target, *args)


def green_library() -> str | None:
    """Returns "gevent" or "eventlet" if that library has replaced threads with its green threads."""
    if "threading" in getattr(sys.modules.get("gevent.monkey"), "saved", ()):
        return "gevent"
    if "thread" in getattr(sys.modules.get("eventlet.patcher"), "already_patched", ()):
        return "eventlet"
    return None


def running_loop() -> asyncio.AbstractEventLoop | None:
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


def on_client_thread() -> bool:
    return threading.current_thread().name.startswith("cserf ")


class StopSignal(threading.Event):
    """An Event that a coroutine can wait for too: setting it completes `future`."""

    def __init__(self) -> None:
        super().__init__()
        self.future: Future[None] = Future()
        self.future.set_running_or_notify_cancel()  # From now on, a coroutine cannot cancel it.

    def set(self) -> None:
        super().set()
        with contextlib.suppress(InvalidStateError):  # It was set before.
            self.future.set_result(None)


class OwnLoop:
    """An event loop on the calling thread that outlasts one coroutine, so that the tasks of an
    async start() run until stop(). It is created when it is first needed."""

    def __init__(self) -> None:
        self._loop: asyncio.AbstractEventLoop | None = None

    def run(self, coroutine: Coroutine[Any, Any, object]) -> object:
        if not self._loop:
            self._loop = asyncio.new_event_loop()
            asyncio.set_event_loop(self._loop)
        return self._loop.run_until_complete(coroutine)

    def wait(self, stopping: StopSignal) -> None:
        if self._loop:
            self.run(asyncio.wait([asyncio.wrap_future(stopping.future, loop=self._loop)]))
        stopping.wait()

    def close(self) -> None:
        """Cancels the remaining tasks and waits for them, as asyncio.run() does."""
        if not self._loop:
            return
        with contextlib.closing(self._loop) as loop:
            if tasks := asyncio.all_tasks(loop):
                for task in tasks:
                    task.cancel()
                self.run(asyncio.wait(tasks))
            self.run(loop.shutdown_asyncgens())
            self.run(loop.shutdown_default_executor())


def run_on(loop: asyncio.AbstractEventLoop, coroutine: Coroutine[Any, Any, object]) -> object:
    """Runs a coroutine on another thread's loop, and waits for its result. It is canceled if the loop closes."""
    future = asyncio.run_coroutine_threadsafe(coroutine, loop)
    while not future.done():
        wait([future], timeout=1)
        if loop.is_closed():
            future.cancel()
    if future.cancelled():
        raise asyncio.CancelledError
    return future.result()


class Callback:
    """A function of the application, for a background thread to call and wait for.

    A coroutine runs on the event loop that registered the function, because the application's
    connection pools are bound to that loop. Without such a loop, it runs on the caller's
    `own_loop`, or else on one that ends with the call.
    """

    def __init__(self, function: Callable[..., object]) -> None:
        if not callable(function):
            raise TypeError(f"expected a function, not {function!r}")
        self.function = function
        self._pid = os.getpid()
        self._loop = running_loop()
        self._awaited_loop: asyncio.AbstractEventLoop | None = None
        self._is_async = inspect.iscoroutinefunction(function)
        self._warned_of_tasks = False

    def coroutine_loop(self) -> asyncio.AbstractEventLoop | None:
        """Returns the application's event loop, if the function is known to be async and to run there."""
        return self._usable_loop() if self._is_async else None

    def is_blocked(self) -> bool:
        """Whether a call is waiting for an event loop that has stopped, or that belongs to the calling thread."""
        loop = self._awaited_loop
        return loop is not None and (loop is running_loop() or not loop.is_running())

    def __call__(self, *args: object, stopping: StopSignal | None = None, own_loop: OwnLoop | None = None) -> Any:
        result = self.function(*args)
        if not inspect.isawaitable(result):
            return result
        coroutine = _await_until(result, stopping or StopSignal())
        if loop := self._usable_loop():
            self._awaited_loop = loop
            try:
                return run_on(loop, coroutine)
            finally:
                self._awaited_loop = None
        return own_loop.run(coroutine) if own_loop else asyncio.run(self._alone(coroutine, stopping))

    def _usable_loop(self) -> asyncio.AbstractEventLoop | None:
        return self._loop if self._loop and not self._loop.is_closed() and self._pid == os.getpid() else None

    async def _alone(self, coroutine: Awaitable[object], stopping: StopSignal | None) -> object:
        result = await coroutine
        leaves_tasks = any(task is not asyncio.current_task() for task in asyncio.all_tasks())
        if leaves_tasks and not self._warned_of_tasks and not (stopping and stopping.is_set()):
            self._warned_of_tasks = True
            log.warning("Canceling the tasks that %r has left running, because it was registered without an event loop; "
                        "await them, or register it from a coroutine", self.function)
        return result


async def _await_until(awaitable: Awaitable[object], stopping: StopSignal) -> object:
    """Cancels `awaitable` at the signal, and then still waits for it to clean up."""
    record_executor_calls()
    task = asyncio.ensure_future(awaitable)
    if not stopping.is_set():
        stopped: asyncio.Future[Any] = asyncio.wrap_future(stopping.future)
        await asyncio.wait([task, stopped], return_when=asyncio.FIRST_COMPLETED)
        stopped.cancel()  # Otherwise, a later signal would call into a loop that has been closed.
    if task.cancelled() and not stopping.is_set():
        raise RuntimeError("the function raised CancelledError, although it was not told to stop")
    record_wrapped_calls(task)
    task.cancel()
    return await task
