"""Runs examples/databases with real etcd, Redis and Patroni, while a client keeps writing.

The agents' configuration, the handlers and the commands come from there. The test stands in for systemd, and keeps
each server down until the client has written without it, so a restart that stops the database cannot go unnoticed."""

import base64
import contextlib
import glob
import itertools
import json
import os
import re
import shutil
import socket
import subprocess
import tempfile
import threading
import urllib.request

import pytest

from agents import OURS, REPOSITORY, TIMEOUT_S, environment, timeout_after, wait_until
from dns_client import ask
from manual import code_block

pytestmark = pytest.mark.slow

EXAMPLE = REPOSITORY / "examples/databases"
NAMES = ("db-1", "db-2", "db-3")
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))
ROLLOUT_S = 120  # the drains and verifications, or the minute that a handler waits for a broken release
SYSTEMCTL = """#!/bin/sh -e
[ "$*" = "restart {unit}" ]
touch "{directory}/$SERF_SELF_NAME.restart"
while [ -e "{directory}/$SERF_SELF_NAME.restart" ]; do sleep 0.1; done
"""


class Database:
    def recipe(self):
        return (EXAMPLE / self.settings).read_text("utf-8")

    def broken_command(self, site, machine):
        return [*self.command(site, machine), "--no-such-option"]


class Etcd(Database):
    program, unit, service, query = "etcd", "etcd", "etcd", "restart-etcd"
    settings = "etcd.json"

    @staticmethod
    def install(site):
        for machine in site.machines.values():
            site.start_server(machine)

    @staticmethod
    def command(site, machine):
        peers = ",".join(f"{peer.name}=http://{peer.host}:2380" for peer in site.machines.values())
        return ["etcd", f"--name={machine.name}", f"--data-dir={machine.name}.etcd", f"--initial-cluster={peers}",
                "--listen-peer-urls=http://0.0.0.0:2380", f"--initial-advertise-peer-urls=http://{machine.host}:2380",
                "--listen-client-urls=http://0.0.0.0:2379", f"--advertise-client-urls=http://{machine.host}:2379"]

    @staticmethod
    def call(host, path, **fields):
        body = {name: base64.b64encode(text.encode()).decode() for name, text in fields.items()}
        with HTTP.open(f"http://{host}:2379/v3/kv/{path}", json.dumps(body).encode(), timeout=10) as response:
            return json.load(response)

    def write(self, host, key):
        self.call(host, "put", key=key, value="x")

    def keys(self, host):
        return {base64.b64decode(pair["key"]).decode() for pair in self.call(host, "range", key="0", range_end="a")["kvs"]}


class Redis(Database):
    program, unit, service, query = "redis-server", "redis-server", "primary", "restart-redis"
    settings = "redis.json"

    def install(self, site):
        primary, *replicas = site.machines.values()
        site.write_program("restart-redis", (EXAMPLE / "restart-redis").read_text("utf-8"))
        for machine in primary, *replicas:
            role = "" if machine is primary else f"replicaof {primary.host} 6379\n"
            (site.directory / f"{machine.name}.conf").write_text(f"protected-mode no\ndbfilename {machine.name}.rdb\n{role}")
            site.start_server(machine)
        # A sentinel that starts after the replicas finds them at once.
        for machine in replicas:
            wait_until(lambda machine=machine: "link_status:up" in self.cli(machine, "info"), f"{machine} is in sync")
        for machine in primary, *replicas:
            (site.directory / f"{machine.name}.sentinel").write_text(f"sentinel monitor mymaster {primary.host} 6379 2\n")
            site.spawn(machine, "redis-server", f"{machine.name}.sentinel", "--sentinel")

    @staticmethod
    def command(site, machine):
        return ["redis-server", site.directory / f"{machine.name}.conf"]

    @staticmethod
    def cli(machine, *words):
        return subprocess.run([*machine.launcher, "redis-cli", *words], capture_output=True, text=True, check=False,
                              timeout=TIMEOUT_S).stdout

    @staticmethod
    def write(host, key):
        with socket.create_connection((host, 6379), 10) as connection:
            connection.sendall(f"SET {key} x\r\n".encode())
            if (reply := connection.recv(1024)) != b"+OK\r\n":
                raise ConnectionError(reply)

    @staticmethod
    def keys(host):
        return set(subprocess.check_output(["redis-cli", "-h", host, "keys", "*"], text=True, timeout=TIMEOUT_S).split())


