"""Records what each machine of a site observes, with timestamps: the events that its handler receives, and the member
list that its agent serves.

Times are seconds of uptime, which handlers read from /proc/uptime."""

import threading
import time
from collections import namedtuple

POLL_SECONDS = 0.2
# Uses only shell builtins, so that a handler run costs one process.
HANDLER = """#!/bin/sh
read -r now _ </proc/uptime
if [ "$SERF_EVENT" = user ]; then
    echo "$now user $SERF_USER_EVENT"
else
    while read -r name _; do echo "$now $SERF_EVENT $name"; done
fi >>"$0.log"
"""

Event = namedtuple("Event", "time kind subject")


def now():
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class Observer:
    """Polls one machine's member list five times a second, whenever `connect` reaches an agent."""

    def __init__(self, directory, connect):
        self.handler = directory / "handler"
        self.handler.write_text(HANDLER, encoding="ascii")
        self.handler.chmod(0o755)
        self.lists = []  # (time, {name: (status, address)})
        self._over = threading.Event()
        self._thread = threading.Thread(target=self._watch, args=(connect,), daemon=True)
        self._thread.start()

    def events(self):
        """The events that the handler was called for."""
        try:
            lines = self.handler.with_name("handler.log").read_text(encoding="utf-8").splitlines()
        except FileNotFoundError:
            return []
        return [Event(float(when), kind, subject) for when, kind, subject in map(str.split, lines)]

    def close(self):
        self._over.set()

    def _watch(self, connect):
        while not self._over.wait(POLL_SECONDS):
            try:
                with connect() as client:
                    while not self._over.wait(POLL_SECONDS):
                        self.lists.append((now(), read_members(client)))
            except (OSError, EOFError):
                pass  # no agent runs now


def read_members(client):
    return {member["Name"].decode(): (member["Status"].decode(), ".".join(map(str, member["Addr"][-4:])))
            for member in client.call("members")["Members"] or []}
