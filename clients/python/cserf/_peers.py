"""A live list of peers, and the owners of keys."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from hashlib import sha256

from ._agent import AnyAgent
from ._listeners import Listeners
from ._messages import Record
from ._threads import lock
from ._watch import Watch


def owner(key: str, names: Iterable[str]) -> str | None:
    """Returns the name that owns `key`, by the same rendezvous hashing as the agent."""
    return max(names, key=lambda name: sha256(f"{key}\n{name}".encode()).digest(), default=None)


@dataclass(frozen=True)
class Peer:
    """A live member. `ports` has the port of each of its services."""

    name: str
    ip: str
    tags: Mapping[str, str] = field(hash=False)
    ports: Mapping[str, int] = field(hash=False)
    healthy: bool
    unreachable: bool


def _peer(member: Record) -> Peer:
    ports = {name: service["port"] for name, service in member.get("services", {}).items()}
    return Peer(member["name"], member["ip"], member["tags"], ports, member["healthy"], member.get("unreachable", False))


class Peers:
    """The live members that match a filter, including the local one. See Cluster.peers()."""

    def __init__(self, agent: AnyAgent, target: str, listeners: Listeners) -> None:
        self._by_name: dict[str, Peer] = {}
        self._listeners = listeners
        self._reported_state = "disconnected"
        self._watch = Watch(agent, target, self._handle, "a list of peers is empty")
        self._watch.start()

    def __repr__(self) -> str:
        return f"<cserf.Peers {self.state}, {len(self.available)} of {len(self.all)} available>"

    @property
    def state(self) -> str:
        """One of "usable", "not-joined", "isolated" and "disconnected"."""
        return self._watch.state

    @property
    def trusted(self) -> bool:
        """Whether the agent responds, and is in contact with its cluster."""
        return self.state == "usable"

    @property
    def all(self) -> list[Peer]:
        """The peers, sorted by name. Without an agent there are none."""
        with lock:
            return [] if self.state == "disconnected" else [self._by_name[name] for name in sorted(self._by_name)]

    @property
    def available(self) -> list[Peer]:
        """The peers to send traffic to: those that are healthy and reachable."""
        return [peer for peer in self.all if peer.healthy and not peer.unreachable]

    def owner(self, key: str) -> Peer | None:
        """Returns the key's owner, even if it is unreachable, or None if the list is not trusted."""
        with lock:
            name = owner(key, self._by_name) if self.trusted else None
            return None if name is None else self._by_name[name]

    def owns(self, key: str) -> bool:
        """Whether the local member owns the key. All its processes get the same answer, so use a
        job for work that must run once."""
        peer = self.owner(key)
        return peer is not None and peer.name == self._watch.member_name

    def on_change(self, callback: Callable[[Peers], object]) -> Callable[[], None]:
        """Calls back when the peers or the state change. Returns a function that cancels this."""
        return self._listeners.add(self, callback)

    def _handle(self, record: Record) -> None:
        if record["event"] == "members":
            self._by_name = {member["name"]: _peer(member) for member in record["members"]}
        elif record["event"] == "member-up":
            self._by_name[record["member"]["name"]] = _peer(record["member"])
        elif record["event"] == "member-down":
            self._by_name.pop(record["name"], None)
        elif self.state == self._reported_state:
            return
        self._reported_state = self.state
        self._listeners.notify(self, self)
