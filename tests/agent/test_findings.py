"""/v1/findings names the cause of a real fault and is empty in a healthy cluster. /v1/history lists past changes."""

import json
import signal
import threading
import urllib.request

import pytest

import protocol
from agents import OURS, next_host, next_port, process_state, wait_until
from moved_clock import MovedClock
from namespace import cut_datagrams, require_nft
from rpc import RpcClient

KEYS = ["AAECAwQFBgcICQoLDA0ODw==", "DwsNDAsKCQgHBgUEAwIBAA=="]


def grow(cluster, name, *options, **more):
    """Adds an agent that serves HTTP. Its `http` attribute is the address."""
    address = f"{next_host()}:{next_port()}"
    agent = cluster.grow(OURS, name, f"-http-addr={address}", *options, profile="local", **more)
    agent.http = address
    return agent


def ask(agent, report):
    with urllib.request.urlopen(f"http://{agent.http}/v1/{report}", timeout=30) as answer:
        return json.load(answer)[report.partition("?")[0]]


def wait_for(agent, kind):
    def found():
        findings = ask(agent, "findings")
        return next((finding for finding in findings if finding["kind"] == kind), False), findings
    return wait_until(found, 30, f"a finding {kind}")


def test_a_rack_that_fails_is_one_finding_and_a_healthy_cluster_has_none(cluster):
    first = grow(cluster, "web-0", "-tag=rack=a")
    members = [first] + [grow(cluster, f"web-{i}", f"-tag=rack={'b' if i > 3 else 'a'}", join=[first])
                         for i in range(1, 6)]
    cluster.wait_all_alive()
    wait_until(lambda: not ask(first, "findings"), 10, "no findings")
    for member in members[4:]:
        member.kill()
    finding = wait_for(first, "failed-together")
    assert finding["what"] == "rack=b: both members failed"
    assert sorted(finding["members"]) == ["web-4", "web-5"] and finding["count"] == 2
    assert finding["urgent"] and finding["since"] and finding["remedy"]
    wait_until(lambda: sorted(entry["name"] for entry in ask(first, "history?since=1h")
                              if entry["event"] == "member-failed") == ["web-4", "web-5"], 10, "both in the history")
    told = json.loads(first.cli("history", "-format=json"))["history"]
    assert told == ask(first, "history")
    assert "web-5 failed\n" in first.cli("history")
    members[1].kill()
    assert wait_for(first, "failed")["what"] == "web-1 failed"
    members[2].kill()
    members[2].start()
    members[2].join(first)
    wait_until(lambda: all(member["since"] for member in ask(members[2], "members")), 10,
               "a restarted agent learns since when others have failed")


@pytest.mark.parametrize("flags", [[f"-encrypt={KEYS[1]}"], []], ids=["another", "none"])
def test_a_member_with_another_key_or_none_is_found(cluster, flags):
    first = grow(cluster, "one", f"-encrypt={KEYS[0]}")
    other = cluster.agent(OURS, "other", *flags, profile="local")
    other.run("join", first.address)
    finding = wait_for(first, "key-differs")
    assert finding["count"] == 1 and "can't be decrypted" in finding["what"]
    assert "If one side has no keys, set `keyring_file` there" in finding["remedy"]


@pytest.mark.parametrize("steps", [["install", "use", "remove"], ["install", "use"]], ids=["whole", "half"])
def test_an_old_key_is_reported_before_the_failure_it_causes_and_the_fix_works(cluster, steps):
    """Also during a rotation, when the others can still decrypt what that member sends."""
    first = grow(cluster, "one", f"-encrypt={KEYS[0]}")
    cluster.grow(OURS, "two", f"-encrypt={KEYS[0]}", profile="local", join=[first])
    other = cluster.grow(OURS, "other", f"-encrypt={KEYS[0]}", profile="local", join=[first])
    other.process.send_signal(signal.SIGSTOP)
    cluster.wait_status("other", "failed", agents=[first])
    for step in steps:
        key = KEYS[step != "remove"]
        wait_until(lambda: first.run("keys", f"-{step}={key}").returncode == 0, 10, f"{step} a key")
    other.process.send_signal(signal.SIGCONT)
    wait_for(first, "key-differs")
    cluster.wait_status("other", "failed", agents=[first])
    assert [(finding["kind"], finding["urgent"]) for finding in ask(first, "findings")] == [
        ("key-differs", True), ("failed", True)]
    other.run("keys", f"-install={KEYS[1]}")  # the others don't answer yet
    other.run("keys", f"-use={KEYS[1]}")
    cluster.wait_all_alive()
    wait_until(lambda: not any(finding["urgent"] for finding in ask(first, "findings")), 60, "nothing is urgent")


def test_a_duplicate_name_is_reported_by_the_other_members(cluster):
    first = grow(cluster, "one")
    holder = grow(cluster, "twin", join=[first])
    cluster.wait_all_alive()
    second = cluster.agent(OURS, "twin", profile="local")
    second.run("join", first.address)
    finding = wait_for(first, "name-taken")
    assert finding["members"] == ["twin"]
    assert holder.host in finding["what"] and second.host in finding["what"]


