#!/usr/bin/env python3
"""The web application of docs/tutorial.md. Each replica has its own cache, and one of them runs a periodic job.

    GET  /page/NAME         a page, rendered once and then served from the cache
    POST /invalidate/NAME   drops that page from the cache of every replica
    GET  /report            the latest result of the job
    GET  /ready             the readiness check

It needs only the standard library and the agent's HTTP API (docs/http-api.md)."""

import http.client
import json
import signal
import socket
import threading
import time
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

AGENT = "http://127.0.0.1:7373"
ADDRESS = ("", 8080)
NAME = socket.gethostname()
AGENT_ERRORS = (OSError, ValueError, http.client.HTTPException)
CACHE_ENTRIES_MAX = 10_000

cache: dict[str, str] = {}
cache_lock = threading.Lock()  # keeps an invalidation from racing with a page that is being rendered
watching = threading.Event()
latest = {"member_list": "not-joined", "report": "no report yet"}
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))  # ignores http_proxy


def agent(path: str, body: bytes | None = None, timeout: float = 5) -> Any:
    request = urllib.request.Request(f"{AGENT}/v1/{path}", body, {"Authorization": "Bearer none"})
    return opener.open(request, timeout=timeout)


# --- cache invalidation ---


def page(name: str) -> str:
    with cache_lock:
        text = cache.get(name) or f"{name}, rendered by {NAME} at {time.time():.3f}"
        if watching.is_set() and latest["member_list"] == "usable" and len(cache) < CACHE_ENTRIES_MAX:
            cache[name] = text
        return text


def handle(record: dict[str, Any]) -> None:
    with cache_lock:
        if record["event"] == "reset":  # events may have been missed
            cache.clear()
            watching.set()
            print("reset:", record["reason"])
        elif "member_list" in record:  # An isolated agent receives no invalidations.
            latest["member_list"] = record["member_list"]
            cache.clear()
        elif record["event"] == "user" and record["name"] == "invalidate":
            cache.pop(record["payload"], None)
            print("invalidated:", record["payload"])
        elif record["event"] == "user" and record["name"] == "report":
            latest["report"] = record["payload"]


def watch() -> None:
    while True:
        try:
            with agent("watch?event=invalidate&event=report", timeout=45) as stream:
                for line in stream:
                    if line.startswith(b"data: "):
                        handle(json.loads(line[6:]))
        except AGENT_ERRORS as error:
            print("lost the agent:", error)
        with cache_lock:  # Without invalidations, nothing may be cached.
            watching.clear()
            cache.clear()
        time.sleep(0.5)


# --- the singleton job ---


def run_reports() -> None:
    while True:
        try:
            with agent("owner/report?service=web") as response:
                is_owner = json.load(response)["is_self"]  # also while isolated, so that a lone survivor runs the job
            if is_owner:
                agent("event/report", f"{NAME} ran the report at {time.strftime('%T')}".encode()).close()
        except AGENT_ERRORS as error:
            print("skipped the report:", error)
        time.sleep(1)


# --- the web server ---


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path.startswith("/page/"):
            self.reply(200, page(self.path.removeprefix("/page/")))
        elif self.path == "/report":
            self.reply(200, latest["report"])
        elif self.path == "/ready":
            self.reply(*((200, "ready") if watching.is_set() else (503, "not connected to the agent")))
        else:
            self.reply(404, "not found")

    def do_POST(self) -> None:
        if not self.path.startswith("/invalidate/"):
            self.reply(404, "not found")
            return
        try:
            agent("event/invalidate", self.path.removeprefix("/invalidate/").encode()).close()
        except AGENT_ERRORS as error:
            self.reply(503, f"not sent: {error}")
        else:
            self.reply(200, "invalidated")

    def reply(self, status: int, text: str) -> None:
        body = f"{text}\n".encode()
        self.send_response(status)
        self.send_header("Content-Type", "text/plain; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
        """Health checks would fill the log."""


def main() -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
    threading.Thread(target=watch, daemon=True).start()
    threading.Thread(target=run_reports, daemon=True).start()
    threading.Thread(target=ThreadingHTTPServer(ADDRESS, Handler).serve_forever, daemon=True).start()
    signal.sigwait({signal.SIGTERM})
    time.sleep(2)  # Requests keep arriving until the Service has dropped this pod.


if __name__ == "__main__":
    main()
