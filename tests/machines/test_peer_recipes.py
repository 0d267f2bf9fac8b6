"""Runs examples/peers with Debian's etcd and NATS, on machines under systemd whose agents are set up as in
docs/production.md."""

import json
import re
import shutil
import socket
import urllib.request

import pytest

from agents import REPOSITORY, listening, wait_until
from dns_client import ask
from machine import USER, booted
from manual import code_block

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

ADDRESSES = {f"db-{number}": f"10.0.0.{number}" for number in range(1, 5)}
SECONDS = 120
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


@pytest.fixture(scope="module")
def machines(tmp_path_factory, private_network):
    """Three machines for the first start, and one that is added later."""
    with booted(ADDRESSES, tmp_path_factory.mktemp("machines")) as machines:
        for machine in machines:
            machine.must("sudo apt install -y ./cserf_*.deb")
        token = machines[0].must("sudo serf setup cluster")
        for machine in machines[1:]:
            machine.must("sudo serf setup join", token)
        for machine in machines:
            machine.write("/etc/serf/dns.json", '{"dns_addr": ":7375"}')
            machine.must("sudo systemctl restart serf")
        machines[0].must("sudo serf wait -alive=4")
        yield machines


@pytest.fixture(autouse=True)
def print_journals(machines):
    yield
    for machine in machines:
        if machine.init:
            print(machine.run("sudo journalctl --no-pager --lines=60 --unit=etcd --unit=nats-server").stdout)


def follow(machine, unit):
    """Types the README's commands for a unit, in a copy of the example."""
    shutil.copytree(REPOSITORY / "examples/peers", machine.root / "home" / USER, dirs_exist_ok=True)
    machine.must(code_block("../examples/peers/README.md", f"--no-block {unit}\n").replace("$ ", ""))


def render_hosts_file(machine):
    example = REPOSITORY / "examples/render"
    command = code_block("../examples/render/README.md", "/etc/hosts").removeprefix("$ ").strip()
    machine.write("/etc/hosts.tmpl", (example / "hosts.tmpl").read_text("utf-8"))
    machine.write("/etc/systemd/system/serf-render.service",
                  re.sub(r"serf render (.*\\\n)*.*", command, (example / "serf-render.service").read_text("utf-8")))
    machine.must("sudo systemctl enable --now serf-render")


def eventually(what, function):
    """Retries through the errors of a server that is starting, or has no leader."""
    def attempt():
        try:
            return function()
        except (OSError, ValueError) as error:
            return False, error
    wait_until(attempt, what, SECONDS)


def wait_listed(service, machines):
    hosts = sorted(machine.address for machine in machines)

    def all_list_them():
        seen = [sorted(ask(host, f"{service}.service.serf", port=7375).texts) for host in hosts]
        return seen == [hosts] * len(hosts), seen
    eventually(f"every agent lists {hosts} for clients", all_list_them)


def run_life_cycle(machines, service, client_port, set_up, write, read):
    """A staggered first start, a crash, a restart while that machine is down, and its return."""
    first, second, third = machines
    for machine in first, second:
        set_up(machine)
        with pytest.raises(AssertionError):
            wait_until(lambda: listening(first.address, client_port), "it starts without its peers", 3)
    set_up(third)
    wait_listed(service, machines)
    eventually("the cluster accepts a write", lambda: write(first, "one"))
    for machine in machines:
        eventually(f"{machine.name} has the value", lambda machine=machine: read(machine) == "one")

    third.power_off(graceful=False)
    wait_listed(service, [first, second])
    second.power_off(graceful=False)
    second.boot()
    eventually("two of three accept a write", lambda: write(second, "two"))
    wait_listed(service, [first, second])

    third.boot()
    eventually("the returning machine catches up", lambda: read(third) == "two")
    wait_listed(service, machines)


def etcd_call(machine, path, **body):
    with HTTP.open(f"http://{machine.address}:2379/v3/{path}", json.dumps(body).encode(), timeout=10) as response:
        return json.load(response)


def test_etcd_forms_one_cluster_and_restarts_while_a_machine_is_down(machines):
    def set_up(machine, defaults=""):
        render_hosts_file(machine)
        machine.must("sudo apt install -y etcd-server && sudo systemctl stop etcd && sudo rm -r /var/lib/etcd/default")
        machine.write("/etc/default/etcd", defaults)
        follow(machine, "etcd")

    # Keys and values are in base64, in which any four letters are valid.
    def write(machine, value):
        return "header" in etcd_call(machine, "kv/put", key="test", value=value + "A")

    def read(machine):
        return etcd_call(machine, "kv/range", key="test").get("kvs", [{"value": ""}])[0]["value"][:-1]
    run_life_cycle(machines[:3], "etcd", 2379, set_up, write, read)

    eventually("etcd expects a fourth machine",
               lambda: etcd_call(machines[0], "cluster/member/add", peerURLs=["http://db-4.node.serf:2380"]))
    set_up(machines[-1], "ETCD_INITIAL_CLUSTER_STATE=existing\n")
    eventually("it joins", lambda: read(machines[-1]) == "two")
    members = etcd_call(machines[0], "cluster/member/list")["members"]
    assert sorted(member["name"] for member in members) == [machine.name for machine in machines]


def nats_request(machine, subject, payload):
    """Sends one request, and returns the response's JSON."""
    with socket.create_connection((machine.address, 4222), 5) as client, client.makefile(newline="\r\n") as lines:
        client.sendall(f'CONNECT {{"verbose":false}}\r\nSUB answer 1\r\n'
                       f"PUB {subject} answer {len(payload)}\r\n{payload}\r\n".encode())
        for line in lines:
            if line.startswith("MSG answer"):
                return json.loads(next(lines))
    raise ConnectionError("NATS closed the connection")


def test_nats_forms_one_cluster_and_restarts_while_a_machine_is_down(machines):
    def set_up(machine):
        machine.must("sudo apt install -y nats-server")
        follow(machine, "nats-server")

    stream = json.dumps({"name": "test", "subjects": ["value.*"], "num_replicas": 3})

    def write(machine, value):
        if "error" in nats_request(machine, "$JS.API.STREAM.INFO.test", ""):
            nats_request(machine, "$JS.API.STREAM.CREATE.test", stream)
        return "seq" in (answer := nats_request(machine, f"value.{value}", "")) and "error" not in answer

    def read(machine):
        answer = nats_request(machine, "$JS.API.STREAM.MSG.GET.test", '{"last_by_subj": "value.*"}')
        return answer.get("message", {}).get("subject", "").partition(".")[2]
    run_life_cycle(machines[:3], "nats", 4222, set_up, write, read)

    set_up(machines[-1])
    eventually("a fourth machine joins", lambda: read(machines[-1]) == "two")
    wait_listed("nats", machines)
