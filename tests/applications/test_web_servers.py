"""The applications of examples/servers in real servers. Every page names the worker that has rendered it, and that load."""

import collections
import concurrent.futures
import os
import re
import signal
import time
from pathlib import Path

import pytest

import servers
from agents import OURS, TIMEOUT_S, wait_until
from deployment import WORKERS, hung, replaced
from http_api import Api
from task_ledger import pid_of, replica_of

pytestmark = pytest.mark.unsanitized

Server = collections.namedtuple("Server", "command workers")
IN_CI = ["gunicorn", "gunicorn_preload", "uvicorn", "express", "node_cluster"]
SLOW = ["gunicorn_gevent", "uwsgi", "django", "django_uwsgi", "django_uvicorn", "nestjs_pm2"]
CALLBACK_ERROR = re.compile(r"ZeroDivisionError: division|Error: a bad callback")


@pytest.fixture(params=[*IN_CI, *(pytest.param(name, marks=pytest.mark.slow) for name in SLOW)])
def server(request, deployment):
    deployment.write("home", "first")
    return Server(getattr(servers, request.param)(deployment), 1 if request.param == "express" else WORKERS)


def test_an_application_serves_without_its_agent_and_caches_once_it_is_there(cluster, deployment, server):
    agent = cluster.prepare(OURS, "web-0")
    replica = deployment.start_beside(agent, server.command)
    replica.wait_listening()
    replica.request("PUT", "/pages/home", "second")
    responses = replica.burst("/pages/home")
    assert len(set(responses)) == len(responses)
    assert not deployment.ledger.entries()
    agent.start()
    replica.wait_cached("second", server.workers)
    deployment.ledger.wait_runner()


def test_all_workers_hear_invalidations_and_one_runs_the_job_until_it_hands_over(deployment, server):
    replicas = deployment.start(server.command)
    workers = [replica.wait_cached("first", server.workers) for replica in replicas]
    for sender, text in zip(replicas, ("second", "third")):
        sender.request("PUT", "/pages/home", text)
        assert [replica.wait_cached(text, server.workers) for replica in replicas] == workers
    for replica in replicas:
        wait_until(lambda: len(CALLBACK_ERROR.findall(replica.log())) >= 2 * server.workers, "each failed callback is logged")

    leaving = replica_of(deployment.ledger.wait_runner())
    deployment.replicas[leaving].stop()
    deployment.ledger.wait_runner(other_than=[leaving])
    deployment.ledger.assert_no_overlap()


@pytest.mark.slow
def test_a_server_that_shuts_down_sends_its_queued_invalidations(deployment, server):
    replica, = deployment.start(server.command, count=1)
    replica.wait_cached("first", server.workers)
    deployment.ledger.wait_runner()
    watcher = Api(replica.agent).watch("?event=invalidate:pages")
    unheard = {f"page-{number}" for number in range(20)}
    with hung(replica.agent):
        for name in unheard:
            replica.request("PUT", f"/pages/{name}", "text")
        replica.process.terminate()
        wait_until(lambda: deployment.ledger.entries()[-1][1] == "end", "the job has stopped")
    assert replica.process.wait(TIMEOUT_S) == 0
    replica.agent.cli("event", "-coalesce=false", "invalidate:pages", "last")
    heard = set(iter(lambda: watcher.next("user")["payload"], "last"))
    assert unheard <= heard or "" in heard


@pytest.mark.slow
def test_a_server_that_shuts_down_lets_the_job_finish_its_task(deployment, server):
    replica, = deployment.start(server.command, count=1)
    replica.wait_cached("first", server.workers)
    deployment.ledger.wait_runner()
    deployment.write("hold", "")
    time.sleep(0.5)  # The current task may be past the point where it looks for that file.
    replica.process.terminate()
    time.sleep(10)  # longer than a failure would allow, and than PM2 waits before it kills or signals again
    assert deployment.ledger.entries()[-1][1] == "begin"
    (deployment.directory / "hold").unlink()
    assert replica.process.wait(TIMEOUT_S) == 0
    assert deployment.ledger.entries()[-1][1] == "end"


@pytest.mark.parametrize("name", ["express", *(pytest.param(name, marks=pytest.mark.slow)
                                               for name in ("fastify", "node_cluster", "nestjs_pm2"))])
def test_a_node_server_keeps_its_port_open_until_its_job_has_stopped(deployment, name):
    """A job with a `service` would otherwise have only its stop timeout."""
    deployment.write("home", "first")
    deployment.write("hold", "")
    replica, = deployment.start(getattr(servers, name)(deployment), count=1)
    wait_until(deployment.ledger.entries, "a task has begun")
    replica.wait_listening()
    replica.process.terminate()
    wait_until(lambda: "Waiting for job" in replica.log(), "the task has outlasted the stop timeout")
    replica.request("PUT", "/pages/home", "second")
    (deployment.directory / "hold").unlink()
    assert replica.process.wait(TIMEOUT_S) == 0
    assert [step for _, step in deployment.ledger.entries()] == ["begin", "end"]


