"""Runs the recipes of docs/peers.md with Debian's etcd and NATS, on several machines.

A machine is a set of namespaces with its own address, agent and dnsmasq. A few lines stand in for systemd:
they run the package's unit together with the manual's fragment, with the machine's files in a directory of its own."""

import contextlib
import json
import os
import re
import shlex
import signal
import socket
import subprocess
import urllib.request
from pathlib import Path

import pytest

from agents import OURS, REPOSITORY, environment, listening, wait_until
from dns_client import ask

pytestmark = pytest.mark.slow

ADDRESSES = ["10.0.0.11", "10.0.0.12", "10.0.0.13", "10.0.0.14"]
SECONDS = 120
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Recipe:
    """One section of the page, and the unit that it extends."""

    def __init__(self, heading, unit):
        packaged = Path("/lib/systemd/system") / unit
        if not packaged.exists():
            pytest.skip(f"Debian's {heading} is not installed")
        self.name = packaged.stem
        text = (REPOSITORY / "docs/peers.md").read_text("utf-8").partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
        self.config = json.loads(re.search(r"(?ms)^```json\n(.*?)^```", text)[1])
        self.files = dict(re.findall(r"(?ms)^`(/[\w./-]+)`:\n\n```\n(.*?)^```$", text))
        self.unit = packaged.read_text("utf-8") + re.search(r"(?ms)^```ini\n(.*?)^```", text)[1].replace("\\\n", " ")


def ip(lines, *launcher):
    subprocess.run([*launcher, "ip", "-batch", "-"], input=lines, text=True, check=True)


