"""Real agents that are alone or without their peers. tests/unit/agent/jobs has the rules for members that are apart."""

import json
import socket
import subprocess
import time

import pytest

from agents import OURS, next_host, next_port, timeout_after, wait_until
from http_api import Api
from name_server import SILENT, NameServer
from web_page import HEADLINE, LEVEL
from web_page import chromium_fixture, start_fixture  # noqa: F401

WITNESS_TESTS_S = 20  # until a lone candidate has tested the API server twice


def pod(cluster, node, api_host, api_port, **options):
    agent = cluster.prepare(OURS, f"web-{node}", **options)
    agent.variables = {"SERF_AGENT_TAG_NODE": node, "KUBERNETES_SERVICE_HOST": api_host, "KUBERNETES_SERVICE_PORT": str(api_port)}
    return agent


def test_a_candidate_says_that_it_cannot_reach_the_api_server_until_it_can(cluster):
    address = next_host(), next_port()
    agent = pod(cluster, "a", *address).start()
    advice = f"Cannot reach the Kubernetes API server at https://{address[0]}:{address[1]}"
    stream = Api(agent).stand("backup")
    agent.wait_log(advice, timeout_after(WITNESS_TESTS_S))
    for flags in [], ["-all"]:
        assert advice in (text := " ".join(agent.run("status", *flags).stdout.split())) and "kubectl get endpointslice" in text
    with socket.create_server(address):
        wait_until(lambda: "unreachable_api_server" not in json.loads(agent.cli("status", "-format=json")), "the advisory ends",
                   timeout_after(WITNESS_TESTS_S / 2))
    stream.close()


@pytest.mark.parametrize("is_empty", [True, False])
def test_an_empty_kubernetes_service_host_turns_off_the_rules_for_a_node_that_is_cut_off(cluster, is_empty):
    """Losing two nodes at once without an API server is the only one of them that takes seconds."""
    survivor = pod(cluster, "a", "" if is_empty else next_host(), next_port()).start()
    stream = Api(survivor).stand("backup")
    stream.next("start")
    others = [cluster.grow(OURS, f"web-{node}", f"-tag=node={node}", join=[survivor]) for node in "bc"]
    for agent in others:
        agent.kill()
    if is_empty:
        wait_until(lambda: all(survivor.statuses()[agent.name] == "failed" for agent in others), "both have failed",
                   timeout_after(10))
        time.sleep(4)
        assert not survivor.log_lines("cut off|is stopping|API server")
    else:
        assert stream.next("stop")["reason"] == "cut-off"
    stream.close()


def test_a_survivor_keeps_its_job_if_dns_is_lost_with_the_other_node(cluster):
    resolver, name_server, api_server = cluster.directory / "resolv.conf", next_host(), (next_host(), next_port())
    resolver.write_text(f"nameserver {name_server}\n")
    launcher = ["unshare", "--map-root-user", "--mount", "sh", "-c",
                f'mount --bind {resolver} /etc/resolv.conf && exec "$@"', "sh"]
    if subprocess.run([*launcher, "true"], check=False, capture_output=True).returncode:
        pytest.skip("mount namespaces are not available")
    names = NameServer(name_server)
    cluster.cleanup.callback(names.stop)
    names.addresses["api.test"] = [api_server[0]]
    cluster.cleanup.enter_context(socket.create_server(api_server))
    lost = cluster.agent(OURS, "lost", "-tag=node=b")
    survivor = pod(cluster, "a", "api.test", api_server[1], join=[lost])
    survivor.launcher = launcher
    stream = Api(survivor.start()).stand("backup")
    stream.next("start")
    names.zones["test"] = SILENT
    lost.kill()
    wait_until(lambda: survivor.statuses()["lost"] == "failed", "the other node has failed", timeout_after(10))
    time.sleep(3)
    assert not survivor.log_lines("cut off|is stopping")
    stream.close()


def test_after_a_restart_beside_a_peer_that_is_down_an_agent_serves_and_sends_events(cluster):
    config = {"snapshot_path": str(cluster.directory / "snapshot"), "services": {"web": {"port": 80}}}
    survivor = cluster.agent(OURS, "survivor", config=config)
    cluster.grow(OURS, "peer", join=[survivor]).kill()
    survivor.terminate()
    survivor = cluster.agent(OURS, "survivor", host=survivor.host, config=config)
    done = survivor.run("event", "hello")
    assert done.returncode == 0 and "out of contact with its cluster" in done.stderr
    wait_until(lambda: survivor.members()["survivor"]["tags"]["svc:web"] == "80:passing", "the service is listed", 5)
    assert "member_list = not-joined" in survivor.cli("info")


def test_the_page_of_an_agent_that_has_met_no_member_is_neutral_until_it_meets_one(cluster, start):
    agent, _, page = start(f"-snapshot={cluster.directory}/snapshot")
    page.wait(LEVEL, "alone")
    page.wait(HEADLINE, "This agent is alone: it has met no other member")
    assert agent.run("status", "-check").returncode == 0
    cluster.agent(OURS, "peer", join=[agent], profile="local").leave()
    page.wait(LEVEL, "ok")
