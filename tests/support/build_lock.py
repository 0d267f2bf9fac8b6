"""Serializes the tests that install from build/.

`make install` reconfigures that directory, and Meson refuses to do so while another process does."""

import contextlib
import fcntl
import os

from agents import REPOSITORY


@contextlib.contextmanager
def build_lock():
    directory = os.open(REPOSITORY / "build", os.O_RDONLY)
    try:
        fcntl.flock(directory, fcntl.LOCK_EX)
        yield
    finally:
        os.close(directory)