class Machine:
    def __init__(self, cluster, number, recipe):
        self.cluster, self.recipe, self.name, self.host = cluster, recipe, f"db-{number + 1}", ADDRESSES[number]
        self.root = cluster.directory / self.name
        self.log, self.agent, self.processes = self.root / "programs.log", None, []
        for directory in "etc/default", "var/lib":
            (self.root / directory).mkdir(parents=True)
        forwarding = re.search(r"(?ms)^# dnsmasq\n(.*?)^```", (REPOSITORY / "docs/dns.md").read_text("utf-8"))[1]
        files = {**recipe.files, "/resolv.conf": "nameserver 127.0.0.1\n", "/dnsmasq.conf": forwarding}
        for path, text in files.items():
            (self.root / path[1:]).write_text(self.relocate(text), "utf-8")
        self.holder = subprocess.Popen(
            ["unshare", "--net", "--mount", "sh", "-ec", 'mount --bind "$0" /etc/resolv.conf; echo ready; exec cat',
             self.root / "resolv.conf"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.holder.stdout.readline() == "ready\n"
        self.enter = ["nsenter", f"--target={self.holder.pid}", "--net", "--mount"]
        ip(f"link add port{number} type veth peer name eth0 netns {self.holder.pid}\n"
           f"link set port{number} master peers0 up\n")
        ip(f"link set lo up\naddress add {self.host}/24 dev eth0\nlink set eth0 up\n", *self.enter)

    def relocate(self, text):
        return re.sub(r"/(etc|var/lib)/", rf"{self.root}/\1/", text)

    def spawn(self, *command, **variables):
        with open(self.log, "ab") as log:
            self.processes.append(subprocess.Popen([*self.enter, *command], env=environment(**variables), stdout=log,
                                                   stderr=log, stdin=subprocess.DEVNULL, start_new_session=True))

    def start_unit(self):
        def values(key):
            unit = self.relocate(self.recipe.unit).replace("%H", self.name).replace("%p", self.recipe.name)
            return re.findall(rf"(?m)^{key}=(.*)$", unit)
        variables = dict(word.split("=", 1) for line in values("Environment") for word in shlex.split(line))
        steps = [line.lstrip("-+") + (" || true" if line.startswith("-") else "") for line in values("ExecStartPre")]
        steps += [f"set -a; ! test -f {path[1:]} || . {path[1:]}" for path in values("EnvironmentFile")]
        self.spawn("sh", "-ec", "\n".join([*steps, f"exec {values('ExecStart')[0]}"]), **variables,
                   PATH=f"{Path(OURS.path).parent}:{os.environ['PATH']}", SERF_RPC_ADDR=self.agent.rpc_address)

    def boot(self):
        self.spawn("dnsmasq", "--no-daemon", "--no-resolv", "--no-hosts", "--bind-interfaces",
                   "--listen-address=127.0.0.1", f"--listen-address={self.host}", f"--conf-file={self.root}/dnsmasq.conf")
        # The first machine is its own seed, so its list is usable while it is alone, which is the dangerous case.
        seeds = ADDRESSES[:3] if self.agent or self.host != ADDRESSES[0] else [self.host]
        self.agent = self.cluster.prepare(OURS, self.name, "-dns-addr=127.0.0.1", host=self.host, log_level="info",
                                          config={**self.recipe.config, "retry_join": seeds})
        self.agent.launcher = self.enter
        self.agent.start()
        wait_until(lambda: listening(self.host, 53), "dnsmasq listens")
        self.start_unit()

    def crash(self):
        if self.agent and self.agent.running:
            self.agent.kill()
        while self.processes:
            process = self.processes.pop()
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def instances(self, service):
        return sorted(ask(self.host, f"{service}.service.serf", port=53).texts)


@pytest.fixture(name="new_machine")
def _new_machine(cluster):
    machines = []

    def new_machine(recipe):
        machines.append(Machine(cluster, len(machines), recipe))
        return machines[-1]
    ip("link add peers0 type bridge\naddress add 10.0.0.1/24 dev peers0\nlink set peers0 up\n")
    yield new_machine
    for number, machine in enumerate(machines):
        machine.crash()
        ip(f"link delete port{number}\n")
        machine.holder.communicate()
        if machine.log.exists():
            print(machine.name, machine.log.read_text("utf-8", "replace")[-4000:])
    ip("link delete peers0\n")


def eventually(what, function):
    """Retries through the errors of a server that is starting, or has no leader."""
    def attempt():
        try:
            return function()
        except (OSError, ValueError) as error:
            return False, error
    wait_until(attempt, what, SECONDS)


def wait_listed(service, machines):
    hosts = sorted(machine.host for machine in machines)
    for machine in machines:
        eventually(f"{machine.name} lists {hosts} for clients",
                   lambda machine=machine: ((seen := machine.instances(service)) == hosts, seen))


def run_life_cycle(machines, service, client_port, write, read):
    """A staggered first start, a crash, a restart while that machine is down, and its return."""
    first, second, third = machines
    for count, machine in enumerate((first, second), 1):
        machine.boot()
        machine.agent.cli("wait", f"-alive={count}")
        with pytest.raises(AssertionError):
            wait_until(lambda: listening(first.host, client_port), "it starts without its peers", 3)
    third.boot()
    wait_listed(service, machines)
    eventually("the cluster accepts a write", lambda: write(first, "one"))
    for machine in machines:
        eventually(f"{machine.name} has the value", lambda machine=machine: read(machine) == "one")

    third.crash()
    wait_listed(service, [first, second])
    second.crash()
    second.boot()
    eventually("two of three accept a write", lambda: write(second, "two"))
    wait_listed(service, [first, second])

    third.boot()
    eventually("the returning machine catches up", lambda: read(third) == "two")
    wait_listed(service, machines)


def etcd_call(machine, path, **body):
    with HTTP.open(f"http://{machine.host}:2379/v3/{path}", json.dumps(body).encode(), timeout=10) as response:
        return json.load(response)


def test_etcd_forms_one_cluster_and_restarts_while_a_machine_is_down(new_machine):
    recipe = Recipe("etcd", "etcd.service")
    machines = [new_machine(recipe) for _ in range(3)]

    # Keys and values are in base64, in which any four letters are valid.
    def write(machine, value):
        return "header" in etcd_call(machine, "kv/put", key="test", value=value + "A")

    def read(machine):
        return etcd_call(machine, "kv/range", key="test").get("kvs", [{"value": ""}])[0]["value"][:-1]
    run_life_cycle(machines, "etcd", 2379, write, read)

    machines.append(new_machine(recipe))
    eventually("etcd expects a fourth machine",
               lambda: etcd_call(machines[0], "cluster/member/add", peerURLs=["http://db-4.node.serf:2380"]))
    (machines[-1].root / "etc/default/etcd").write_text("ETCD_INITIAL_CLUSTER_STATE=existing\n")
    machines[-1].boot()
    eventually("it joins", lambda: read(machines[-1]) == "two")
    members = etcd_call(machines[0], "cluster/member/list")["members"]
    assert sorted(member["name"] for member in members) == [machine.name for machine in machines]


def nats_request(machine, subject, payload):
    """Sends one request, and returns the response's JSON."""
    with socket.create_connection((machine.host, 4222), 5) as client, client.makefile(newline="\r\n") as lines:
        client.sendall(f'CONNECT {{"verbose":false}}\r\nSUB answer 1\r\n'
                       f"PUB {subject} answer {len(payload)}\r\n{payload}\r\n".encode())
        for line in lines:
            if line.startswith("MSG answer"):
                return json.loads(next(lines))
    raise ConnectionError("NATS closed the connection")


def test_nats_forms_one_cluster_and_restarts_while_a_machine_is_down(new_machine):
    recipe = Recipe("NATS", "nats-server.service")
    machines = [new_machine(recipe) for _ in range(3)]
    stream = json.dumps({"name": "test", "subjects": ["value.*"], "num_replicas": 3})

    def write(machine, value):
        if "error" in nats_request(machine, "$JS.API.STREAM.INFO.test", ""):
            nats_request(machine, "$JS.API.STREAM.CREATE.test", stream)
        return "seq" in (answer := nats_request(machine, f"value.{value}", "")) and "error" not in answer

    def read(machine):
        answer = nats_request(machine, "$JS.API.STREAM.MSG.GET.test", '{"last_by_subj": "value.*"}')
        return answer.get("message", {}).get("subject", "").partition(".")[2]
    run_life_cycle(machines, "nats", 4222, write, read)

    machines.append(new_machine(recipe))
    machines[-1].boot()
    eventually("a fourth machine joins", lambda: read(machines[-1]) == "two")
    wait_listed("nats", machines)
