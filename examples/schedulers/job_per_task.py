"""APScheduler in one process of the cluster. Import this module in your web server, such as gunicorn.

Each task has a job of its own, which moves once that task has finished, so no run overlaps with another. With both
tasks in one job, the reminders would pause for as long as the report takes."""

import threading
from collections.abc import Callable
from functools import partial

import cserf
from apscheduler.schedulers.background import BackgroundScheduler  # type: ignore[import]
from shop import send_reminders, send_report  # type: ignore[import]


def run_scheduler(task: Callable[[], object], stopping: threading.Event, **schedule: object) -> None:
    scheduler = BackgroundScheduler()  # a new one each time, because the job can return to this process
    scheduler.add_job(task, "cron", **schedule)
    scheduler.start()
    stopping.wait()
    scheduler.shutdown()  # waits for the running task


cluster = cserf.connect()
cluster.job("reminders", partial(run_scheduler, send_reminders, second="*"))
cluster.job("report", partial(run_scheduler, send_report, minute="*/5"))
