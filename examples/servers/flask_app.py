"""A job and a cache in Flask: gunicorn --workers=3 --graceful-timeout=120 --timeout=120 flask_app:app

Both timeouts must exceed the job's longest task. The first applies at shutdown, and the second to a worker that
--max-requests or a reload replaces.

With --preload, the job runs in gunicorn's master process, because jobs stay in the parent after a fork. If the job
starts subprocesses, register it in the post_worker_init hook instead, or the master would reap them.

With gevent workers, leave --preload out, so that gevent patches Python before the client is imported. A job is then
a greenlet, and must not block its worker."""

import threading
from typing import Any

import cserf
from cachetools import TTLCache  # type: ignore[import]
from flask import Flask, request  # type: ignore[import]
from shop import consume_one, render, save  # type: ignore[import]


def consume(stopping: threading.Event) -> None:
    while not stopping.is_set():
        consume_one()


app = Flask(__name__)
cluster = cserf.connect()
cluster.job("consumer", consume)
pages: cserf.Cache[Any] = cluster.cache("pages", TTLCache(maxsize=10_000, ttl=600))


@app.get("/pages/<name>")  # type: ignore[misc]
def get_page(name: str) -> Any:
    return pages.get(name, lambda: render(name))


@app.put("/pages/<name>")  # type: ignore[misc]
def put_page(name: str) -> str:
    save(name, request.get_data())
    pages.invalidate(name)
    return "saved"
