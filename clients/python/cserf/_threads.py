"""Background threads, and how they call the application's plain and async functions."""

from __future__ import annotations

import asyncio
import inspect
import logging
import os
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import Future, wait
from typing import Any

log = logging.getLogger("cserf")

# Guards all shared state, and is never held during I/O, a load or a callback. There is only one
# lock so that a fork can take it: a child then never finds a half-updated cache, or a lock that
# belongs to a thread that it does not have.
lock = threading.RLock()
os.register_at_fork(before=lock.acquire, after_in_parent=lock.release, after_in_child=lock.release)


def spawn(name: str, target: Callable[..., None], *args: object) -> threading.Thread:
    thread = threading.Thread(name=f"cserf {name}", target=target, args=args, daemon=True)
    thread.start()
    return thread


def on_client_thread() -> bool:
    return threading.current_thread().name.startswith("cserf ")


class StopSignal(threading.Event):
    """An Event that a coroutine can wait for too: setting it cancels `future`."""

    def __init__(self) -> None:
        super().__init__()
        self.future: Future[None] = Future()

    def set(self) -> None:
        super().set()
        self.future.cancel()


class Callback:
    """A function of the application, for a background thread to call and wait for.

    A coroutine runs on the event loop that registered the function, because the application's
    connection pools are bound to that loop. Without such a loop, it gets a temporary one.
    """

    def __init__(self, function: Callable[..., object]) -> None:
        if not callable(function):
            raise TypeError(f"expected a function, not {function!r}")
        self.function = function
        self._pid = os.getpid()
        try:
            self._loop: asyncio.AbstractEventLoop | None = asyncio.get_running_loop()
        except RuntimeError:
            self._loop = None

    def __call__(self, *args: object, stopping: StopSignal | None = None) -> Any:
        result = self.function(*args)
        if not inspect.isawaitable(result):
            return result
        coroutine = _await_until(result, stopping or StopSignal())
        if self._loop is None or self._loop.is_closed() or self._pid != os.getpid():
            return asyncio.run(coroutine)
        future = asyncio.run_coroutine_threadsafe(coroutine, self._loop)
        while not future.done():
            wait([future], timeout=1)
            if self._loop.is_closed():
                future.cancel()
        if future.cancelled():
            raise asyncio.CancelledError
        return future.result()


async def _await_until(awaitable: Awaitable[object], stopping: StopSignal) -> object:
    """Cancels `awaitable` at the signal, and then still waits for it to clean up."""
    task = asyncio.ensure_future(awaitable)
    if not stopping.is_set():
        stopped: asyncio.Future[Any] = asyncio.wrap_future(stopping.future)
        await asyncio.wait([task, stopped], return_when=asyncio.FIRST_COMPLETED)
    if task.cancelled() and not stopping.is_set():
        raise RuntimeError("the function raised CancelledError, although it was not told to stop")
    task.cancel()
    return await task
