"""The manual's web applications in real servers. Every page names the worker that has rendered it, and that load."""

import collections
import os
import re
import signal

import pytest

from agents import OURS, TIMEOUT_S, wait_until
from deployment import GUNICORN, UVICORN, WORKERS, hung, replaced
from http_api import Api
from manual import code_block
from node_packages import link_node_packages
from task_ledger import pid_of, replica_of

pytestmark = pytest.mark.unsanitized

PAGE = "client-libraries.md"
Server = collections.namedtuple("Server", "command workers")
SERVERS = {
    "gunicorn": Server(GUNICORN, WORKERS),
    "gunicorn-preload": Server((*GUNICORN, "--preload"), WORKERS),
    "uvicorn": Server(UVICORN, WORKERS),
    "express": Server(("node", "app.mjs"), 1),
    "node-cluster": Server(("node", "primary.mjs"), WORKERS)}
CALLBACK_ERROR = re.compile(r"ZeroDivisionError: division|Error: a bad callback")


@pytest.fixture(params=SERVERS)
def server(request, deployment):
    """Writes the applications. Each gets a callback that fails at every invalidation."""
    def python(title):
        return replaced(code_block(PAGE, title), 'cluster.job(',
                        'cluster.subscribe("invalidate:pages", lambda event: 1 / 0); cluster.job(')
    # With --preload, the master caches this page, and no worker may inherit it.
    deployment.write("app.py", python("# gunicorn") + 'get_page("home")\n')
    # Debian 12 has the last FastAPI without the argument `lifespan`.
    deployment.write("asgi.py", replaced(python("# uvicorn"), "from shop", "from async_shop")
                     + "app.router.lifespan_context = lifespan\n")
    deployment.write("app.mjs", code_block(PAGE, "// node app.mjs")
                     + 'cluster.subscribe("invalidate:pages", async () => { throw new Error("a bad callback"); });\n')
    deployment.write("primary.mjs", code_block(PAGE, "// node primary.mjs"))
    deployment.write("home", "first")
    if SERVERS[request.param].command[0] == "node":
        link_node_packages(deployment.directory, "express", "lru-cache")
    return SERVERS[request.param]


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


@pytest.mark.parametrize("server", ["gunicorn-preload"], indirect=True)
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
@pytest.mark.parametrize("server", ["gunicorn-preload"], indirect=True)
def test_a_hook_runs_the_job_of_a_preloaded_application_in_a_worker(deployment, server):
    deployment.write("app.py", replaced(code_block(PAGE, "# gunicorn"), 'cluster.job("consumer", consume)\n', ""))
    deployment.write("gunicorn.conf.py", 'def post_worker_init(worker):\n'
                                         '    import app\n'
                                         '    app.cluster.job("consumer", app.consume)\n')
    replica, = deployment.start(server.command, count=1)
    assert deployment.ledger.wait_runner() in replica.wait_cached("first", server.workers)
    deployment.ledger.assert_no_overlap()
