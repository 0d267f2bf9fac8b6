"""`serf history` explains what has happened, and `serf status -all` what is wrong now, after real faults."""

import os
import re
import resource
import socket
import time
from contextlib import ExitStack
import pytest

from datetime import datetime

from agents import OURS, next_port, wait_until
from diagnosis import entries, wait_output

KEYS = ["AAECAwQFBgcICQoLDA0ODw==", "DwsNDAsKCQgHBgUEAwIBAA=="]
TIME = r"\d\d:\d\d:\d\d"


def test_the_history_says_which_tag_changed_by_command_or_by_restart(cluster):
    first = cluster.grow(OURS, "web-1", profile="local")
    old = cluster.grow(OURS, "web-2", "-tag=version=2.13.9", "-tag=role=web", profile="local", join=[first])
    wait_output(first, "web-2 joined\n", "history")
    old.cli("tags", "-set=version=2.14.0")
    wait_output(first, "web-2 changed its tags: version 2.13.9 -> 2.14.0\n", "history", "-since=1d")
    old.leave()
    wait_output(first, "web-2 left\n", "history")
    cluster.agent(OURS, "web-2", "-tag=version=2.15.0", "-tag=role=web", profile="local", join=[first])
    shown = wait_output(first, "web-2 joined: version 2.14.0 -> 2.15.0\n", "history", "-since=1w")
    assert re.search(rf"complete since \S+ {TIME}, when this agent started.\n$", shown)


def test_a_crash_loop_is_a_finding_but_a_few_restarts_are_not(cluster):
    config = {"suspicion_time": "60s"}
    first = cluster.grow(OURS, "web-01", profile="local", config=config)
    cluster.grow(OURS, "web-02", profile="local", join=[first], config=config)
    crashing = cluster.grow(OURS, "web-09", profile="local", join=[first], config=config)
    wait_output(first, "web-09 joined\n", "history")
    for count in range(1, 7):
        crashing.kill()
        crashing.start()
        crashing.join(first)
        wait_until(lambda: len(entries(first, "member-restart")) == count, f"{count} restarts")
        assert ("restarted" in first.cli("status")) == (count >= 5)
    assert re.search(rf"web-09 restarted 6 times in (a minute|2 minutes) \(since {TIME}\)\n", first.cli("status"))
    history = first.cli("history")
    assert history.count("  web-09 restarted\n") == 6 and "warning began: web-09 restarted 5 times" in history
    assert not entries(first, "member-failed")
    assert first.cli("status", "-all").count("web-09 restarted") == 1


def test_findings_are_recorded_while_no_client_asks(cluster):
    agent = cluster.agent(OURS, "one", f"-encrypt={KEYS[0]}", "-encrypt-verify-incoming=false", profile="local")
    time.sleep(4)  # nothing can be polled, because any request evaluates the findings
    asked = time.time()
    start, = (entry for entry in entries(agent, "finding-start") if entry["name"] == "plaintext-accepted")
    assert datetime.fromisoformat(start["time"].replace("Z", "+00:00")).timestamp() < asked - 1.5


def test_the_history_has_the_cause_of_a_failure_and_the_end_of_the_finding(cluster):
    first = cluster.grow(OURS, "one", f"-encrypt={KEYS[0]}", profile="local")
    cluster.grow(OURS, "two", f"-encrypt={KEYS[0]}", profile="local", join=[first])
    other = cluster.grow(OURS, "other", f"-encrypt={KEYS[0]}", profile="local", join=[first])
    wait_output(first, "other joined\n", "history")
    other.kill()
    stale = cluster.agent(OURS, "other", f"-encrypt={KEYS[1]}", host=other.host, profile="local")
    stale.run("join", first.address)
    wait_output(first, r"  other failed: Gossip with .*decrypt", "history")
    stale.kill()
    other.start()
    other.join(first)
    wait_output(first, r"urgent problem ended after \d+s: other failed\n", "history")


