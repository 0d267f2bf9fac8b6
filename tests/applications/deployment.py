"""Runs the replicas of an application, each beside its own agent."""

import collections
import concurrent.futures
import contextlib
import http.client
import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

from agents import OURS, REPOSITORY, TIMEOUT_S, environment, listening, next_port, wait_until
from task_ledger import TaskLedger

WORKERS = 3
GUNICORN = (sys.executable, "-m", "gunicorn", f"--workers={WORKERS}", "--bind=127.0.0.1:{port}", "app:app")
UVICORN = (sys.executable, "-m", "uvicorn", f"--workers={WORKERS}", "--port={port}", "--no-access-log", "asgi:app")
BURST = 4 * WORKERS


def replaced(source, old, new):
    assert old in source, source
    return source.replace(old, new)


class Replica:
    def __init__(self, directory, agent, command, extra_variables):
        self.agent, self.port = agent, next_port()
        self.log_path = agent.cluster.new_path(f"{agent.name}-application", ".log")
        variables = environment(SERF_RPC_ADDR=agent.rpc_address, PORT=str(self.port), REPLICA=agent.name, SHOP=str(directory),
                                PYTHONPATH=str(REPOSITORY / "clients/python")) | extra_variables
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen([word.format(port=self.port) for word in command], cwd=directory, env=variables,
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        agent.cluster.cleanup.callback(self.kill)

    def log(self):
        return self.log_path.read_text("utf-8")

    def wait_listening(self):
        wait_until(lambda: listening("127.0.0.1", self.port) or self.process.poll() is not None, "the server listens")
        assert self.process.poll() is None, self.log()

    def request(self, method, path, body=None):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT_S)) as connection:
            connection.request(method, path, body, {"Content-Type": "text/plain"})
            response = connection.getresponse()
            text = response.read().decode()
        assert response.status == 200, text
        return text

    def burst(self, path):
        """Sends several requests at once, so that they spread over the workers. Returns the responses."""
        with concurrent.futures.ThreadPoolExecutor(BURST) as pool:
            return list(pool.map(lambda _: self.request("GET", path), range(BURST)))

    def wait_cached(self, text, count=WORKERS):
        """Waits until that many workers have served this text of the page "home" from their caches. Returns the workers."""
        served = collections.Counter()

        def cached():
            served.update(self.burst("/pages/home"))
            pages = [json.loads(response) for response, times in served.items() if times > 1]
            workers = {page["worker"] for page in pages if page["text"] == text}
            return len(workers) == count and workers, pages
        self.wait_listening()
        return wait_until(cached, f"every worker of {self.agent.name} has cached '{text}'")

    def stop(self):
        self.process.terminate()
        assert self.process.wait(TIMEOUT_S) == 0

    def kill(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


class Deployment:
    def __init__(self, cluster, directory):
        self.cluster, self.directory, self.replicas, self.variables = cluster, directory, {}, {}
        shutil.copytree(Path(__file__).with_name("programs"), directory)
        self.ledger = TaskLedger(directory)

    def write(self, name, text):
        (self.directory / name).write_text(text, "utf-8")

    def start_beside(self, agent, command, **variables):
        self.replicas[agent.name] = Replica(self.directory, agent, command, self.variables | variables)
        return self.replicas[agent.name]

    def start(self, command, *flags, count=2):
        """Starts a cluster whose agents have these flags, and then the replicas."""
        agents = [self.cluster.grow(OURS, f"web-{number}", *flags, join=self.cluster.agents[:1]) for number in range(count)]
        return [self.start_beside(agent, command) for agent in agents]

    def logs(self):
        for name, replica in self.replicas.items():
            yield f"application on {name}", replica.log()[-6000:]


@contextlib.contextmanager
def hung(agent):
    agent.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        agent.process.send_signal(signal.SIGCONT)
