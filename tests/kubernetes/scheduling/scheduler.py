"""Runs the README's scheduler for each name in JOBS, with no options, and appends what it does to the file in LEDGER.

Each task has a job. That of the name is due every second, and the ledger has its starts and stops. That of NAME-long
takes LONG_TASK_S, and is due every 15 seconds. With BAD_RELEASE, the pod never becomes ready."""

import functools
import http.server
import os
import signal
import socket
import sys
import time

import cserf
from apscheduler.events import EVENT_JOB_EXECUTED, EVENT_JOB_SUBMITTED
from apscheduler.schedulers.background import BackgroundScheduler

LONG_TASK_S = 12

ledger = os.open(os.environ["LEDGER"], os.O_WRONLY | os.O_APPEND)
pod = os.environ.get("REPLICA") or socket.gethostname()


def note(job, what, at):
    os.write(ledger, f"cserf {job} {pod} {what} {at:.3f}\n".encode())


def note_run(job, event):
    """A task does not know when it was due, but the scheduler's listeners do."""
    if event.code == EVENT_JOB_SUBMITTED and event.job_id == "long":
        note(job, "long-begin", event.scheduled_run_times[-1].timestamp())
    elif event.code == EVENT_JOB_EXECUTED:
        note(job, "long-end" if event.job_id == "long" else "run", event.scheduled_run_time.timestamp())


def start_scheduler(job, task, **options):
    # The Lease's scheduler never drops a run that is late either.
    scheduler = BackgroundScheduler(timezone="UTC", job_defaults={"misfire_grace_time": None, "coalesce": False})
    scheduler.add_listener(functools.partial(note_run, job))
    scheduler.add_job(task, "cron", **options)
    scheduler.start()
    return scheduler


def schedule_frequent_task(job, stopping):
    scheduler = start_scheduler(job, lambda: None, second="*", max_instances=10)
    note(job, "start", time.time())
    stopping.wait()
    scheduler.shutdown()
    note(job, "stop", time.time())


def schedule_long_task(job, stopping):
    scheduler = start_scheduler(job, time.sleep, args=[LONG_TASK_S], second="*/15", id="long")
    stopping.wait()
    scheduler.shutdown()


class Readiness(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(503 if os.environ.get("BAD_RELEASE") else 204)
        self.end_headers()

    def log_message(self, *_):
        pass


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
cluster = cserf.connect()
for name in os.environ["JOBS"].split():
    cluster.job(name, functools.partial(schedule_frequent_task, name))
    cluster.job(f"{name}-long", functools.partial(schedule_long_task, name))
http.server.ThreadingHTTPServer(("", int(os.environ.get("PORT", 8080))), Readiness).serve_forever()
