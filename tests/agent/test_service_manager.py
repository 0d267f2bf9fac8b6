"""The agent's sd_notify messages, received on a socket that the test provides."""

import itertools
import os
import signal
import socket
import subprocess
import time

import pytest

import waits
from agents import wait_until

from local_cluster import BINARY

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
RELEASE = os.path.join(ROOT, "dist", "serf")
AGREE_SECONDS = 70

hosts = (f"127.77.{b}.{c}" for b in range(256) for c in range(1, 255))
numbers = itertools.count()


class Manager:
    """The notification socket and the messages received, each as a dictionary of its variables."""

    def __init__(self, name):
        self.name = name
        self.messages = []
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind("\0" + name[1:] if name.startswith("@") else name)

    def wait(self, wanted, what):
        """Waits for the next message that matches."""
        deadline = time.monotonic() + AGREE_SECONDS
        with waits.timed(what, AGREE_SECONDS):
            while (left := deadline - time.monotonic()) > 0:
                self.socket.settimeout(left)
                try:
                    text = self.socket.recv(4096).decode()
                except socket.timeout:
                    break
                self.messages.append(dict(line.split("=", 1) for line in text.splitlines()))
                if wanted(self.messages[-1]):
                    return self.messages[-1]
            raise AssertionError(f"not within {AGREE_SECONDS} s: {what}; there came {self.messages}")

    def wait_line(self, name):
        return self.wait(lambda message: name in message, name)

    def rest(self):
        self.socket.setblocking(False)
        texts = []
        try:
            while True:
                texts.append(self.socket.recv(4096).decode())
        except BlockingIOError:
            return texts


class Agent:
    def __init__(self, notify, *arguments, binary=BINARY):
        self.host = next(hosts)
        self.binary = binary
        environment = {key: value for key, value in os.environ.items() if key[:5] != "SERF_"}
        if notify:
            environment["NOTIFY_SOCKET"] = notify
        self.process = subprocess.Popen(
            [binary, "agent", f"-node=n{next(numbers)}", f"-bind={self.host}",
             f"-rpc-addr={self.host}:7373", *arguments],
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.STDOUT,
            env=environment)

    def ask(self, *words):
        command, *rest = words
        return subprocess.run([self.binary, command, f"-rpc-addr={self.host}:7373", *rest],
                              capture_output=True, text=True, timeout=60, check=False)


@pytest.fixture
def start(request):
    """Starts agents, and kills at the end those that still run."""
    def start_one(*arguments, **more):
        agent = Agent(*arguments, **more)
        request.addfinalizer(lambda: (agent.process.kill(), agent.process.wait()))
        return agent
    return start_one


@pytest.fixture
def manager(tmp_path):
    return Manager(str(tmp_path / "notify"))


def test_ready_is_sent_when_rpc_is_available(start, manager):
    agent = start(manager.name)
    ready = manager.wait_line("READY")
    assert ready["READY"] == "1" and ready["STATUS"].endswith(": 1 alive")
    assert agent.ask("members").returncode == 0
    assert all("READY" not in message for message in manager.messages[:-1])


def test_ready_is_sent_after_the_join_has_succeeded(start, manager):
    first = start(manager.name)
    manager.wait_line("READY")
    second_manager = Manager(manager.name + "2")
    second = start(second_manager.name, f"-join={first.host}")
    second_manager.wait_line("READY")
    assert second.ask("members").stdout.count("alive") == 2
    joins = [message for message in second_manager.messages if message["STATUS"] == "Joining the cluster"]
    assert joins and "EXTEND_TIMEOUT_USEC" in joins[0]


def test_one_successful_join_address_is_enough_for_ready(start, manager):
    first = start(manager.name)
    manager.wait_line("READY")
    second_manager = Manager(manager.name + "2")
    with socket.create_server((next(hosts), 7946)) as silent:  # it never answers
        second = start(second_manager.name, "-profile=wan", f"-join={silent.getsockname()[0]}")
        second_manager.wait_line("EXTEND_TIMEOUT_USEC")
        assert first.ask("join", second.host).returncode == 0
        assert second_manager.wait_line("READY")["STATUS"] == "Joining the cluster"


def test_an_agent_whose_join_fails_is_never_ready(start, manager):
    agent = start(manager.name, f"-join={next(hosts)}")
    assert agent.process.wait(AGREE_SECONDS) == 1
    assert not [text for text in manager.rest() if "READY" in text]


def test_the_status_counts_members(start, manager):
    first = start(manager.name)
    manager.wait_line("READY")
    second = start(None, f"-join={first.host}")
    manager.wait(lambda message: message["STATUS"].endswith(": 2 alive"), "two members")
    second.process.send_signal(signal.SIGINT)
    manager.wait(lambda message: message["STATUS"].endswith(": 1 alive, 1 left"), "one that left")


def test_a_reload_sends_reloading_and_then_ready(start, manager):
    agent = start(manager.name)
    manager.wait_line("READY")
    agent.process.send_signal(signal.SIGHUP)
    assert int(manager.wait_line("RELOADING")["MONOTONIC_USEC"]) <= time.monotonic_ns() // 1000
    manager.wait_line("READY")


@pytest.mark.parametrize("how", ["INT", "TERM", "leave"])
def test_stopping_is_sent_for_every_kind_of_shutdown(start, manager, how):
    agent = start(manager.name)
    manager.wait_line("READY")
    if how == "leave":
        assert agent.ask("leave").returncode == 0
    else:
        agent.process.send_signal(signal.Signals[f"SIG{how}"])
    manager.wait_line("STOPPING")
    assert agent.process.wait(AGREE_SECONDS) == (1 if how == "TERM" else 0)


@pytest.mark.slow
def test_a_long_shutdown_keeps_extending_the_stop_timeout(start, manager):
    agent = start(manager.name, "-leave-timeout=40s", "-event-handler=member-leave=sleep 20")
    manager.wait_line("READY")
    agent.process.send_signal(signal.SIGINT)
    for _ in range(2):
        assert "EXTEND_TIMEOUT_USEC" in manager.wait(lambda message: "event handlers" in message["STATUS"], "it is waiting")


def test_event_handlers_do_not_inherit_the_socket(start, manager, tmp_path):
    seen = tmp_path / "seen"
    start(manager.name, f"-event-handler=env >{seen}.new && mv {seen}.new {seen}")
    wait_until(seen.exists, "the handler has run", AGREE_SECONDS)
    environment = seen.read_text()
    assert "SERF_EVENT=member-join" in environment
    assert "NOTIFY_SOCKET" not in environment


def test_the_agent_runs_if_nothing_listens_on_the_socket(start, tmp_path, manager):
    first = start(str(tmp_path / "nobody"))
    second = start(manager.name, f"-retry-join={first.host}")
    manager.wait(lambda message: message["STATUS"].endswith(": 2 alive"), "two members")
    second.process.send_signal(signal.SIGINT)
    assert second.process.wait(AGREE_SECONDS) == 0


def test_the_static_release_notifies_an_abstract_socket(start):
    if not os.path.exists(RELEASE):
        pytest.skip("dist/serf is not built: make release")
    manager = Manager(f"@cserf-test-{os.getpid()}")
    agent = start(manager.name, binary=RELEASE)
    manager.wait_line("READY")
    agent.process.send_signal(signal.SIGINT)
    manager.wait_line("STOPPING")
    assert agent.process.wait(AGREE_SECONDS) == 0