def test_a_file_that_cannot_be_saved_and_a_pause_are_found(cluster, tmp_path):
    directory = tmp_path / "tags"
    directory.mkdir()
    agent = grow(cluster, "one", f"-tags-file={directory}/tags.json")
    directory.rmdir()
    agent.run("tags", "-set", "a=b")
    assert "tags file" in wait_for(agent, "file-unsaved")["what"]
    assert [finding["kind"] for finding in ask(agent, "findings")] == ["file-unsaved", "alone"]  # the urgent one first
    agent.process.send_signal(signal.SIGSTOP)
    try:
        wait_until(lambda: process_state(agent.process.pid) == "T", 5, "it stands still")
    finally:
        signal.sigtimedwait([], 3)
        agent.process.send_signal(signal.SIGCONT)
    wait_for(agent, "paused")


def test_a_clock_that_is_a_day_ahead_is_found(cluster, tmp_path):
    if OURS.is_sanitized:
        pytest.skip("a sanitized program must load its sanitizer first")
    clock = MovedClock(tmp_path)
    clock.set(86400)
    first = grow(cluster, "one")
    second = grow(cluster, "two", join=[first])
    moved = cluster.prepare(OURS, "moved", f"-http-addr={(address := f'{next_host()}:{next_port()}')}",
                            profile="local")
    moved.variables, moved.http = clock.variables, address
    moved.start()
    moved.join(first, second)
    assert wait_for(moved, "clock-off")["what"] == "The clock of this machine is 24 h ahead"
    assert "24 h" in wait_for(first, "clock-off")["what"]


def test_a_member_of_another_label_is_found(cluster):
    first = grow(cluster, "one", "-label=blue")
    other = cluster.agent(OURS, "other", "-label=green", profile="local")
    other.run("join", first.address)
    assert "has no label or that of another cluster" in wait_for(first, "label-differs")["what"]


def test_two_members_that_advertise_one_address_are_found(cluster):
    first = grow(cluster, "one")
    protocol.exchange(first, protocol.push_pull([protocol.node_state(name, "127.9.9.9") for name in ("two", "three")]))
    finding = wait_for(first, "address-taken")
    assert sorted(finding["members"]) == ["three", "two"] and "127.9.9.9:7946" in finding["what"]


def test_a_firewall_that_lets_only_tcp_through_is_found(cluster):
    require_nft()
    first = grow(cluster, "one")
    other = cluster.agent(OURS, "other", profile="local", join=[first])
    cluster.wait_all_alive()
    cut_datagrams(first, other)
    assert wait_for(first, "udp-blocked")["members"] == ["other"]


def test_a_member_that_fails_again_and_again_is_found(cluster):
    first = grow(cluster, "one")
    other = cluster.agent(OURS, "other", profile="local", join=[first])
    for failures in (1, 2, 3):
        cluster.wait_all_alive()
        other.kill()
        wait_until(lambda: sum(entry["event"] == "member-failed" for entry in ask(first, "history")) == failures, 30,
                   f"{failures} failures")
        other.start()
        other.join(first)
    assert wait_for(first, "flapping")["members"] == ["other"]


def test_isolation_accepted_plaintext_and_version_mismatches_are_findings(cluster):
    first = grow(cluster, "one", f"-encrypt={KEYS[0]}", "-encrypt-verify-incoming=false")
    other = cluster.agent(OURS, "other", f"-encrypt={KEYS[0]}", "-protocol=4", profile="local", join=[first])
    wait_for(first, "plaintext-accepted")
    assert wait_for(first, "versions-mixed")["what"].endswith(": 4 to 5")
    other.kill()
    assert "lost the only other member" in wait_for(first, "cut-off")["what"]


def test_unanswered_probes_are_a_finding_before_members_are_declared_failed(cluster, tmp_path):
    settings = tmp_path / "patient.json"
    settings.write_text('{"suspicion_time": "60s"}', "utf-8")
    first = grow(cluster, "one", f"-config-file={settings}")
    others = [cluster.agent(OURS, f"other-{i}", profile="local", join=[first]) for i in range(2)]
    cluster.wait_all_alive()
    for other in others:
        other.process.send_signal(signal.SIGSTOP)
    assert wait_for(first, "cut-off")["what"].startswith("None of the last ")
    for other in others:
        other.process.send_signal(signal.SIGCONT)
    wait_until(lambda: not any(finding["kind"] == "cut-off" for finding in ask(first, "findings")), 30, "they answer")


def test_cpu_starvation_is_a_finding(cluster):
    """Emulates a CPU limit: the agent answers late, but never stalls long enough to count as paused."""
    first = grow(cluster, "one")
    ended = threading.Event()

    def throttle():
        while not ended.is_set():
            first.process.send_signal(signal.SIGSTOP)
            ended.wait(0.9)
            first.process.send_signal(signal.SIGCONT)
            ended.wait(0.02)
    thread = threading.Thread(target=throttle)
    thread.start()
    try:
        wait_for(first, "slow")
    finally:
        ended.set()
        thread.join()


def test_a_gossip_backlog_is_a_finding(cluster):
    first = grow(cluster, "one", config={"event_bandwidth": 10000})
    cluster.agent(OURS, "other", profile="local", join=[first])
    cluster.wait_all_alive()
    with RpcClient(first) as client:
        for number in range(1500):
            client.call("event", {"Name": f"event-{number}", "Payload": b"x" * 400, "Coalesce": False})
        assert "messages wait to be sent" in wait_for(first, "queue-long")["what"]


@pytest.mark.slow  # a handler counts as hung after a minute
def test_a_handler_that_hangs_is_found(cluster):
    agent = grow(cluster, "one", "-event-handler=user=sleep 200")
    for event in ("first", "second"):
        agent.cli("event", "-coalesce=false", event)
    assert "holds up 1 run" in wait_for(agent, "handler-hangs")["what"]
