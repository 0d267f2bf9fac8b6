"""A local cache whose invalidations reach every process of the cluster."""

from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable, MutableMapping
from typing import Any, Generic, TypeVar

from ._outbox import CLEAR, Outbox
from ._threads import lock, log
from ._watch import Watch

Value = TypeVar("Value")
_MISSING: Any = object()


def _check_key(key: str) -> None:
    # The key 42 would arrive in other processes as "42", and invalidate nothing.
    if not isinstance(key, str):
        raise TypeError(f"a cache key must be a str, not {key!r}")


class Cache(Generic[Value]):
    """A cache around the application's mapping. See Cluster.cache().

    Once invalidate() has returned, and as long as this process lives, every other process drops
    the key or clears its cache when the two can reach each other. Entries should still expire,
    because a process can die right after a write, and a partition can last.
    """

    def __init__(self, mapping: MutableMapping[str, Value], watch: Watch, outbox: Outbox) -> None:
        self._mapping = mapping
        self._watch = watch
        self._outbox = outbox
        # A load may store its value only if its ticket is still here. An invalidation removes the
        # ticket, because the load may have read the data before the write.
        self._tickets: dict[str, object] = {}
        self._damaged = False
        self._drop(CLEAR)

    @property
    def active(self) -> bool:
        """Whether this process can receive invalidations. If not, every get() loads its value."""
        return self._watch.state == "usable" and not self._damaged

    def get(self, key: str, load: Callable[[], Value]) -> Value:
        """Returns the cached value, or calls load() and caches its result."""
        value, ticket = self._look_up(key)
        if value is _MISSING:
            try:
                loaded = load()
                if inspect.iscoroutine(loaded):
                    loaded.close()
                    raise TypeError("an async loader needs `await cache.aget(key, load)`")
                value = loaded
            finally:
                self._finish_load(key, ticket, value)
        return value

    async def aget(self, key: str, load: Callable[[], Awaitable[Value]]) -> Value:
        """Like get(), for an async loader."""
        value, ticket = self._look_up(key)
        if value is _MISSING:
            try:
                loading = load()
                if not inspect.isawaitable(loading):
                    raise TypeError("aget() needs an async loader; use `cache.get(key, load)` for a plain one")
                value = await loading
            finally:
                self._finish_load(key, ticket, value)
        return value

    def invalidate(self, key: str) -> None:
        """Drops a key here at once, and everywhere else in the background. Call it after the
        write has been committed. It never waits for the agent, so async code can call it too."""
        _check_key(key)
        with lock:
            self._drop(key)
            self._outbox.add(key)

    def clear(self) -> None:
        """Invalidates all keys, in every process."""
        self.invalidate(CLEAR)

    def _look_up(self, key: str) -> tuple[Value, object]:
        _check_key(key)
        with lock:
            if not self.active:
                return _MISSING, None
            try:
                # Both steps are needed: a defaultdict invents values, and an entry can expire.
                if key in self._mapping:
                    return self._mapping[key], None
            except KeyError:
                pass
            return _MISSING, self._tickets.setdefault(key, object())

    def _finish_load(self, key: str, ticket: object, value: Value) -> None:
        with lock:
            if ticket is None or self._tickets.get(key) is not ticket:
                return
            del self._tickets[key]
            try:
                if value is not _MISSING:
                    self._mapping[key] = value
            except ValueError:
                pass  # This is how cachetools declines a value that is too large.

    def _drop(self, key: str) -> None:
        try:
            if key == CLEAR or self._damaged:
                self._tickets.clear()
                self._mapping.clear()
            else:
                self._tickets.pop(key, None)
                self._mapping.pop(key, _MISSING)
            self._damaged = False
        except Exception:
            log.exception("Bypassing a cache until its mapping can be cleared")
            self._damaged = True
