"""Singleton jobs, cache invalidation, peers, events and queries through a local cserf agent.

    def schedule_report(stopping):
        scheduler = BackgroundScheduler()
        scheduler.add_job(send_report, "cron", minute="*/5")
        scheduler.start()
        stopping.wait()
        scheduler.shutdown()  # waits for the running task

    cluster = cserf.connect()
    cluster.job("report", schedule_report)

    pages = cluster.cache("pages", TTLCache(maxsize=10_000, ttl=600))
    pages.get("home", render_home)
    pages.invalidate("home")

BackgroundScheduler is APScheduler's, and TTLCache is from cachetools.

All objects are thread-safe. Problems in the background go to the logger "cserf". For tests, see cserf.testing.
"""

from ._cache import Cache
from ._cluster import Cluster, aconnect, connect
from ._errors import BusyError, CserfError, TooLargeError, UnavailableError
from ._job import Job
from ._messages import Event, Query, Response
from ._peers import Peer, Peers, owner
from ._threads import Stopping

__version__ = "0.18.0"

__all__ = [
    "BusyError", "Cache", "Cluster", "CserfError", "Event", "Job", "Peer", "Peers", "Query",
    "Response", "Stopping", "TooLargeError", "UnavailableError", "aconnect", "connect", "owner",
]