@pytest.mark.sanitized_in_ci
def test_a_failing_service_has_its_start_and_reason_on_every_member(cluster):
    with socket.create_server(("127.0.0.1", port := next_port())) as server:
        server.listen(1000)
        check = {"url": f"tcp://127.0.0.1:{port}", "interval": "1s"}
        config = {"services": {"db": {"port": port, "check": check}}}
        web = cluster.grow(OURS, "web-1", profile="local")
        databases = [cluster.grow(OURS, name, profile="local", join=[web], config=config) for name in ("db-1", "db-2")]
        wait_output(web, "All 3 members agree", "status", "-all")
        wait_output(web, "db-2 joined", "history")
    failing = rf"Service db is failing on 2 members; 0 of 2 instances are healthy \(since {TIME}\)"
    for flags in ([], ["-all"]):
        wait_output(web, failing + r"\n +failing:\n +db-1, db-2\n", "status", *flags)
    shown = wait_output(web, rf"db-\d, db-\d: Check of service db is failing: .*refused \(since {TIME}\)\n",
                        "status", "-all")
    assert shown.count("Finding ") - shown.count(" slow,") - shown.count(" paused,") == 1, shown
    wait_output(web, failing + "; failing: db-1, db-2: .*connection refused\n", "status", "-all", "-check")
    assert web.run("status", "-all", "-check").returncode == 2
    wait_output(web, "0 of 2 instances are healthy; failing: db-1, db-2\n", "history")
    with socket.create_server(("127.0.0.1", port), backlog=1000):
        wait_output(databases[0], r"Service db is failing on .*refused\)?\n(.*\n)*.*ended after \S+: Service db", "history")


def test_a_full_response_says_that_there_are_more_findings_and_the_fix_is_still_shown(cluster):
    config = {"services": {f"service-{i}": 8000 + i for i in range(8)}}
    web = cluster.grow(OURS, "web-1", profile="local")
    members = [cluster.grow(OURS, name, profile="local", join=[web], config=config) for name in ("db-1", "db-2")]
    for member in members:
        for name in config["services"]:
            member.cli("maint", "-enable", f"-service={name}")
    for member in (web, *members):
        wait_output(member, r"(?s)(in maintenance on 2 members.*){8}", "status")
    shown = web.cli("status", "-all")
    assert re.search(r"More findings +did not fit into the response of .*web-1", shown), shown
    assert "serf maint -disable" in shown


def test_a_member_without_file_descriptors_is_named_by_another(cluster):
    first = cluster.grow(OURS, "web-1", profile="local")
    full = cluster.grow(OURS, "web-2", profile="local", join=[first])
    limit = len(os.listdir(f"/proc/{full.process.pid}/fd")) + 4
    resource.prlimit(full.process.pid, resource.RLIMIT_NOFILE, (limit, limit))
    with ExitStack() as clients:
        for _ in range(limit):
            clients.enter_context(socket.create_connection((full.host, full.port), 10))
        shown = wait_output(first, "descriptor-limit, reported by web-2\n", "status", "-all")
        assert f"limit of {limit} open file descriptors (since " in shown and "LimitNOFILE" in shown
        assert first.run("status", "-all", "-check").returncode == 2


def test_settings_that_must_agree_are_compared(cluster):
    first = cluster.grow(OURS, "a", profile="local")
    cluster.grow(OURS, "b", profile="local", join=[first], config={"suspicion_time": "3s", "reconnect_timeout": "1d"})
    assert "Setting" not in first.cli("status", "-all"), "these are the defaults"
    cluster.grow(OURS, "c", profile="lan", join=[first])
    cluster.grow(OURS, "d", profile="local", join=[first], config={"suspicion_time": "10s"})
    shown = first.cli("status", "-all")
    assert "profile=lan on c; most have profile=local\n" in shown and "suspicion_time=10s on d;" in shown
    assert first.run("status", "-all", "-check").returncode == 1
