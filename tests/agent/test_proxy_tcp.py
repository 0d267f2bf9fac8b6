"""`serf setup proxy -tcp` with real PostgreSQL and Redis servers and their own clients, on each version of HAProxy.

The service is called `web` here too, because the proxies of these tests are set up for that name."""

import contextlib
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

import pytest

import proxies
from agents import OURS, TIMEOUT_S, next_host, run, timeout_after, wait_until
from namespace import NEEDS_ROOT, NOBODY, can_switch_user
from proxy_site import shipped_site
from steady_requests import request
from web_machines import PORT, firewall

pytestmark = pytest.mark.unsanitized


@pytest.fixture(name="site")
def _site(cluster):
    with shipped_site(cluster, "tcp") as site:
        yield site


class Process:
    """A server or an interactive client, with its output in a file."""

    def __init__(self, site, *command, **options):
        self.log = site.cluster.new_path(Path(command[0]).name, ".out")
        with open(self.log, "wb") as log:
            self.process = site.stack.enter_context(subprocess.Popen(
                list(map(str, command)), stdin=subprocess.PIPE, stdout=log, stderr=log, bufsize=0, **options))
        site.stack.callback(self.process.send_signal, signal.SIGINT if "user" in options else signal.SIGKILL)

    def send(self, line):
        self.process.stdin.write(f"{line}\n".encode())

    def wait_output(self, text):
        wait_until(lambda: (text in (seen := self.log.read_text("utf-8")), seen), f"{self.process.args} prints {text}")


class Redis:
    """One client is subscribed, and never sends anything again."""

    def __init__(self, site):
        if not proxies.find("redis-server"):
            pytest.skip("redis-server is not installed")
        self.site, self.host = site, next_host()
        Process(site, "redis-server", "--bind", self.host, "--port", PORT, "--save", "", "--protected-mode", "no",
                cwd=site.cluster.directory).wait_output("Ready to accept")

    def client(self, host, port, *command):
        return Process(self.site, "redis-cli", "-h", host, "-p", port, *command)

    def connect(self, port):
        subscriber = self.client(proxies.HOST, port, "subscribe", "news")
        subscriber.wait_output("news")
        blocked = self.client(proxies.HOST, port, "blpop", "queue", 0)
        return [subscriber, blocked]

    def check_connected(self, clients, word):
        self.client(self.host, PORT, "publish", "news", word)
        for subscriber in clients[::2]:
            subscriber.wait_output(word)
        wait_until(lambda: f"blocked_clients:{len(clients) // 2}" in subprocess.check_output(
            ["redis-cli", "-h", self.host, "-p", str(PORT), "info"], text=True, timeout=TIMEOUT_S), "BLPOP is waiting")

    def use(self, clients):
        """These clients only wait."""

    def check_reached(self, port):
        self.client(proxies.HOST, port, "config", "get", "bind").wait_output(self.host)


class PostgreSQL:
    """One client waits for a long query, and another is idle in a transaction."""

    def __init__(self, site):
        self.programs = max((path.parent for path in Path("/usr/lib/postgresql").glob("*/bin/initdb")), default=None)
        if not self.programs or not can_switch_user():
            pytest.skip(NEEDS_ROOT if self.programs else "postgresql is not installed")
        self.site, self.host = site, next_host()
        data = Path(site.stack.enter_context(tempfile.TemporaryDirectory(dir="/tmp")))
        shutil.chown(data, NOBODY)
        options = {"user": NOBODY, "cwd": data, "env": {}}
        subprocess.run([self.programs / "initdb", "--no-sync", "-U", "postgres", data], check=True, capture_output=True,
                       **options)
        (data / "pg_hba.conf").write_text("host all all 127.0.0.0/8 trust\n", "ascii")
        Process(site, self.programs / "postgres", "-F", "-D", data, "-k", data, "-h", self.host, "-p", PORT,
                **options).wait_output("ready to accept")

    def client(self, host, port, sql, settings=""):
        client = Process(self.site, self.programs / "psql", "-XAt", f"host={host} port={port} user=postgres {settings}")
        client.send(f"select inet_server_addr();\n{sql};")
        client.wait_output(self.host)
        return client

    def connect(self, port, host=proxies.HOST, settings=""):
        return [self.client(host, port, sql, settings) for sql in ("begin", "select pg_sleep(3600)")]

    def check_connected(self, clients, word):
        for client in clients[::2]:
            client.send(f"select '{word}';")
            client.wait_output(word)

    def use(self, clients):
        for client in clients[::2]:
            client.send("commit;")

    def check_reached(self, port):
        self.client(proxies.HOST, port, "")


