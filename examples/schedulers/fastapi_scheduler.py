"""APScheduler with async tasks in FastAPI: uvicorn --workers=3 fastapi_scheduler:app

Do not use AsyncIOScheduler, whose shutdown cancels the running tasks. Here, a BackgroundScheduler runs them on the
application's event loop. Each task has a job of its own, which moves once that task has finished."""

import asyncio
import threading
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from contextvars import copy_context
from functools import partial
from typing import Any

import cserf
from apscheduler.schedulers.background import BackgroundScheduler  # type: ignore[import]
from fastapi import FastAPI  # type: ignore[import]
from shop import send_reminders, send_report  # type: ignore[import]


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    loop = asyncio.get_running_loop()

    def run_scheduler(task: Callable[[], Any], stopping: threading.Event, **schedule: object) -> None:
        def run_task() -> None:
            asyncio.run_coroutine_threadsafe(task(), loop).result()

        scheduler = BackgroundScheduler()
        # In the job's context, a task that calls aclose() does not wait for itself.
        scheduler.add_job(copy_context().run, "cron", [run_task], name=task.__name__, **schedule)
        scheduler.start()
        stopping.wait()
        scheduler.shutdown()  # waits for the running task

    async with await cserf.aconnect() as cluster:
        cluster.job("reminders", partial(run_scheduler, send_reminders, second="*"))
        cluster.job("report", partial(run_scheduler, send_report, minute="*/5"))
        yield


app = FastAPI()
app.router.lifespan_context = lifespan  # FastAPI before 0.93, as in Debian 12, silently ignores FastAPI(lifespan=...).
