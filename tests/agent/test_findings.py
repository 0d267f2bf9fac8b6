"""/v1/findings names the cause of a real fault and is empty in a healthy cluster. /v1/history lists past changes."""

import json
import resource
import signal
import socket
import threading
import time
import urllib.request
from contextlib import suppress

import pytest

import protocol
from agents import OURS, next_host, next_port, process_state, timeout_after, wait_until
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


def wait_for(agent, kind, timer_s=0):
    def found():
        findings = ask(agent, "findings")
        return next((finding for finding in findings if finding["kind"] == kind), False), findings
    return wait_until(found, f"a finding {kind}", timeout_after(timer_s))


def kinds(agent):
    """The kinds of the current findings, except those that a busy test machine causes."""
    return {finding["kind"] for finding in ask(agent, "findings")} - {"slow", "paused"}


def test_a_rack_that_fails_is_one_finding_and_a_healthy_cluster_has_none(cluster):
    first = grow(cluster, "web-0", "-tag=rack=a")
    members = [first] + [grow(cluster, f"web-{i}", f"-tag=rack={'b' if i > 3 else 'a'}", join=[first])
                         for i in range(1, 6)]
    cluster.wait_all_alive()
    wait_until(lambda: not ask(first, "findings"), "no findings")
    for member in members[4:]:
        member.kill()
    finding = wait_for(first, "failed-together")
    assert finding["what"] == "rack=b: both members failed"
    assert sorted(finding["members"]) == ["web-4", "web-5"] and finding["count"] == 2
    assert finding["urgent"] and finding["since"] and finding["remedy"]
    wait_until(lambda: sorted(entry["name"] for entry in ask(first, "history?since=1h")
                              if entry["event"] == "member-failed") == ["web-4", "web-5"], "both in the history")
    told = json.loads(first.cli("history", "-format=json"))["history"]
    assert told == ask(first, "history")
    assert "web-5 failed\n" in first.cli("history")
    members[1].kill()
    assert wait_for(first, "failed")["what"] == "web-1 failed"
    members[2].kill()
    members[2].start()
    members[2].join(first)
    wait_until(lambda: all(member["since"] for member in ask(members[2], "members")),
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
        wait_until(lambda: first.run("keys", f"-{step}={key}").returncode == 0, f"{step} a key")
    other.process.send_signal(signal.SIGCONT)
    wait_for(first, "key-differs")
    cluster.wait_status("other", "failed", agents=[first])
    assert [(finding["kind"], finding["urgent"]) for finding in ask(first, "findings")] == [
        ("key-differs", True), ("failed", True)]
    other.run("keys", f"-install={KEYS[1]}")  # the others don't answer yet
    other.run("keys", f"-use={KEYS[1]}")
    cluster.wait_all_alive()
    wait_until(lambda: not any(finding["urgent"] for finding in ask(first, "findings")), "nothing is urgent")


def test_a_duplicate_name_is_reported_by_the_other_members(cluster):
    first = grow(cluster, "one")
    holder = grow(cluster, "twin", join=[first])
    cluster.wait_all_alive()
    second = cluster.agent(OURS, "twin", profile="local")
    second.run("join", first.address)
    finding = wait_for(first, "name-taken")
    assert finding["members"] == ["twin"]
    assert holder.host in finding["what"] and second.host in finding["what"]
    second.kill()
    wait_until(lambda: "name-taken" not in kinds(first) | kinds(holder), "the finding ends with the duplicate")


def test_a_file_that_cannot_be_saved_and_a_pause_are_found(cluster, tmp_path):
    directory = tmp_path / "tags"
    directory.mkdir()
    agent = grow(cluster, "one", f"-tags-file={directory}/tags.json")
    directory.rmdir()
    agent.run("tags", "-set", "a=b")
    assert "tags file" in wait_for(agent, "file-unsaved")["what"]
    assert [finding["kind"] for finding in ask(agent, "findings")] == ["file-unsaved"]
    agent.process.send_signal(signal.SIGSTOP)
    try:
        wait_until(lambda: process_state(agent.process.pid) == "T", "it stands still")
    finally:
        signal.sigtimedwait([], 3)
        agent.process.send_signal(signal.SIGCONT)
    wait_for(agent, "paused")


@pytest.mark.unsanitized  # it preloads a library
def test_a_clock_that_is_a_day_ahead_is_found(cluster, tmp_path):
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
    clock.set(0)
    wait_until(lambda: not any("clock-off" in kinds(agent) for agent in (first, second, moved)),
               "the corrected clock is no longer reported", timeout_after(30))  # until the clocks are compared again


def test_a_delayed_push_pull_is_not_a_wrong_clock(cluster):
    first = grow(cluster, "one")
    other = cluster.agent(OURS, "other", profile="local", join=[first])
    cluster.wait_all_alive()
    state = bytes([protocol.SERF_PUSH_PULL]) + protocol.pack({"Time": int(time.time()) - 12})
    with socket.create_connection((first.host, first.port), 10, (other.host, 0)) as peer:
        peer.sendall(protocol.push_pull([], state))
        while peer.recv(65536):
            pass
    assert "clock-off" not in kinds(first)


def test_a_restart_at_a_new_address_is_not_a_duplicate_name(cluster):
    first = grow(cluster, "one")
    old = grow(cluster, "mover", join=[first])
    cluster.wait_all_alive()
    old.terminate()
    new = cluster.prepare(OURS, "mover", f"-http-addr={(address := f'{next_host()}:{next_port()}')}", profile="local")
    new.http = address
    new.start()
    new.run("join", first.address)

    def moved():
        assert "name-taken" not in kinds(first) | kinds(new)
        member = first.members()["mover"]
        return (member["addr"], member["status"]) == (new.address, "alive")
    wait_until(moved, "the member has its new address")
    wait_until(lambda: not kinds(first) | kinds(new), "no findings")


def test_a_single_agent_is_healthy_unless_it_cannot_reach_its_seeds(cluster):
    seed = cluster.prepare(OURS, "seed", profile="local")
    lost = cluster.prepare(OURS, "lost", f"-http-addr={(address := f'{next_host()}:{next_port()}')}",
                           f"-retry-join={seed.address}", "-retry-interval=1s", profile="local")
    lost.http = address
    single = grow(cluster, "single")
    lost.start()
    finding = wait_for(lost, "alone")
    assert finding["urgent"] and seed.address in finding["what"] and "refused" in finding["what"]
    assert not kinds(single)
    seed.start()
    wait_until(lambda: not kinds(lost), "the finding ends with the join")


def test_a_refused_tag_change_is_no_finding_while_the_file_has_the_current_tags(cluster, tmp_path):
    path = tmp_path / "tags.json"
    path.write_text('{"role": "web"}\n', "utf-8")
    agent = grow(cluster, "one", f"-tags-file={path}")
    resource.prlimit(agent.process.pid, resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))  # every write fails
    assert agent.run("tags", "-set", "a=b").returncode == 1
    wait_until(lambda: not kinds(agent), "no findings")
    path.write_text('{"role": "db"}\n', "utf-8")
    assert agent.run("tags", "-set", "a=b").returncode == 1
    wait_for(agent, "file-unsaved")


