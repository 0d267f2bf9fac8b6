"""Tells whether a job may be waiting for the code that calls close(), which then must not wait an hour for the job.

A job can wait for its tasks in any way, such as with an Event or a lock, and Python does not say who will end such a
wait. So all that descends from the job's work counts. Coroutines inherit a context variable, but threads start with an
empty context and have no record of their parent. Thread.start() therefore gets a wrapper, which passes the variable
on to the threads that a job starts, and leaves all others alone. The threads of a pool may serve the rest of the
application too, so ThreadPoolExecutor.submit() gets one that passes it on to the task alone.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import functools
import logging
import sys
import threading
import traceback
import weakref
from collections.abc import Callable
from concurrent.futures import Future
from contextvars import ContextVar
from types import CodeType, FrameType, MethodType
from typing import Any

from ._threads import lock, running_loop

calling_job: ContextVar[object] = ContextVar("cserf calling job", default=None)
# A job refers to its thread, so a strong reference would keep both forever.
_job_of_thread: weakref.WeakKeyDictionary[threading.Thread, weakref.ref[Any]] = weakref.WeakKeyDictionary()


def enter_job(job: object) -> None:
    """Marks the calling thread, and all that it starts, as the work of this job."""
    with lock, contextlib.suppress(RuntimeError):  # The pools cannot be imported once Python is shutting down.
        _wrap_thread_start()
        _wrap_submit()
    _mark_thread(job)


def _mark_thread(job: object) -> None:
    _job_of_thread[threading.current_thread()] = weakref.ref(job)
    calling_job.set(job)


@functools.cache
def _wrap_thread_start() -> None:
    original = threading.Thread.start

    @functools.wraps(original)
    def start(thread: threading.Thread) -> None:
        job = calling_job.get()
        # An event loop shares its pool with the whole application, and other libraries of asyncio do the same.
        if job and not running_loop():
            _pass_on(job, thread)
        original(thread)

    setattr(threading.Thread, "start", start)


def _pass_on(job: object, thread: threading.Thread) -> None:
    original = thread.run

    def run(self: threading.Thread) -> None:
        vars(self).pop("run", None)  # It is a reference cycle.
        _mark_thread(job)
        original()

    setattr(thread, "run", MethodType(run, thread))  # Sentry wraps it too, and expects a method.


@functools.cache
def _wrap_submit() -> None:
    thread_pool = concurrent.futures.ThreadPoolExecutor
    original = thread_pool.submit

    @functools.wraps(original)
    def submit(pool: Any, function: Callable[..., Any], /, *args: Any, **options: Any) -> Future[Any]:
        job = calling_job.get()
        if job and not running_loop() and type(pool) is thread_pool:  # A subclass may have to pickle the function.
            function = functools.partial(_run_task, job, function)
        token = calling_job.set(None)
        try:
            return original(pool, function, *args, **options)
        finally:
            calling_job.reset(token)

    setattr(thread_pool, "submit", submit)


def _run_task(job: object, function: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
    _mark_thread(job)
    try:
        return function(*args, **options)
    finally:
        calling_job.set(None)
        _job_of_thread.pop(threading.current_thread(), None)


def _receivers(innermost: FrameType | None, *methods: CodeType) -> list[Any]:
    """Returns the objects whose calls of these methods are on a stack. A thread that has ended, or is green, has none."""
    if not innermost:
        return []
    return [frame.f_locals["self"] for frame, _ in traceback.walk_stack(innermost) if frame.f_code in methods]


def is_waiting_for_caller(thread: threading.Thread) -> bool:
    """Whether a thread is joining the calling thread, or wants the result of the executor's task that has made this call.

    This also finds the tasks of a scheduler or a pool that is older than the job.
    """
    tasks = [frame.f_locals.get("self") for frame, _ in traceback.walk_stack(sys._getframe())
             if frame.f_globals.get("__name__") == "concurrent.futures.thread"]
    own = [threading.current_thread(), *(getattr(task, "future", None) for task in tasks)]
    awaited = _receivers(sys._current_frames().get(thread.ident or 0), threading.Thread.join.__code__, Future.result.__code__)
    return any(each in own for each in awaited)


def _captures(function: object, value: object) -> bool:
    with contextlib.suppress(ValueError):  # A cell may be empty.
        return any(cell.cell_contents is value for cell in getattr(function, "__closure__", None) or ())
    return False


def _depends_on(future: Future[Any], loop: asyncio.AbstractEventLoop) -> bool:
    """Whether the future is a result of run_coroutine_threadsafe() for this loop, and not a pool's or another loop's.

    Only private attributes tell. Until the loop has begun the coroutine, only its queue does, and uvloop hides that.
    """
    if future.running() or future.done():
        return False
    if callbacks := getattr(future, "_done_callbacks", None):
        if any(_captures(callback, loop) for callback in callbacks):
            return True
    queue = getattr(loop, "_ready", None)
    return not callbacks if queue is None else any(_captures(handle._callback, future) for handle in list(queue))


def is_waiting_for_coroutine(job: object, loop: asyncio.AbstractEventLoop) -> bool:
    """Whether a thread of the job wants the result of a coroutine on this loop."""
    frames = sys._current_frames()
    stacks = [frames.get(thread.ident or 0) for thread in threading.enumerate() if _job_of_thread.get(thread) == weakref.ref(job)]
    return any(_depends_on(future, loop) for stack in stacks for future in _receivers(stack, Future.result.__code__))


def holds_shared_lock() -> bool:
    """Whether the caller is a signal handler that has interrupted this client, or a log call that another thread waits for."""
    if lock._is_owned():  # type: ignore[attr-defined]  # Condition relies on it too.
        return True
    held = _receivers(sys._getframe(), logging.Handler.handle.__code__)
    others = [stack for thread, stack in sys._current_frames().items() if held and thread != threading.get_ident()]
    methods = logging.Handler.handle.__code__, logging.StreamHandler.flush.__code__
    return any(handler in held for stack in others for handler in _receivers(stack, *methods))
