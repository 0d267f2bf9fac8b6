"""Times cache hits for client_rows.py: cache_hits.py ADDRESS

Prints one line for each round, with the nanoseconds of a hit in the client and in cachetools.cached.
Both use a TTLCache, and take turns."""

import sys
import threading
import time

from cachetools import TTLCache, cached  # type: ignore

import cserf

ROUNDS, READS = 21, 50_000
KEYS = [f"page-{number % 1000}" for number in range(READS)]
loads = []


def render(key: str) -> str:
    loads.append(key)
    return key


pages = cserf.connect(sys.argv[1]).cache("pages", TTLCache(maxsize=10_000, ttl=600), share_loads=True)
memoized = cached(TTLCache(maxsize=10_000, ttl=600), lock=threading.Lock())(render)

for _ in range(ROUNDS):
    start = time.perf_counter_ns()
    for key in KEYS:
        pages.get(key, lambda: render(key))
    middle = time.perf_counter_ns()
    for key in KEYS:
        memoized(key)
    print((middle - start) / READS, (time.perf_counter_ns() - middle) / READS)
assert len(loads) == 2 * len(set(KEYS)), "only the first round may miss"