@pytest.mark.parametrize("flag", [f"-encrypt={KEYS[0]}", "-label=blue"], ids=["key", "label"])
def test_other_protocols_on_the_gossip_port_are_no_finding(cluster, flag):
    agent = grow(cluster, "one", flag)
    with socket.socket(type=socket.SOCK_DGRAM) as scanner:
        scanner.sendto(b"is anybody there?" * 4, (agent.host, agent.port))
    for greeting in (b"GET / HTTP/1.1\r\n\r\n", b"\x16\x03\x01\x00\x05hello", b"SSH-2.0-OpenSSH\r\n", b"\r\n\r\n"):
        with socket.create_connection((agent.host, agent.port), 10) as client, suppress(ConnectionResetError):
            client.sendall(greeting)
            while client.recv(65536):
                pass
    assert not kinds(agent)


def test_a_member_of_another_label_is_found(cluster):
    first = grow(cluster, "one", "-label=blue")
    other = cluster.agent(OURS, "other", "-label=green", profile="local")
    other.run("join", first.address)
    assert "has no label or that of another cluster" in wait_for(first, "label-differs")["what"]


@pytest.mark.slow
def test_members_that_start_with_an_old_key_report_their_seed_until_they_have_the_new_one(cluster):
    machine = cluster.agent(OURS, "machine", f"-encrypt={KEYS[1]}", profile="local")
    lone, *pods = (cluster.prepare(OURS, name, f"-encrypt={KEYS[0]}", f"-retry-join={machine.address}", profile="local")
                   for name in ("lone", "pod-1", "pod-2"))
    for pod, peer in zip(pods, reversed(pods)):
        pod.extra.append(f"-retry-join={peer.address}")
    for agent in lone, *pods:
        agent.http = f"{agent.host}:{next_port()}"
        agent.extra.append(f"-http-addr={agent.http}")
        agent.start()
    for pod in pods:
        finding = wait_for(pod, "seed-refuses", 80)
        assert machine.address in finding["what"] and "Secret" in finding["remedy"] and not finding["urgent"]
    assert "keeps refusing" in " ".join(pods[0].run("status", "-all").stdout.split())
    assert kinds(lone) - {"key-differs"} == {"alone"}
    for step in "install", "use":
        pods[0].cli("keys", f"-{step}={KEYS[1]}")
    cluster.wait_status("machine", "alive", timeout_after(90), agents=pods)
    wait_until(lambda: not any("seed-refuses" in kinds(pod) for pod in pods), "the finding has ended")


def test_two_members_that_advertise_one_address_are_found(cluster):
    first = grow(cluster, "one")
    two = grow(cluster, "two", join=[first])
    cluster.agent(OURS, "three", f"-advertise={two.address}", profile="local", join=[first])
    finding = wait_for(first, "address-taken")
    assert sorted(finding["members"]) == ["three", "two"] and two.address in finding["what"]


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
        wait_until(lambda: sum(entry["event"] == "member-failed" for entry in ask(first, "history")) == failures,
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
    wait_until(lambda: not any(finding["kind"] == "cut-off" for finding in ask(first, "findings")), "they answer")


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
        for number in range(1500):  # Pipelined, because on a busy machine the queue drains between round trips.
            client.send("event", {"Name": f"event-{number}", "Payload": b"x" * 400, "Coalesce": False})
        assert "messages wait to be sent" in wait_for(first, "queue-long")["what"]


@pytest.mark.slow  # a handler counts as hung after a minute
def test_a_handler_that_hangs_is_found(cluster):
    agent = grow(cluster, "one", "-event-handler=user=sleep 200")
    for event in ("first", "second"):
        agent.cli("event", "-coalesce=false", event)
    assert "holds up 1 run" in wait_for(agent, "handler-hangs", 60)["what"]
