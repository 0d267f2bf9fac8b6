"""APScheduler 3 with a schedule in the database that all replicas share.

If a run was due while the job had no runner, the next runner makes up for it once, if it is at most an hour late.
A run counts as done once it has begun, so one that a crash interrupts is not repeated.

Each task has a job and a table of its own. The code is the source of the task, and only the time of its next run is
read back, unless the schedule has changed."""

import threading
from collections.abc import Callable
from datetime import datetime, timezone
from functools import partial
from typing import Any

import cserf
from apscheduler.jobstores.sqlalchemy import SQLAlchemyJobStore  # type: ignore[import]
from apscheduler.schedulers.background import BackgroundScheduler  # type: ignore[import]
from shop import DATABASE_URL, send_reminders, send_report  # type: ignore[import]


class Store(SQLAlchemyJobStore):  # type: ignore[misc]
    error: Exception | None = None

    def next_runs(self) -> dict[str, float | None]:
        """Unlike get_all_jobs, this also works for a task whose function has moved to another module."""
        with self.engine.connect() as connection:
            return {row.id: row.next_run_time for row in connection.execute(self.jobs_t.select())}

    def get_due_jobs(self, now: datetime) -> Any:
        """APScheduler starts a run before it records it, and would repeat one that it could not record."""
        try:
            jobs = super().get_due_jobs(now)
            for job in jobs:
                self.update_job(job)  # fails if the database refuses writes
            return jobs
        except Exception as error:
            self.error = error
            raise


def run_scheduler(table: str, task: Callable[[], object], stopping: threading.Event, **schedule: object) -> None:
    store = Store(DATABASE_URL, tablename=table, engine_options={"pool_pre_ping": True})
    scheduler = BackgroundScheduler(jobstores={"default": store}, job_defaults={"misfire_grace_time": 3600, "coalesce": True})
    scheduler.start(paused=True)
    try:
        stored, key = store.next_runs(), str(sorted(schedule.items()))
        due = stored.pop(key, None)
        resumed = {"next_run_time": datetime.fromtimestamp(due, timezone.utc)} if due else {}
        scheduler.add_job(task, "cron", **schedule, **resumed, id=key, replace_existing=True)
        for obsolete in stored:
            scheduler.remove_job(obsolete)
        scheduler.resume()
        # APScheduler only logs an error of the database, or loses its thread to it. Failing restarts or moves the job.
        while not stopping.wait(1):
            if store.error or not scheduler._thread.is_alive():
                raise RuntimeError("the scheduler cannot use its database") from store.error
    finally:
        scheduler.remove_jobstore("default")  # APScheduler would otherwise mark a run as done that falls due as it stops.
        scheduler.shutdown()  # waits for the running task


cluster = cserf.connect()
cluster.job("reminders", partial(run_scheduler, "reminders_schedule", send_reminders, minute=30))
cluster.job("report", partial(run_scheduler, "report_schedule", send_report, hour=3))
