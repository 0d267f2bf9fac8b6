"""Stands for each job in JOBS, whose task is due every second, and appends what it does to the ledger.

The job `report` is instead one long task that cannot be interrupted. With BAD_RELEASE, the pod never becomes ready."""

import functools
import http.server
import os
import signal
import socket
import sys
import threading
import time

import cserf

ledger = os.open("/shared/ledger", os.O_WRONLY | os.O_APPEND)


def note(job, what, at):
    os.write(ledger, f"cserf {job} {socket.gethostname()} {what} {at:.3f}\n".encode())


def work(job, stopping):
    note(job, "start", time.time())
    if job == "report":
        threading.Event().wait()
    due = int(time.time()) + 1
    while not stopping.wait(due - time.time()):
        note(job, "run", due)
        due += 1
    note(job, "stop", time.time())


class Readiness(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(503 if os.environ.get("BAD_RELEASE") else 204)
        self.end_headers()

    def log_message(self, *_):
        pass


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
cluster = cserf.connect()
for name in os.environ["JOBS"].split():
    cluster.job(name, functools.partial(work, name), sticky=True, service="scheduler",
                stop_timeout=int(os.environ["STOP_TIMEOUT"]))
http.server.ThreadingHTTPServer(("", 8080), Readiness).serve_forever()
