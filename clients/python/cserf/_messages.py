"""Events, queries and responses, as the application sees them."""

from __future__ import annotations

import base64
from dataclasses import dataclass
from typing import Any

Record = dict[str, Any]  # a JSON object from the agent


@dataclass(frozen=True)
class _Message:
    payload: bytes

    @property
    def text(self) -> str:
        """The payload, decoded as UTF-8."""
        return self.payload.decode(errors="replace")


@dataclass(frozen=True)
class Event(_Message):
    """A user event. Events can arrive out of order; a newer one has a higher `ltime`."""

    name: str
    ltime: int


@dataclass(frozen=True)
class Query(_Message):
    """A query from the member named `sender`."""

    name: str
    sender: str


@dataclass(frozen=True)
class Response(_Message):
    """A member's answer. If it gave none, `error` is "no-response", "timeout" or "gone"."""

    member: str
    error: str | None


def payload_of(record: Record) -> bytes:
    if "payload_base64" in record:
        return base64.b64decode(record["payload_base64"])
    return to_bytes(record.get("payload", ""))


def to_bytes(payload: str | bytes) -> bytes:
    if not isinstance(payload, (str, bytes)):
        raise TypeError(f"a payload must be str or bytes, not {type(payload).__name__}")
    return payload.encode() if isinstance(payload, str) else payload
