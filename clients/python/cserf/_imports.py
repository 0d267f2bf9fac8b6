"""Keeps jobs and answers out of the children of multiprocessing, which are helpers without the application's state.

With the start methods "spawn" and "forkserver", a child imports the application's modules again, and so
repeats their calls of job() and answer(). As after a fork, those belong to the parent. The workers of some
web servers are started in the same way, but they are meant to take part.
"""

from __future__ import annotations

import os
import sys
import traceback
from itertools import takewhile
from types import FrameType

SERVERS = {"uvicorn", "hypercorn", "granian"}
BOOTSTRAP_MODULES = {"multiprocessing.spawn", "multiprocessing.forkserver"}


def _module(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def _stack() -> list[FrameType]:
    """Returns the frames of the calling thread, from the innermost."""
    return [frame for frame, _ in traceback.walk_stack(sys._getframe())]


def is_importing() -> bool:
    return any(_module(frame) in ("importlib._bootstrap", "_frozen_importlib") for frame in _stack())


def is_forking_helper() -> bool:
    """Whether multiprocessing has made the current fork. A server that runs in one of its children forks by itself."""
    modules = (module for module in map(_module, _stack()) if module.startswith("multiprocessing."))
    return next(modules, "") == "multiprocessing.popen_fork"


def belongs_to_parent(call: str) -> bool:
    """Whether the current call, such as "job NAME", only repeats that of the parent. If not, later children learn of it."""
    import multiprocessing  # See call_before_pools_are_joined() for why this is not imported earlier.

    stack = _stack()
    own = list(takewhile(lambda frame: not _module(frame).startswith("multiprocessing."), stack))
    is_import = any(frame.f_code.co_name == "<module>" for frame in own)
    if is_import and len(own) < len(stack) and _module(stack[len(own)]) in BOOTSTRAP_MODULES:
        return True
    # Every child gets a copy of this dictionary before it runs its function.
    inherited = getattr(multiprocessing.current_process(), "_config", {})
    key = f"cserf {call}"
    is_server = any(_module(frame).partition(".")[0] in SERVERS for frame in own)
    if is_import and not is_server and multiprocessing.parent_process() and inherited.get(key, os.getpid()) != os.getpid():
        return True
    inherited[key] = os.getpid()
    return False
