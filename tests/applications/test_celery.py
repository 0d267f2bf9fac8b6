"""The examples for Celery's workers and beat, with Redis as the broker."""

import collections
import contextlib
import shlex
import shutil
import subprocess
import sys
import tempfile
import time

import pytest

from agents import OURS, REPOSITORY, TIMEOUT_S, BackgroundCommand, environment, listening, next_port, timeout_after, wait_until
from deployment import WORKERS, hung
from http_api import Api
from servers import DJANGO_ADMIN, example, require_modules, require_program

pytestmark = [pytest.mark.slow, pytest.mark.unsanitized]

CELERY = (sys.executable, "-m", "celery")
WORKER = (*CELERY, "-A", "celery_tasks", "worker", "--without-gossip", "--without-mingle")
DJANGO_PROJECT = """
from celery import Celery

SECRET_KEY = "test"
USE_TZ = True
INSTALLED_APPS = ["django_celery_beat"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db"}}
CELERY_BEAT_SCHEDULER = "django_celery_beat.schedulers:DatabaseScheduler"
app = Celery("shop")
app.config_from_object("shop", namespace="CELERY")
"""
STORED_TASK = """
from django_celery_beat.models import IntervalSchedule, PeriodicTask
interval = IntervalSchedule.objects.create(every=1, period="seconds")
PeriodicTask.objects.create(name="stored", task="shop.stored", interval=interval)
"""
# Celery may give every short task to the same process, so each of these waits until all processes have one.
TOGETHER = f"""
import os, time

@app.task
def get_page_together(name, directory):
    open(os.path.join(directory, str(os.getpid())), "w").close()
    while len(os.listdir(directory)) < {WORKERS}:
        time.sleep(0.01)
    return get_page(name)
"""
SCHEDULE = """
import time
from celery import Celery
from celery.schedules import crontab
from plain_shop import DATA

app = Celery("shop")
app.conf.beat_schedule = {"report": {"task": "shop.report", "schedule": crontab()}, "tick": {"task": "shop.tick", "schedule": 1}}

@app.task
def report():
    with open(DATA / "reports", "a") as reports:
        print(int(time.time() // 60), file=reports)

@app.task
def tick():
    pass
"""


@pytest.fixture
def celery(deployment, tmp_path):
    """Starts the broker, and returns an application with which the test can send tasks."""
    require_modules("celery", "redis")
    require_program("redis-server")
    from celery import Celery
    port = next_port()
    url = f"redis://127.0.0.1:{port}"
    deployment.variables.update(CELERY_BROKER_URL=url, CELERY_RESULT_BACKEND=url)
    with BackgroundCommand(["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""], cwd=tmp_path):
        wait_until(lambda: listening("127.0.0.1", port), "Redis listens")
        with Celery(broker=url, backend=url) as application:
            yield application


def call(celery, queue, task, *arguments, times=1):
    results = [celery.send_task(f"celery_tasks.{task}", arguments, queue=queue) for _ in range(times)]
    return [result.get(TIMEOUT_S) for result in results]


def test_every_process_of_the_pool_caches_and_hears_invalidations(cluster, deployment, celery, tmp_path):
    def wait_cached(queue, text):
        served = collections.Counter()

        def cached():
            pages = call(celery, queue, "get_page_together", "home", tempfile.mkdtemp(dir=tmp_path), times=WORKERS)
            served.update((page["text"], page["worker"], page["load"]) for page in pages)
            return len({worker for (seen, worker, _), times in served.items() if seen == text and times > 1}) == WORKERS, served
        wait_until(cached, f"every process of {queue} has cached '{text}'")
    deployment.write("celery_tasks.py", example("celery_tasks.py") + TOGETHER)
    deployment.write("home", "first")
    queues = ["web-0", "web-1"]
    for queue in queues:
        agent = cluster.grow(OURS, queue, join=cluster.agents[:1])
        deployment.start_beside(agent, (*WORKER, f"--concurrency={WORKERS}", f"--queues={queue}"))
        wait_cached(queue, "first")
    for writer, text in zip(queues, ("second", "third")):
        call(celery, writer, "put_page", "home", text)
        for queue in queues:
            wait_cached(queue, text)


def test_a_process_of_the_pool_sends_its_queued_invalidations_before_it_is_replaced(deployment, celery):
    deployment.write("celery_tasks.py", example("celery_tasks.py"))
    replica, = deployment.start((*WORKER, "--concurrency=1", "--max-tasks-per-child=3"), count=1)
    with contextlib.closing(Api(replica.agent).watch("?event=invalidate:pages")) as watcher:
        call(celery, "celery", "put_page", "home", "text")
        assert watcher.next("user")["payload"] in ("home", "")
        with hung(replica.agent):
            for name in "about", "contact":  # The second invalidation has to wait for the first.
                call(celery, "celery", "put_page", name, "text")
            time.sleep(2.5)  # The process would have exited by now.
        while watcher.next("user")["payload"] not in ("contact", ""):
            pass


def wait_sent(replica, task, since=0, seconds=TIMEOUT_S):
    wait_until(lambda: f"Sending due task {task}" in replica.log()[since:], f"beat has sent '{task}'", seconds)


def beat_command(deployment):
    program = REPOSITORY / "examples/schedulers/celery_beat.py"
    shutil.copy(program, deployment.directory)
    words = shlex.split(program.read_text("utf-8").splitlines()[0].partition(": serf ")[2])
    return OURS.path, *(sys.executable if word == "python3" else word for word in words), "--loglevel=info"


def test_beat_keeps_the_shared_scheduler_of_its_project(deployment, celery):
    require_modules("django_celery_beat")
    deployment.write("shop.py", DJANGO_PROJECT)
    deployment.variables["DJANGO_SETTINGS_MODULE"] = "shop"
    for command in ["migrate"], ["shell", "-c", STORED_TASK]:
        subprocess.run([*DJANGO_ADMIN, *command], cwd=deployment.directory, env=environment(**deployment.variables), check=True)
    replica, = deployment.start(beat_command(deployment), count=1)
    wait_sent(replica, "stored")


def test_the_default_scheduler_of_beat_repeats_no_run_when_the_job_returns(cluster, deployment, celery):
    (deployment.directory / "shop.py").rename(deployment.directory / "plain_shop.py")
    deployment.write("shop.py", SCHEDULE)
    deployment.write("reports", "")
    beat = beat_command(deployment)  # Each replica names a file of its own, as if it had its own disk.
    agents = [cluster.grow(OURS, name, join=cluster.agents[:1]) for name in ("web-0", "web-1", "worker")]
    deployment.start_beside(agents[2], (*CELERY, "-A", "shop", "worker", "--pool=solo"))
    first = deployment.start_beside(agents[0], (*beat, "--schedule=first"))
    wait_sent(first, "tick")
    second = deployment.start_beside(agents[1], (*beat, "--schedule=second"))
    wait_until(lambda: "job:beat" in agents[0].members()["web-1"]["tags"], "the second candidate is known")

    first.agent.cli("maint", "-enable")
    wait_sent(second, "report", seconds=timeout_after(60))
    mark = len(first.log())
    first.agent.cli("maint", "-disable")
    second.agent.cli("maint", "-enable")
    wait_sent(first, "tick", mark)
    celery.send_task("shop.tick").get(TIMEOUT_S)  # The worker has then run everything that beat has sent.
    minutes = (deployment.directory / "reports").read_text("utf-8").split()
    assert max(collections.Counter(minutes).values()) == 1
