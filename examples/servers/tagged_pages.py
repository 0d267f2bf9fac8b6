"""Invalidation by tag, which drops every page that shows a product.

    get_tagged("home", "product-7", "prices", load=render_home)
    tags.invalidate("product-7")  # after a write

Each tag has a random version in a second cache, and the versions are part of the page's key. After an invalidation,
every process makes up a new version, and its old pages stay unused until they are evicted.

With asyncio, make the function async, and replace `pages.get` with `await pages.aget`."""

from collections.abc import Callable
from typing import Any
from uuid import uuid4

import cserf
from cachetools import TTLCache  # type: ignore[import]

cluster = cserf.connect()
pages: cserf.Cache[Any] = cluster.cache("pages", TTLCache(maxsize=10_000, ttl=600))
tags: cserf.Cache[str] = cluster.cache("tags", TTLCache(maxsize=10_000, ttl=600))


def get_tagged(key: str, *names: str, load: Callable[[], Any]) -> Any:
    versions = [tags.get(name, lambda: uuid4().hex) for name in names]
    return pages.get(":".join([key, *versions]), load)
