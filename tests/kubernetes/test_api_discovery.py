"""Agents that find each other by asking the API server: `-retry-join "provider=k8s ..."`."""

import json
import re
import time
from pathlib import Path

import pytest

import api_server
from agents import OURS, timeout_after, wait_until
from api_server import Authority
from pods import PODS


def failure(agent, pattern, since=0):
    """Waits for the log line that explains why discovery failed."""
    return agent.wait_log(r"\[WARN\] memberlist: failed to resolve provider=k8s .*" + pattern,
                          since=since)


@pytest.mark.sanitized_in_ci
def test_pods_find_each_other(pods):
    pods.server.set_pod("default", "other", "127.9.9.9", labels={"app": "other"})
    pods.server.set_pod("elsewhere", "far", "127.9.9.8", labels={"app": "serf", "tier": "a"})
    pods.server.set_pod("default", "ended", "127.9.9.7", phase="Succeeded",
                        labels={"app": "serf", "tier": "b"})
    pods.server.set_pod("default", "unborn", labels={"app": "serf", "tier": "b"}, phase="Pending")
    agents = [pods.prepare(f"pod-{number}") for number in range(4)]
    for agent in agents:
        agent.start()
    pods.cluster.wait_all_alive()
    query = pods.lists()[0].query
    assert query["labelSelector"] == "app=serf,tier in (a,b)"
    for agent in agents:
        assert not agent.log_lines(r"127\.9\.9\.")


def test_a_service_names_its_endpoints_ready_or_not(pods):
    agents = [pods.prepare(f"pod-{number}", 'provider=k8s namespace=prod service=serf-members',
                           listed=False) for number in range(3)]
    pods.server.allow = [("list", "endpointslices", "prod", None)]
    pods.server.set_slice("prod", "serf-members", [agent.host for agent in agents], ready=False)
    pods.server.set_slice("prod", "another", ["127.9.9.9"])
    for agent in agents:
        agent.start()
    pods.cluster.wait_all_alive()
    assert not agents[0].log_lines(r"127\.9\.9\.")


def test_a_command_joins_by_a_provider_too(pods):
    pods.start("first")
    second = pods.start("second", "127.9.9.9", listed=False)
    assert "Successfully joined cluster" in second.cli("join", PODS)
    pods.cluster.wait_all_alive()


def test_the_port_comes_from_the_pod_s_annotation(pods):
    first = pods.prepare("first", port=17946, listed=False)
    pods.list(first, annotations={"consul.hashicorp.com/auto-join-port": "gossip"},
              ports=[("http", 7374), ("gossip", 17946)])
    first.start()
    pods.start("second")
    pods.cluster.wait_all_alive()


def test_lists_are_paginated_and_restart_when_the_continue_token_expires(pods):
    pods.server.page_max = 2
    pods.server.expire_pages = 1
    for number in range(3):
        pods.server.set_pod("default", f"a-{number}", f"127.8.8.{number + 1}",
                            labels={"app": "serf", "tier": "b"})
    pods.start("y")
    pods.start("z")
    pods.cluster.wait_all_alive()
    statuses = [request.status for request in pods.server.requests]
    assert 410 in statuses
    assert any("continue" in request.query and request.status == 200
               for request in pods.server.requests)


@pytest.mark.parametrize("fault, reason", [
    (api_server.status(500), "the API server says 500 Internal Server Error: something is wrong"),
    (api_server.garbage(), "response is not valid JSON"),
    (api_server.body(b'{"kind": "Pod"}'), "is not a list"),
    (api_server.body(b"<html>", 200, "text/html"), "is not valid JSON"),
    (api_server.cut(), "the connection closed before the response was complete"),
    (api_server.endless(), "the answer is larger than the limit"),
    (api_server.hang(), "timed out after 10s waiting for the response"),
    (api_server.redirect("https://127.0.0.1:1/"), "the API server says 307"),
], ids=["500", "garbage", "no list", "html", "cut", "endless", "hang", "redirect"])
def test_the_agent_outlives_a_server_that_fails(pods, fault, reason):
    pods.server.fault = fault
    first = pods.start("first")
    failure(first, re.escape(reason))
    wait_until(lambda: len(pods.server.requests) > 1, "the agent asks again")
    pods.server.fault = None
    pods.start("second")
    pods.cluster.wait_all_alive()


def test_a_rejection_is_logged_with_the_servers_message(pods):
    pods.server.allow = []
    first = pods.start("first")
    failure(first, r'403 Forbidden: pods is forbidden: User "system:serviceaccount:default:serf" '
                   r"cannot list resource")
    pods.server.allow = [("list", "pods", "default", None)]
    pods.start("second")
    pods.cluster.wait_all_alive()


def test_the_token_is_reread(pods):
    pods.server.write_account(pods.account, token="another-token")
    first = pods.start("first")
    failure(first, "401 Unauthorized")
    pods.server.write_account(pods.account)
    pods.start("second")
    pods.cluster.wait_all_alive()
    for agent in pods.cluster.agents:
        assert "another-token" not in agent.log()