def dead(server):
    return firewall("dead", f"ip saddr {server.host} drop; ip daddr {server.host} drop")


def check_all_end(server, clients):
    started = time.monotonic()
    server.use(clients)
    for client in clients:
        assert client.process.wait(timeout_after(12)) != 0
    print(f"{len(clients)} clients had ended after {time.monotonic() - started:.1f} s")


@pytest.mark.slow
@pytest.mark.parametrize("database", [PostgreSQL, Redis])
def test_a_connection_ends_only_when_its_machine_dies_and_the_next_one_reaches_a_live_instance(site, database):
    first, second = database(site), database(site)
    agents = [site.cluster.grow(OURS, None, f"-tag=svc:web={PORT}:{state}", host=server.host, join=[site.agent])
              for server, state in ((first, "passing"), (second, "standby"))]
    site.start_proxies()
    clients = [client for proxy in site.proxies.values() for client in first.connect(proxy.port)]
    first.check_connected(clients, "connected")

    with dead(first):
        time.sleep(1)  # the duration of the fault
    first.check_connected(clients, "after an outage")

    agents[0].cli("maint", "-enable")
    site.wait_servers([])
    first.check_connected(clients, "after a drain")

    agents[0].cli("tags", f"-set=svc:web={PORT}:standby")
    agents[0].cli("maint", "-disable")
    agents[1].cli("tags", f"-set=svc:web={PORT}:passing")
    site.wait_servers([second])
    first.check_connected(clients, "after a demotion")

    agents[0].kill()
    site.cluster.wait_status(agents[0].name, "failed")
    site.agent.kill()
    first.check_connected(clients, "after the agents have crashed")
    assert [client.process.poll() for client in clients] == [None] * len(clients)

    with dead(first):
        check_all_end(first, clients)
        for proxy in site.proxies.values():
            second.check_reached(proxy.port)


@pytest.mark.slow
def test_the_examples_libpq_settings_end_a_direct_connection_to_a_dead_machine(site):
    server = PostgreSQL(site)
    settings = proxies.without_comments(proxies.read("examples/http-clients/libpq.conf")).split()
    clients = server.connect(PORT, server.host, " ".join(settings))
    with dead(server):
        check_all_end(server, clients)


@pytest.mark.slow
def test_a_new_connection_gets_past_a_dead_machine_that_is_still_listed(site):
    survivor, dying = site.start(2)
    site.agent.kill()
    with dying.dead():
        for _ in range(4):
            assert site.each(lambda connection: request(connection, "GET")) == site.everywhere((200, f"{survivor.host} 0"))


def test_the_kernels_timeout_is_the_one_that_the_manual_states(built):
    """The tests above assert that connections end, but not when."""
    seconds, = re.findall(r"tcp-ut (\d+)s", run(OURS, "setup", "proxy", "-print", "-tcp", "-listen=5432", "db").stdout)
    assert f"ends after about {seconds} s" in proxies.read("docs/haproxy.md")


def test_there_is_no_last_resort(site):
    failing = site.cluster.grow(OURS, "failing", f"-tag=svc:web={PORT}:failing", join=[site.agent])
    server = site.stack.enter_context(socket.create_server((failing.host, PORT)))
    site.start_proxies()
    for proxy in site.proxies.values():
        with socket.create_connection((proxies.HOST, proxy.port), TIMEOUT_S) as client, contextlib.suppress(ConnectionResetError):
            assert client.recv(1) == b""
    server.setblocking(False)
    with pytest.raises(BlockingIOError):
        server.accept()


@pytest.mark.parametrize("strict", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_no_connection_to_the_only_instance_fails_while_its_agent_restarts(site, strict):
    machine, = site.start(1)
    agent, = site.agents
    passes = site.cluster.directory / "passes"
    check = {"command": f"until [ -e {passes} ]; do sleep 0.1; done", "timeout": "10m"}
    with site.no_request_fails(rate=20):
        agent.interrupt()
        site.cluster.wait_status(agent.name, "left")
        site.wait_sent(25)
        agent.config["services"]["web"].update(check=check, strict=strict)
        site.start_again(agent)
        site.cluster.wait_status(agent.name, "alive")
        site.wait_sent(25)
        passes.touch()
        site.wait_listed([machine])
        site.wait_sent(10)
