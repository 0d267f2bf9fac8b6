"""The client's counters for Prometheus, with prometheus_client: python3 metrics.py

Each process has its own counters. If several workers share a port, a scrape sees only one of them, so add a label
that tells them apart, or let each serve its metrics on a port of its own."""

import os
import signal
import sys
import threading
from collections.abc import Iterator
from typing import Any

import cserf
from cachetools import TTLCache  # type: ignore[import]
from prometheus_client import REGISTRY, Counter, Gauge, start_http_server  # type: ignore[import]
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric  # type: ignore[import]
from prometheus_client.registry import Collector  # type: ignore[import]
from shop import consume_one  # type: ignore[import]

JOB_RUNNING = Gauge("cserf_job_running", "Whether the job runs in this process", ["name"])
JOB_STARTS = Counter("cserf_job_starts", "Runs of the job that this process has started", ["name"])


class ClientCollector(Collector):  # type: ignore[misc]
    def __init__(self, cluster: cserf.Cluster, *caches: cserf.Cache[Any]) -> None:
        self.cluster, self.caches = cluster, caches

    def collect(self) -> Iterator[Metric]:
        yield GaugeMetricFamily("cserf_connected", "Whether the agent responds", value=self.cluster.connected)
        yield GaugeMetricFamily("cserf_queued", "Events and invalidations that wait for the agent", value=self.cluster.queued)
        yield CounterMetricFamily("cserf_reconnects", "Times that the agent was reached again", value=self.cluster.reconnects)
        for counter in "hits", "misses", "invalidations":
            family = CounterMetricFamily(f"cserf_cache_{counter}", f"The cache's {counter}", labels=["cache"])
            for cache in self.caches:
                family.add_metric([cache.name], getattr(cache, counter))
            yield family


def note_start(job: cserf.Job) -> None:
    JOB_STARTS.labels(job.name).inc()
    JOB_RUNNING.labels(job.name).set(1)


def note_stop(job: cserf.Job) -> None:
    JOB_RUNNING.labels(job.name).set(0)


def consume(stopping: threading.Event) -> None:
    while not stopping.is_set():
        consume_one()


cluster = cserf.connect()
cluster.job("consumer", consume, on_start=note_start, on_stop=note_stop)
pages: cserf.Cache[Any] = cluster.cache("pages", TTLCache(maxsize=10_000, ttl=600))

REGISTRY.register(ClientCollector(cluster, pages))
start_http_server(int(os.environ.get("PORT", 9100)), os.environ.get("HOST", "0.0.0.0"))
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
signal.pause()
