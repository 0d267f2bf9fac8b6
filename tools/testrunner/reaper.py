"""Runs a command, and kills every process that it leaves behind.

    reaper.py SECONDS COMMAND...

As a subreaper, this process inherits the command's orphans, even those in a session of their own, and it needs no
privileges for that. It also kills everything after SECONDS (0 for no limit), on a signal, and when its parent dies.
The exit status is that of the command, or 128 plus the number of the signal that ended the run."""

import contextlib
import ctypes
import os
import signal
import sys
from collections.abc import Iterator, Sequence

PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36
TIMED_OUT = 128 + signal.SIGALRM
INTERRUPT_GRACE_S = 20  # Ctrl-C reaches the command too, which then removes its containers and mounts.
SIGNALS = {signal.SIGCHLD, signal.SIGALRM, signal.SIGHUP, signal.SIGINT, signal.SIGTERM}


def launcher(seconds: int = 0) -> list[str]:
    """Returns the prefix that runs a command under this program."""
    return [sys.executable, "-IS", __file__, str(seconds)]


def children() -> Iterator[int]:
    for entry in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError), open(f"/proc/{entry}/stat", "rb") as stat:
            if int(stat.read().rpartition(b")")[2].split()[1]) == os.getpid():
                yield int(entry)


def kill(child: int) -> bool:
    try:
        os.kill(child, signal.SIGKILL)
    except PermissionError:  # It was started with sudo.
        return False
    return True


def kill_descendants() -> None:
    """The children of a killed process become ours, so each round takes the next generation."""
    while [child for child in children() if kill(child)]:
        os.wait()


def wait_for(command: int) -> int:
    while (number := signal.sigwait(SIGNALS)) in (signal.SIGCHLD, signal.SIGINT):
        if number == signal.SIGINT:
            signal.alarm(INTERRUPT_GRACE_S)
        while (exited := os.waitpid(-1, os.WNOHANG))[0]:
            if exited[0] == command:
                status = os.waitstatus_to_exitcode(exited[1])
                return status if status >= 0 else 128 - status
    return 128 + number


def main(seconds: int, command: Sequence[str]) -> int:
    libc = ctypes.CDLL(None)
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
    libc.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    libc.prctl(PR_SET_PDEATHSIG, signal.SIGTERM, 0, 0, 0)
    signal.alarm(seconds)
    if (child := os.fork()) == 0:
        for ignored_by_python in (signal.SIGPIPE, signal.SIGXFSZ):
            signal.signal(ignored_by_python, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        os.execvp(command[0], list(command))
    try:
        return wait_for(child)
    finally:
        kill_descendants()


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]), sys.argv[2:]))
