"""Notices the end of the program before Python waits for its pools and child processes.

Python does that before it calls `atexit`. A job's pool works until the job is told to stop, so a
process that left this to `atexit` would hang, and keep the job.
"""

from __future__ import annotations

import contextlib
import importlib
import sys
import threading
import time
from collections.abc import Callable
from functools import partial

from ._threads import log, spawn

EXIT_GRACE_S = 5
# Each of these modules registers a hook that joins the threads in this dictionary.
POOLS = {"concurrent.futures.thread": "_threads_queues", "concurrent.futures.process": "_threads_wakeups"}


def call_at_exit(function: Callable[[], None]) -> None:
    """Calls `function` once the main thread and the program's other non-daemon threads have ended."""
    _pool_threads()  # Hooks run in reverse order, so those of the pools must be registered first.
    # The standard library's pools use the same private function. It refuses once the main thread has ended.
    with contextlib.suppress(AttributeError, RuntimeError):
        getattr(threading, "_register_atexit")(partial(_after_main_thread, function))


def is_multiprocessing_child() -> bool:
    multiprocessing = sys.modules.get("multiprocessing")
    return bool(multiprocessing and multiprocessing.parent_process())


def warn_if_still_alive(message: str) -> None:
    """Nothing tells a pool that works for a job from one in which the program lives on, except that the latter goes on."""
    def warn() -> None:
        time.sleep(EXIT_GRACE_S)
        if any(thread.is_alive() for thread in _pool_threads()):
            log.warning("%s", message)

    if _pool_threads():
        with contextlib.suppress(RuntimeError):
            spawn("exit", warn)


def _pool_threads() -> set[threading.Thread]:
    threads: set[threading.Thread] = set()
    for module, name in POOLS.items():
        with contextlib.suppress(Exception):  # Not every platform has both modules.
            threads.update(list(getattr(importlib.import_module(module), name, ())))
    return threads


def _program_threads() -> list[threading.Thread]:
    others = _pool_threads() | {threading.main_thread()}
    return [thread for thread in threading.enumerate() if thread.is_alive() and not thread.daemon and thread not in others]


def _after_main_thread(function: Callable[[], None]) -> None:
    if not _program_threads():
        function()
        return
    # Waiting here would block the threads that join the main thread.
    with contextlib.suppress(RuntimeError):  # Python 3.12.0 to 3.12.2 start no more threads at this point.
        spawn("exit", _after_program_threads, function)


def _after_program_threads(function: Callable[[], None]) -> None:
    while threads := _program_threads():
        threads[0].join()
    function()
