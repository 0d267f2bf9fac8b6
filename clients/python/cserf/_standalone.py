"""The standalone mode: a cluster of one process, with an in-memory substitute for the agent."""

from __future__ import annotations

import base64
import itertools
import queue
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
        self._clock = itertools.count(1)
        self._answers: dict[str, queue.SimpleQueue[Record]] = {}

    def post(self, target: str, body: bytes, timeout: float = 0) -> list[Record]:
        route, name = map(unquote, target.partition("?")[0].split("/")[2:])
        record = {"name": name, "from": NAME, "ltime": next(self._clock), "payload_base64": base64.b64encode(body)}
        if route == "query":
            return [self._ask(record, timeout)]
        if route == "event" and len(name.encode() + body) > EVENT_SIZE_MAX:
            raise TooLargeError("the event exceeds the default user_event_size_limit of 512 bytes", "too-large")
        with lock:
            if route == "event":
                self._deliver({**record, "event": "user"})
            elif answers := self._answers.get(name):
                answers.put(record)
        return []

    def close_idle(self) -> None:
        """There are no connections."""

    def _ask(self, record: Record, timeout: float) -> Record:
        query_id = str(record["ltime"])
        self._answers[query_id] = queue.SimpleQueue()
        with lock:
            self._deliver({**record, "event": "query", "id": query_id})
        try:
            return self._answers[query_id].get(timeout=timeout)
        except queue.Empty:
            return {"from": NAME, "error": "timeout"}
        finally:
            del self._answers[query_id]
