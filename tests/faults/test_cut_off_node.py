"""On Kubernetes, a node that is cut off runs no job, with no setting. tests/unit/agent/jobs has the rules."""

import json
import subprocess
import sys
import time
from types import SimpleNamespace

import pytest

from agents import OURS, timeout_after, wait_until
from jobs import Job, Workers

API_SERVER = """
import socket
listener = socket.create_server(("", 6443))
print(flush=True)
while True:
    listener.accept()[0].close()
"""
FAILOVER_S = 15


@pytest.fixture
def api_server(network):
    host = network.new_address()
    with subprocess.Popen([*network.launcher(host), sys.executable, "-c", API_SERVER], stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        yield SimpleNamespace(host=host)
        process.kill()


@pytest.fixture
def site(cluster, api_server):
    """Two pods on one node, and one on another. The first pod runs a job over HTTP, and one under `serf run`."""
    pods = [cluster.prepare(OURS, f"web-{number}", log_level="info") for number in range(3)]
    jobs = embedded, supervised = Job(cluster.directory, "scheduler"), Job(cluster.directory, "backup")
    log = cluster.new_path("run", ".err")
    for pod, node in zip(pods, "aab"):
        pod.config = {"retry_watch": True, "retry_join": [each.address for each in pods]}
        pod.variables = {"SERF_AGENT_TAG_NODE": node, "KUBERNETES_SERVICE_HOST": api_server.host,
                         "KUBERNETES_SERVICE_PORT": "6443"}
        pod.start()
    cluster.wait_all_alive()
    with Workers() as worker, open(log, "wb") as stderr:
        for pod in pods:
            worker(pod, [embedded], stop_seconds=2)
            pod.background("run", supervised.key, "--", "sh", "-c", supervised.flags(pod, "sleep 999")[1].removeprefix("-run="),
                           stderr=stderr)
            for job in jobs:
                job.wait_runner(pods[:1])
        wait_until(lambda: all(len(member["tags"]) == 3 for member in pods[0].members().values()), "all pods are candidates")
        yield SimpleNamespace(pods=pods, jobs=jobs, log=log.read_text)
        for pod in pods:  # The job under `serf run` would otherwise take its time.
            pod.kill()
    assert [job.overlaps() for job in jobs] == [[], []]


def list_state(pod):
    return json.loads(pod.cli("info", "-format=json"))["agent"].get("member_list", "usable")


def test_the_jobs_of_a_node_that_is_cut_off_stop_before_they_start_elsewhere(cluster, api_server, site):
    *on_the_node, connected = site.pods
    cluster.network.cut_both_ways(on_the_node, [connected, api_server])
    for job in site.jobs:
        job.wait_runner([connected], timeout_after(FAILOVER_S))
    assert on_the_node[0].log_lines('Job "scheduler" is stopping: this node is cut off')
    assert site.log().count("not a candidate: this node is cut off") == len(on_the_node)
    assert [list_state(pod) for pod in on_the_node] == ["isolated"] * 2
    from_cron = on_the_node[1].run("run", "-if-owner", "report", "--", "true")
    assert from_cron.returncode == 1 and "this node is cut off" in from_cron.stderr

    cluster.network.heal()
    for pod in on_the_node:
        pod.wait_log("no longer cut off", timeout_after(30))
    wait_until(lambda: all(connected.members()[pod.name]["tags"][f"job:{job.key}"] == "standby:5"
                           for pod in on_the_node for job in site.jobs), "the node stands by again")
    assert [job.runners() for job in site.jobs] == [[connected.name]] * 2
    assert not connected.log_lines(r"cut off|\[ERR")


def test_the_loss_of_all_other_nodes_and_then_of_the_api_server_stops_nothing(cluster, api_server, site):
    *survivors, lost = site.pods
    cluster.network.cut_both_ways([lost], [*survivors, api_server])
    cluster.wait_failed([lost], survivors)
    cluster.network.cut_both_ways(survivors, [api_server])
    time.sleep(5)
    assert [job.runners() for job in site.jobs] == [["web-0"]] * 2
    assert not survivors[0].log_lines("cut off|is stopping")