@pytest.mark.slow
@pytest.mark.parametrize("name, example", [("gunicorn", "flask_app.py"), ("django", "django_site/wsgi.py"), ("uwsgi", None)])
def test_a_worker_that_is_recycled_finishes_its_task(deployment, name, example):
    """The servers' default timeouts are scaled down to three seconds, and the example's own options override them."""
    deployment.write("home", "first")
    deployment.write("hold", "")
    *command, last = getattr(servers, name)(deployment)
    if example:
        own = re.findall(r"--\S*timeout=\d+", servers.example(example).splitlines()[0])
        command += ["--timeout=3", "--graceful-timeout=3", *own, "--workers=1", "--max-requests=1", last]
    else:
        command += ["--worker-reload-mercy=3", f"--ini={last}", "--processes=1", "--max-requests=1", "--min-worker-lifetime=1"]
    replica, = deployment.start(command, count=1)
    (worker, _), = wait_until(deployment.ledger.entries, "a task has begun")
    replica.request("GET", "/pages/home")
    wait_until(lambda: "Waiting for job" in replica.log(), "the worker has been exiting for five seconds")
    (deployment.directory / "hold").unlink()
    deployment.ledger.wait_runner(other_than=[worker])
    deployment.ledger.assert_no_overlap()


@pytest.mark.slow
@pytest.mark.parametrize("server", ["django", "django_uvicorn"], indirect=True)
def test_a_django_answerer_keeps_no_connection_after_a_burst_of_queries(deployment, server):
    def ask(_):
        return Api(replica.agent).ok("POST", f"/v1/query/page-count?timeout={TIMEOUT_S}s")[0]["payload"]

    def connections():
        files = (file for worker in workers for file in Path(f"/proc/{pid_of(worker)}/fd").iterdir())
        return sum(os.path.realpath(file).endswith("/shop.db") for file in files)

    replica, = deployment.start(server.command, count=1)
    workers = replica.wait_cached("first") - {deployment.ledger.wait_runner()}
    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        assert list(pool.map(ask, range(20))) == ["1"] * 20
    wait_until(lambda: connections() == 0, "the workers without the job have no connection")


@pytest.mark.slow
def test_the_job_resumes_when_its_process_is_killed(deployment, server):
    """With --preload, that is the master. Its workers are suspended, so they would keep an inherited connection open."""
    workers = {replica: replica.wait_cached("first", server.workers) for replica in deployment.start(server.command)}
    runner = deployment.ledger.wait_runner()
    if "--preload" in server.command:
        for worker in workers[deployment.replicas[replica_of(runner)]]:
            os.kill(pid_of(worker), signal.SIGSTOP)
    os.kill(pid_of(runner), signal.SIGKILL)
    deployment.ledger.wait_runner(other_than=[runner])
    deployment.ledger.assert_no_overlap(killed=[runner])


@pytest.mark.parametrize("server", ["gunicorn_preload"], indirect=True)
def test_a_worker_that_is_forked_while_the_job_runs_neither_runs_nor_stops_it(deployment, server):
    replica, = deployment.start(server.command, count=1)
    master = deployment.ledger.wait_runner()
    assert pid_of(master) == replica.process.pid
    old = replica.wait_cached("first", server.workers)
    replica.process.send_signal(signal.SIGHUP)
    wait_until(lambda: not any(os.path.exists(f"/proc/{pid_of(worker)}") for worker in old), "the workers are replaced")
    assert master not in replica.wait_cached("first", server.workers)
    replica.request("PUT", "/pages/home", "second")
    replica.wait_cached("second", server.workers)
    deployment.ledger.wait_runner()
    assert deployment.ledger.runners() == [master]


@pytest.mark.slow
@pytest.mark.parametrize("server", ["gunicorn_preload"], indirect=True)
def test_a_hook_runs_the_job_of_a_preloaded_application_in_a_worker(deployment, server):
    deployment.write("app.py", replaced(servers.example("flask_app.py"), 'cluster.job("consumer", consume)\n', ""))
    deployment.write("gunicorn.conf.py", 'def post_worker_init(worker):\n'
                                         '    import app\n'
                                         '    app.cluster.job("consumer", app.consume)\n')
    replica, = deployment.start(server.command, count=1)
    assert deployment.ledger.wait_runner() in replica.wait_cached("first", server.workers)
    deployment.ledger.assert_no_overlap()


DJANGO_SHELL = """
import pathlib, time
from django.db import transaction
from shop.caches import get_page
from shop.models import Page
with transaction.atomic():
    Page("home", "rolled back").save()
    assert get_page("home")["text"] == "rolled back"
    transaction.set_rollback(True)
assert get_page("home")["text"] == "first"
with transaction.atomic():
    Page("home", "second").save()
    print("uncommitted", flush=True)
    while not pathlib.Path("commit").exists():
        time.sleep(0.05)
"""


@pytest.mark.slow
@pytest.mark.parametrize("server", ["django"], indirect=True)
def test_a_django_command_invalidates_only_after_its_commit_and_is_no_candidate_for_the_job(cluster, deployment, server):
    replica, = deployment.start(server.command, count=1)
    replica.wait_cached("first")
    agent = cluster.grow(OURS, "shell", join=[replica.agent])
    shell = deployment.start_beside(agent, (*servers.DJANGO_ADMIN, "shell", "-c", DJANGO_SHELL))
    wait_until(lambda: ("uncommitted" in shell.log(), shell.log()), "the command has saved the page")
    time.sleep(2)  # An early invalidation would arrive meanwhile, and the workers would cache the old row again.
    replica.wait_cached("first")
    assert "job:consumer" not in agent.members()["shell"]["tags"]
    deployment.write("commit", "")
    assert shell.process.wait(TIMEOUT_S) == 0
    replica.wait_cached("second")
