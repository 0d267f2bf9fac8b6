"""The steps of `make demo` that run something beside the agents: a service and a job. Both clean up after themselves."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from .commands import RUN_TIMEOUT_S, Failure, ask_members, note, pod_command, pod_environment, replicas_of, running
from .state import State

TIMEOUT_S = 60
WEB_PORT = 8080


def wait_until(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"timed out after {TIMEOUT_S} s waiting until {what}")
        time.sleep(0.02)


class Replica:
    def __init__(self, state: State, content: dict[str, Any], pod: dict[str, Any]) -> None:
        self.state, self.content, self.pod = state, content, pod
        self.name: str = pod["name"]
        self.address: str = pod["address"]
        self.environment = pod_environment(state, content, pod)

    def serf(self, *words: str) -> list[str]:
        """Returns the lines that a command prints."""
        return subprocess.run(pod_command(self.content, self.pod, ["serf", *words]), env=self.environment, check=False,
                              capture_output=True, text=True, timeout=RUN_TIMEOUT_S).stdout.splitlines()

    def show(self, *words: str) -> None:
        for line in [f"$ serf {' '.join(words)}", *self.serf(*words)]:
            note(line)

    def tags(self) -> dict[str, str]:
        members = ask_members(self.state, self.content, self.pod) or {}
        return dict(members.get(self.name, {}).get("tags", {}))

    def send_signal(self, pid: int, number: int) -> None:
        """With namespaces, `pid` is a wrapper outside the pod, and its child is meant."""
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            children = []
            if self.content["mode"] != "loopback":
                children = Path(f"/proc/{pid}/task/{pid}/children").read_text("ascii").split()
            os.kill(int(children[0]) if children else pid, number)

    @contextlib.contextmanager
    def process(self, *command: str, log: Path = Path(os.devnull)) -> Iterator[int]:
        """Runs a command in the background, and yields the ID for send_signal."""
        with log.open("wb") as output, subprocess.Popen(
                pod_command(self.content, self.pod, list(command)), env=self.environment, stdin=subprocess.DEVNULL,
                stdout=output, stderr=output, start_new_session=True) as process:
            try:
                yield process.pid
            finally:
                self.send_signal(process.pid, signal.SIGTERM)

    @contextlib.contextmanager
    def web_service(self) -> Iterator[None]:
        """All replicas share a configuration directory, so the file exists only while this one reloads."""
        path = Path(self.state.path("config", "web.json"))
        try:
            path.write_text(json.dumps({"watch_ports": True, "services": {"web": f"tcp://{self.address}:{WEB_PORT}"}}), "ascii")
            self.send_signal(self.pod["pid"], signal.SIGHUP)
            wait_until(lambda: "svc:web" in self.tags(), f"{self.name} declares the service")
            path.unlink()
            yield
        finally:
            path.unlink(missing_ok=True)
            self.send_signal(self.pod["pid"], signal.SIGHUP)


def first_replicas(state: State) -> list[Replica]:
    content = running(state)
    return [Replica(state, content, pod) for pod in replicas_of(content)[:3]]


def kill_service(state: State, pause_s: float) -> None:
    client, *servers = first_replicas(state)
    with tempfile.TemporaryDirectory() as empty, contextlib.ExitStack() as cleanup:
        for server in servers:
            pid = cleanup.enter_context(server.process(
                sys.executable, "-m", "http.server", "--directory", empty, "--bind", server.address, str(WEB_PORT)))
            cleanup.enter_context(server.web_service())
        wait_until(lambda: len(client.serf("services", "web")) == 2, f"two web servers listen on port {WEB_PORT}")
        client.show("services", "web")
        time.sleep(pause_s)
        killed_at = time.monotonic()
        servers[-1].send_signal(pid, signal.SIGKILL)
        wait_until(lambda: len(client.serf("services", "web")) == 1, "the web server has left discovery")
        note(f"the web server on {servers[-1].name} was killed, and left discovery after {time.monotonic() - killed_at:.2f} s")
        client.show("services", "web")
        time.sleep(pause_s)


def move_job(state: State, pause_s: float) -> None:
    candidates = first_replicas(state)
    command = ["serf", "run", "backup", "--", "sleep", "3600"]
    with tempfile.TemporaryDirectory() as logs, contextlib.ExitStack() as cleanup:
        def runners() -> list[Replica]:
            return [each for each in candidates if Path(logs, each.name).read_text("utf-8").splitlines()[-1:] == ["first"]]

        note(f"$ {' '.join(command)}    # on {len(candidates)} members")
        pids = {each: cleanup.enter_context(each.process(*command, log=Path(logs, each.name))) for each in candidates}
        wait_until(runners, "the job runs")
        runner = runners()[0]
        note(f"the job runs on {runner.name}, and the others stand by")
        time.sleep(pause_s)
        runner.send_signal(pids[runner], signal.SIGKILL)
        candidates.remove(runner)
        wait_until(runners, "the job has moved")
        note(f"`serf run` was killed on {runner.name}, and the job has moved to {runners()[0].name}")
        time.sleep(pause_s)
