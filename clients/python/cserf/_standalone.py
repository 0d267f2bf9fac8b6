"""The standalone mode: a cluster of one process, with an in-memory substitute for the agent."""

from __future__ import annotations

import base64
import threading
from collections.abc import Callable
from urllib.parse import unquote

from ._errors import TooLargeError
from ._messages import Record
from ._threads import lock

NAME = "standalone"
MEMBERS: Record = {"event": "members", "self": NAME, "member_list": "usable",
                   "members": [{"name": NAME, "ip": "127.0.0.1", "tags": {}, "healthy": True}]}
EVENT_SIZE_MAX = 482  # what an agent's default limit leaves for the name and the payload


class Standalone:
    """Delivers a process's events and queries to itself. The methods are those of Agent."""

    def __init__(self, deliver: Callable[[Record], None]) -> None:
        self._deliver = deliver
        self._clock = 0
        self._answers: dict[str, Record | None] = {}  # by the ID of an open query
        self._answered = threading.Condition(lock)

    def post(self, target: str, body: bytes, timeout: float = 0) -> list[Record]:
        route, name = map(unquote, target.partition("?")[0].split("/")[2:])
        if route == "event" and len(name.encode() + body) > EVENT_SIZE_MAX:
            raise TooLargeError("the event exceeds the default user_event_size_limit of 512 bytes", "too-large")
        with lock:
            self._clock += 1
            record = {"name": name, "from": NAME, "ltime": self._clock, "payload_base64": base64.b64encode(body)}
            if route == "query":
                return [self._ask(str(self._clock), record, timeout)]
            if route == "event":
                self._deliver({**record, "event": "user"})
            elif name in self._answers and not self._answers[name]:
                self._answers[name] = record
                self._answered.notify_all()
        return []

    def close_idle(self) -> None:
        """There are no connections."""

    def _ask(self, query_id: str, record: Record, timeout: float) -> Record:
        self._answers[query_id] = None
        self._deliver({**record, "event": "query", "id": query_id})
        self._answered.wait_for(lambda: self._answers[query_id], timeout)
        return self._answers.pop(query_id) or {"from": NAME, "error": "timeout"}