def test_the_token_is_not_sent_to_a_server_with_an_untrusted_certificate(pods):
    foreign = Authority()
    pods.server.use_certificate(foreign.issue())
    first = pods.start("first")
    failure(first, "tls: failed to verify the server's certificate: ")
    assert not pods.server.requests
    pods.server.write_account(pods.account, authority=foreign)
    pods.start("second")
    pods.cluster.wait_all_alive()


@pytest.mark.parametrize("names, days, reason", [
    (("10.96.0.1", "localhost"), (-1, 30), "IP address mismatch"),
    (api_server.DEFAULT_NAMES, (-30, -1), "certificate has expired"),
], ids=["another address", "expired"])
def test_the_certificate_must_match_the_server(pods, names, days, reason):
    pods.server.use_certificate(pods.server.authority.issue(names, days))
    first = pods.start("first")
    failure(first, reason)
    assert not pods.server.requests


def test_a_server_at_an_ipv6_address(pods):
    pods.server = pods.add_server(host="::1", authority=pods.server.authority)
    pods.start("first")
    pods.start("second")
    pods.cluster.wait_all_alive()


def test_a_server_by_its_name(pods):
    for name in ("first", "second"):
        agent = pods.prepare(name)
        agent.variables = {**pods.server.variables, "KUBERNETES_SERVICE_HOST": "localhost"}
        agent.start()
    pods.cluster.wait_all_alive()


@pytest.mark.parametrize("names, is_accepted", [(["localhost"], True), (["other.test"], False)], ids=["right", "wrong"])
def test_a_final_dot_in_the_server_s_name_is_not_expected_in_its_certificate(pods, names, is_accepted):
    pods.server.use_certificate(pods.server.authority.issue(names))
    sent_names = []
    pods.server.context.sni_callback = lambda _socket, name, _context: sent_names.append(name)
    agent = pods.prepare("first")
    agent.variables = {**pods.server.variables, "KUBERNETES_SERVICE_HOST": "localhost."}
    agent.start()
    if is_accepted:
        wait_until(pods.lists, "the agent lists the pods")
    else:
        failure(agent, "hostname mismatch")
    assert set(sent_names) == {"localhost"}


def peak_mib(agent):
    return int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{agent.process.pid}/status").read_text("ascii"))[1]) / 1024


@pytest.mark.parametrize("count, kilobytes", [(50, 70), (60, 200), (4, 1400)])
def test_large_pods_are_found_with_little_memory(pods, count, kilobytes):
    """Most of a large pod is managedFields, whose many tiny values are the worst case for a parser. They are encoded in
    advance, because a busy machine would otherwise take longer to encode a page than the agent waits for it."""
    fields = {f"f:{number:05}": {} for number in range(kilobytes * 1000 // 15)}
    managed = json.dumps([{"manager": "controller", "fieldsV1": fields}])

    def with_managed_fields(page):
        for pod in page["items"]:
            pod["metadata"]["managedFields"] = "MANAGED"
        return json.dumps(page).replace('"MANAGED"', managed)
    pods.server.encode = with_managed_fields
    for number in range(count - 1):
        pods.server.set_pod("default", f"a-{number}", labels={"app": "serf", "tier": "a"}, phase="Pending")
    pods.list(pods.cluster.agent(OURS, "last-in-the-list"))
    agent = pods.start("asker", "127.9.9.9", listed=False)
    before = peak_mib(agent)
    agent.cli("join", PODS)
    pods.cluster.wait_all_alive()
    if not OURS.is_sanitized:  # AddressSanitizer quarantines freed memory
        assert peak_mib(agent) - before < 16  # a page and its copy, and TLS


def test_an_agent_that_has_joined_asks_once_in_thirty_seconds(pods):
    plain = pods.cluster.agent(OURS, "plain")
    agent = pods.start("pod", join=[plain])
    pods.cluster.wait_all_alive()
    mark, began = len(pods.server.requests), time.monotonic()

    def asked_again():
        assert "Successfully joined cluster" in agent.cli("join", PODS)
        lists, seconds = len(pods.lists(mark)), time.monotonic() - began
        assert lists <= 1 + seconds / 30, f"{lists} lists in {seconds:.0f} s"
        return lists > 0
    wait_until(asked_again, "another list is asked for", timeout_after(30))


def test_running_outside_a_pod_is_explained(pods):
    agent = pods.cluster.prepare(OURS, "bare", f"-retry-join={PODS}")
    agent.start()
    failure(agent, "open /var/run/secrets/kubernetes.io/serviceaccount/namespace: "
                   "no such file or directory")


def test_a_server_that_refuses_connections_is_named(pods):
    agent = pods.prepare("first")
    agent.variables = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": "9"}
    agent.start()
    failure(agent, r"https://127\.0\.0\.1:9: dial tcp 127\.0\.0\.1:9: connect: connection refused")