class Patroni(Database):
    """Its broken release starts and passes /health, but cannot replicate."""
    program, unit, service, query = "patroni", "patroni", "primary", "restart-postgres"
    settings = "patroni.json"

    def install(self, site):
        self.directory = site.cleanup.enter_context(tempfile.TemporaryDirectory())
        try:
            shutil.chown(self.directory, "postgres")
        except OSError:
            pytest.skip("running PostgreSQL as its own user needs root")
        url, primary = f"http://{site.sender.host}:2379", site.machines["db-1"].host
        site.spawn(site.sender, "etcd", f"--listen-client-urls={url}", f"--advertise-client-urls={url}")

        def count_replicas():
            with contextlib.suppress(ConnectionError):
                return len(self.sql(primary, "select pid from pg_stat_replication where flush_lsn is not null"))
        for replicas, machine in enumerate(site.machines.values()):
            site.start_server(machine)
            wait_until(lambda replicas=replicas: count_replicas() == replicas, f"{machine} has started", timeout_after(30))
        self.sql(primary, "create user monitor in role pg_monitor; create table writes (key text)")

    def command(self, site, machine, password="right"):
        data = f"{self.directory}/{machine.name}"
        settings = {
            "scope": "test", "name": machine.name, "etcd3": {"host": f"{site.sender.host}:2379"}, "bootstrap": {"dcs": {}},
            "watchdog": {"mode": "off"}, "restapi": {"listen": "0.0.0.0:8008", "connect_address": f"{machine.host}:8008"},
            "postgresql": {
                "listen": "0.0.0.0:5432", "connect_address": f"{machine.host}:5432", "data_dir": data, "pgpass": f"{data}.pgpass",
                "bin_dir": max(glob.glob("/usr/lib/postgresql/*/bin")), "basebackup": [{"checkpoint": "fast"}],
                "parameters": {"unix_socket_directories": "", "shared_buffers": "16MB"},
                "pg_hba": ["host all all all trust", "host replication all 127.0.0.1/32 trust", "host replication all all md5"],
                "authentication": {"superuser": {"username": "postgres"},
                                   "replication": {"username": "replica", "password": password}}}}
        return ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "--pdeathsig=TERM",
                "env", "-C", self.directory, f"PATRONI_CONFIGURATION={json.dumps(settings)}", "patroni"]

    def broken_command(self, site, machine):
        return self.command(site, machine, "mistyped")

    @staticmethod
    def sql(host, text):
        psql = max(glob.glob("/usr/lib/postgresql/*/bin/psql"))
        done = subprocess.run([psql, "-h", host, "-U", "postgres", "-Atc", text], capture_output=True, text=True, check=False,
                              timeout=TIMEOUT_S)
        if done.returncode != 0:
            raise ConnectionError(done.stderr)
        return done.stdout.split()

    def write(self, host, key):
        self.sql(host, f"insert into writes values ({key})")

    def keys(self, host):
        return set(self.sql(host, "select key from writes"))


class Client(threading.Thread):
    """Looks up the service in its agent's DNS before each write, and never retries one."""

    def __init__(self, agent, database):
        super().__init__(daemon=True)
        self.agent, self.database = agent, database
        self.acknowledged, self.errors = [], []
        self.stopping = threading.Event()

    def hosts(self):
        return ask(self.agent.host, f"{self.database.service}.service.serf", port=7375).texts

    def run(self):
        for key in map(str, itertools.count()):
            try:
                self.database.write(self.hosts()[0], key)
                self.acknowledged.append(key)
            except (OSError, IndexError) as error:
                self.errors.append(repr(error))
            if self.stopping.wait(0.05):
                return

    def wait_for_writes(self):
        wanted = len(self.acknowledged) + 10
        wait_until(lambda: (len(self.acknowledged) >= wanted, self.errors[-1:]), "the database accepts writes")

    def stop(self):
        self.stopping.set()
        self.join()


