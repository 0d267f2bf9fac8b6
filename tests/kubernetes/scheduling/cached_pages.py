"""An application with a scheduler and a cache, and no options. It has the ledger of scheduler.py.

There is a page for every second. The scheduler changes the present one in the database, which is a directory, and
invalidates it. Every pod keeps reading all pages, including those that have yet to change, and notes in the ledger how many
it gets stale. The application takes STARTUP_S to start."""

import http.server
import os
import signal
import socket
import sys
import threading
import time
from pathlib import Path

import cserf

DELIVERY_S = 3  # for an invalidation

ledger = os.open(os.environ["LEDGER"], os.O_WRONLY | os.O_APPEND)
database = Path(os.environ["LEDGER"]).with_name("database")
pod = socket.gethostname()


def note(what, at):
    os.write(ledger, f"cserf scheduler {pod} {what} {at:.3f}\n".encode())


def run_scheduler(stopping):
    note("start", time.time())
    while not stopping.wait((second := int(time.time()) + 1) - time.time()):
        note("run", second)
        (database / str(second)).touch()
        pages.invalidate(str(second))
    note("stop", time.time())


def read_pages():
    first = int(time.time())
    while True:
        now, changed = int(time.time()), set(os.listdir(database))
        seen = {page: pages.get(page, (database / page).exists) for page in map(str, range(first, now + 2 * DELIVERY_S))}
        stale = [page for page, is_new in seen.items() if not is_new and page in changed and int(page) < now - DELIVERY_S]
        os.write(ledger, f"pages stale {pod} {len(stale)} {now}\n".encode())
        time.sleep(1)


class Readiness(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
time.sleep(float(os.environ.get("STARTUP_S", 0)))
cluster = cserf.connect()
pages = cluster.cache("pages", {})
cluster.job("scheduler", run_scheduler)
threading.Thread(target=read_pages, daemon=True).start()
http.server.ThreadingHTTPServer(("", 8080), Readiness).serve_forever()
