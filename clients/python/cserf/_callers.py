"""Tells whether a job may be waiting for the code that calls close(), which then must not wait an hour for the job.

A job can wait for its tasks in any way, such as with an Event or a lock, and Python does not say who will end such a
wait. So all that descends from the job's work counts. Coroutines inherit a context variable, but threads start with an
empty context and have no record of their parent. Thread.start() therefore gets a wrapper, which passes the variable
on to the threads that a job starts, and leaves all others alone.
"""

from __future__ import annotations

import functools
import logging
import sys
import threading
import traceback
import weakref
from concurrent.futures import Future
from contextvars import ContextVar
from types import CodeType, FrameType, MethodType
from typing import Any

from ._threads import lock, running_loop

calling_job: ContextVar[object] = ContextVar("cserf calling job", default=None)
_job_of_thread: weakref.WeakKeyDictionary[threading.Thread, object] = weakref.WeakKeyDictionary()


def enter_job(job: object) -> None:
    """Marks the calling thread, and all that it starts, as the work of this job."""
    with lock:
        _wrap_thread_start()
    _job_of_thread[threading.current_thread()] = job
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
        _job_of_thread[self] = job
        calling_job.set(job)
        original()

    setattr(thread, "run", MethodType(run, thread))  # Sentry wraps it too, and expects a method.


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


def is_waiting_for_coroutine(job: object) -> bool:
    """Whether a thread of the job wants the result of run_coroutine_threadsafe(), whose future never counts as running."""
    frames = sys._current_frames()
    stacks = [frames.get(thread.ident or 0) for thread in threading.enumerate() if _job_of_thread.get(thread) is job]
    return any(not future.running() and not future.done()
               for stack in stacks for future in _receivers(stack, Future.result.__code__))


def holds_shared_lock() -> bool:
    """Whether the caller is a signal handler that has interrupted this client or a log call, which any job may need."""
    is_logging = _receivers(sys._getframe(), logging.Handler.handle.__code__)
    return bool(is_logging) or lock._is_owned()  # type: ignore[attr-defined]  # Condition relies on it too.
