"""Recognizes servers and libraries under which the client's threads cannot work, and logs what to change.

None of this raises, because the application can still serve without its caches and jobs.
"""

from __future__ import annotations

import os
import sys
from typing import Any

from ._threads import green_library, log, spawn_soon

_green_at_import = green_library()
_pid = os.getpid()
_logged: set[str] = set()


def _after_fork() -> None:
    global _pid
    _pid = os.getpid()
    _logged.clear()


os.register_at_fork(after_in_child=_after_fork)


def _log_once(message: str) -> None:
    if message not in _logged:
        _logged.add(message)
        log.error("%s", message)


def _is_on(uwsgi: Any, option: str) -> bool:
    value = uwsgi.opt.get(option, b"false")
    if isinstance(value, list):
        value = value[-1]
    return not isinstance(value, bytes) or value.lower() not in (b"false", b"off", b"no", b"n", b"0")


def check_uwsgi(standalone: bool) -> None:
    """uWSGI forks without Python's hooks, and before 2.0.27 runs no threads, unless it is told to."""
    uwsgi: Any = sys.modules.get("uwsgi")
    if not hasattr(uwsgi, "opt"):
        return
    if not uwsgi.has_threads:
        _log_once("uWSGI runs no threads, so jobs, caches and invalidations will stall; set its option enable-threads")
    will_fork = uwsgi.masterpid() == os.getpid() or (uwsgi.masterpid() == 0 and uwsgi.numproc > 1)
    has_hooks = _is_on(uwsgi, "py-call-uwsgi-fork-hooks") or _is_on(uwsgi, "py-call-fork-hooks")
    if uwsgi.worker_id() == 0 and will_fork and not has_hooks and not standalone:
        _log_once("uWSGI will fork its workers without Python's hooks, so they will neither cache nor send invalidations, "
                  "and can hang; set its option lazy-apps, or py-call-uwsgi-fork-hooks")


def check_process() -> None:
    """Notices what can only go wrong after the import. It is cheap, so every miss and invalidation calls it."""
    if os.getpid() != _pid:
        _log_once("This process was forked without Python's hooks, so it neither caches nor sends invalidations; import cserf "
                  "after the fork, which under uWSGI takes the option lazy-apps")
    if not _green_at_import and (library := green_library()):
        _log_once(f"{library} has patched threading after cserf was imported, so the client can hang or crash; patch before "
                  "any other import, and do not use gunicorn's --preload")


def check_forked_child(has_jobs: bool) -> None:
    """Unlike threads, green threads survive a fork, and nothing can remove those of a job."""
    library = green_library()
    if library == "eventlet":
        _log_once("eventlet's event loop does not survive a fork, so this process may neither cache nor send invalidations; "
                  "call cserf.connect() after the fork, and do not use gunicorn's --preload")
    elif library and has_jobs:
        # gevent's subprocess forks too, but that child calls exec before another green thread runs.
        spawn_soon("fork", _log_once,
                   "Under gevent, a forked child continues the current task of its parent's job, which then runs twice; call "
                   "cluster.job() after the fork, as in gunicorn's post_worker_init hook, or do not use --preload")