class Site:
    """Three machines with a database, and one with its client, from which the rollouts are sent."""

    def __init__(self, cluster, database, cleanup):
        self.directory, self.database, self.cleanup = cluster.directory, database, cleanup
        self.servers, self.restarts, self.release_works = {}, [], True
        self.programs = self.directory / "bin"
        self.programs.mkdir()
        (self.programs / "serf").symlink_to(OURS.path)
        self.write_program("systemctl", SYSTEMCTL.format(unit=database.unit, directory=self.directory))
        self.path = f"{self.programs}:{os.environ['PATH']}"
        self.sender = cluster.agent(OURS, "app", config={"dns_addr": ":7375", "failover_time": "500ms"})
        recipe = json.loads(database.recipe().replace("/usr/local/bin", str(self.programs)))
        self.machines = {name: cluster.prepare(OURS, name, join=[self.sender], config={"failover_time": "500ms", **recipe})
                         for name in NAMES}
        database.install(self)
        for machine in self.machines.values():
            machine.variables = {"PATH": self.path}
            machine.start()
        for service in recipe["services"]:
            self.sender.cli("wait", f"-service={service}", f"-alive={1 if service == 'primary' else 3}")
        self.client = Client(self.sender, database)
        self.client.start()
        cleanup.callback(self.client.stop)
        self.client.wait_for_writes()

    def write_program(self, name, text):
        (self.programs / name).write_text(text)
        (self.programs / name).chmod(0o755)

    def spawn(self, machine, *command):
        with open(self.directory / f"{machine.name}.server.log", "ab") as log:
            process = subprocess.Popen([*machine.launcher, "setpriv", "--pdeathsig=KILL", *command], cwd=self.directory,
                                       stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.cleanup.callback(process.wait)
        self.cleanup.callback(process.terminate if "patroni" in command else process.kill)  # PostgreSQL would outlive it
        return process

    def start_server(self, machine):
        command = self.database.command if self.release_works else self.database.broken_command
        self.servers[machine.name] = self.spawn(machine, *command(self, machine))

    def stop_server(self, name):
        self.servers[name].terminate()
        self.servers[name].wait(TIMEOUT_S)

    def serve_restarts(self):
        for request in self.directory.glob("*.restart"):
            self.restarts.append(request.stem)
            self.stop_server(request.stem)
            self.client.wait_for_writes()
            self.start_server(self.machines[request.stem])
            request.unlink()

    def roll(self):
        """Types the README's command. Returns its status, the servers that it restarted, and its output."""
        command = code_block("../examples/databases/README.md", f" {self.database.query}\n").removeprefix("$ ")
        output, self.restarts = self.directory / "rollout.log", []
        with open(output, "wb") as log:
            shell = subprocess.Popen([*self.sender.launcher, "sh", "-c", command], stdout=log, stderr=log, cwd=EXAMPLE,
                                     env=environment(PATH=self.path))

        def has_ended():
            self.serve_restarts()
            return shell.poll() is not None, output.read_text()
        wait_until(has_ended, "the rollout ends", timeout_after(ROLLOUT_S))
        print(output.read_text())
        return shell.returncode, self.restarts, output.read_text()

    def assert_no_write_is_lost(self):
        self.client.wait_for_writes()
        self.client.stop()
        acknowledged, errors = self.client.acknowledged, self.client.errors
        print(f"{len(acknowledged)} writes succeeded, and {len(errors)} failed: {set(errors)}")
        assert not set(acknowledged) - self.database.keys(self.client.hosts()[0])


@pytest.fixture(params=[Etcd, Redis, Patroni], ids=["etcd", "redis", "patroni"])
def site(request, cluster):
    if not shutil.which(request.param.program):
        pytest.skip(f"{request.param.program} is not installed: tools/install-packages slow-test")
    with contextlib.ExitStack() as cleanup:
        yield Site(cluster, request.param(), cleanup)


def test_a_broken_release_reaches_one_server_and_a_good_one_reaches_all(site):
    has_primary = site.database.service == "primary"
    order = ["db-2", "db-3", "db-1"] if has_primary else list(NAMES)
    site.release_works = False
    status, restarts, output = site.roll()
    assert (status, restarts) == (1, order[:1]) and f"Failed: {order[0]}\n" in output

    site.release_works = True
    assert site.roll()[:2] == (0, order)
    site.assert_no_write_is_lost()
    if has_primary:
        failovers = re.findall(r"\+promoted-slave|received promote request",
                               "".join(log.read_text() for log in site.directory.glob("*.server.log")))
        assert len(failovers) == 1 and site.machines["db-1"].host not in site.client.hosts()


@pytest.mark.parametrize("site", [Redis], indirect=True)
def test_a_second_run_restarts_the_new_primary_last(site):
    assert site.roll()[0] == 0
    primary, = (name for name, machine in site.machines.items() if machine.host in site.client.hosts())
    assert primary != "db-1" and site.roll()[:2] == (0, [*(name for name in NAMES if name != primary), primary])
    site.assert_no_write_is_lost()


def test_no_healthy_server_is_restarted_while_a_machine_is_down(site):
    site.machines["db-3"].kill()
    site.stop_server("db-3")
    wait_until(lambda: site.sender.statuses()["db-3"] == "failed", "db-3 has failed")
    status, restarts, output = site.roll()
    assert (status, restarts) == (1, []) and "-min-healthy" in output
    site.assert_no_write_is_lost()
