"""Singleton jobs, cache invalidation, peers, events and queries through a local cserf agent.

    scheduler.start(paused=True)
    cluster = cserf.connect()
    cluster.job("scheduler", start=scheduler.resume, stop=scheduler.pause)
    pages = cluster.cache("pages", {})
    pages.get("home", render_home)
    pages.invalidate("home")

All objects are thread-safe. Problems in the background go to the logger "cserf".
"""

from ._cache import Cache
from ._cluster import Cluster, connect
from ._errors import BusyError, CserfError, TooLargeError, UnavailableError
from ._job import Job
from ._messages import Event, Query, Response
from ._peers import Peer, Peers, owner

__all__ = [
    "BusyError", "Cache", "Cluster", "CserfError", "Event", "Job", "Peer", "Peers", "Query",
    "Response", "TooLargeError", "UnavailableError", "connect", "owner",
]
