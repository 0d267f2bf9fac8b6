"""What the sender of a user event learns about it, and what an RPC client learns about the events that it missed."""

import json
import signal
import urllib.request

from agents import OURS, SERF, next_host, next_port, wait_until
from rpc import RpcClient

FLOOD = 30000  # events of 400 bytes: more than the socket buffers and the agent hold for a client


def member(cluster, name, *handlers, **options):
    flags = [f"-event-handler={handler}" for handler in handlers]
    return cluster.grow(OURS, name, *flags, join=cluster.agents[:1], **options)


def flood(agent, count, payload=b""):
    """Pipelines events, 100 at a time."""
    with RpcClient(agent) as client:
        for _ in range(count // 100):
            for _ in range(100):
                client.send("event", {"Name": "flood", "Payload": payload, "Coalesce": False})
            assert not any([client.reader.value()["Error"] for _ in range(100)])


def results(done):
    return {entry["name"]: (entry["result"], entry["status"]) for entry in json.loads(done.stdout)["members"]}


def test_until_complete_reports_each_member_and_fails_if_a_handler_does(cluster):
    sender = member(cluster, "a", "user=true")
    member(cluster, "b", "user=true", "user:deploy=exit $(cat)")
    member(cluster, "c")
    assert sender.cli("event", "-until-complete", "deploy", "0").splitlines()[1:] == [
        "a: ok (exit status 0)", "b: ok (exit status 0)",
        "c: no-handler (received, but it has no handler for this event)"]
    done = sender.run("event", "-until-complete", "-format=json", "deploy", "3")
    assert done.returncode == 1 and json.loads(done.stdout)["complete"] is False
    assert results(done) == {"a": ("ok", 0), "b": ("failed", 3), "c": ("no-handler", None)}


def test_until_complete_names_members_that_are_slow_or_silent(cluster, tmp_path):
    config = {"suspicion_time": "10m"}
    sender = member(cluster, "a", config=config)
    member(cluster, "b", f"user=until [ -e {tmp_path}/go ]; do sleep 0.1; done", config=config)
    paused = member(cluster, "c", config=config)
    paused.process.send_signal(signal.SIGSTOP)
    done = sender.run("event", "-until-complete", "-timeout=3s", "-coalesce=false", "-format=json", "deploy")
    paused.process.send_signal(signal.SIGCONT)
    (tmp_path / "go").touch()
    assert done.returncode == 1
    assert results(done) == {"a": ("no-handler", None), "b": ("running", None), "c": ("silent", None)}


def test_until_complete_ignores_members_that_are_down_unless_half_of_them_are(cluster):
    sender, second, third = [member(cluster, name, profile="local") for name in "abc"]
    for victim, status in ((third, 0), (second, 1)):
        victim.kill()
        cluster.wait_status(victim.name, "failed")
        done = sender.run("event", "-until-complete", "-coalesce=false", "-format=json", "deploy")
        assert (results(done)[victim.name], done.returncode) == (("down", None), status)


def test_wait_fails_until_another_member_has_the_event(cluster):
    sender = member(cluster, "a")
    sender.cli("event", "-wait=10s", "alone")
    other = member(cluster, "b")
    other.process.send_signal(signal.SIGSTOP)
    done = sender.run("event", "-wait=500ms", "unheard")
    other.process.send_signal(signal.SIGCONT)
    assert done.returncode == 1 and "user event not confirmed within 500ms" in done.stdout
    sender.cli("event", "-wait=1m", "heard")


def test_a_serf_agent_confirms_an_event_but_reports_no_result(cluster, hashicorp_serf):
    ours = member(cluster, "ours")
    theirs = cluster.grow(SERF, "theirs", join=[ours])
    ours.cli("event", "-wait=1m", "first")
    done = ours.run("event", "-until-complete", "-format=json", "second")
    assert done.returncode == 1
    assert results(done) == {"ours": ("no-handler", None), "theirs": ("received", None)}
    theirs.wait_log("user-event: second")
    assert len(theirs.log_lines("user-event: first")) == 1
    assert cluster.complaints() == []
    refused = theirs.run("event", "-until-complete", "third", program=OURS)
    assert refused.returncode == 1 and "the event was not sent" in refused.stderr


def test_events_survive_a_kill_of_their_sender_right_after_the_response(cluster):
    sender, other = member(cluster, "a"), member(cluster, "b")
    with RpcClient(sender) as client:
        for number in range(5):
            client.call("event", {"Name": f"last-{number}", "Payload": b"", "Coalesce": False})
        sender.kill()
    wait_until(lambda: len(other.log_lines("user-event: last-")) == 5, "all five events arrive")


def test_monitor_reports_the_events_that_it_was_too_slow_for(cluster, tmp_path):
    agent = member(cluster, "a", log_level="warn")
    path = tmp_path / "monitor"

    def records():
        return [json.loads(line) for line in path.read_text().splitlines(keepends=True) if line.endswith("\n")]

    def flood_is_accounted_for():
        total = sum(record.get("count", record.get("name") == "flood") for record in records())
        return total in (FLOOD, FLOOD + 1), total  # the agent's own member-join may have been dropped too

    with open(path, "wb") as output, agent.background("monitor", "-format=json", "-log-level=err", stdout=output) as monitor:
        wait_until(lambda: agent.cli("event", "-coalesce=false", "ready") and records(), "the stream is open")
        monitor.send_signal(signal.SIGSTOP)
        flood(agent, FLOOD, b"x" * 400)
        monitor.send_signal(signal.SIGCONT)
        wait_until(flood_is_accounted_for, "each event is printed or counted in a gap")
    assert {record["reason"] for record in records() if record["event"] == "gap"} == {"slow-client"}


def test_monitor_explains_a_gap_on_standard_error(cluster, tmp_path):
    agent = member(cluster, "a", log_level="warn")
    lines, errors = tmp_path / "stdout", tmp_path / "stderr"
    with open(lines, "wb") as output, open(errors, "wb") as error_output, \
            agent.background("monitor", "-log-level=err", stdout=output, stderr=error_output) as monitor:
        wait_until(lambda: agent.cli("event", "-coalesce=false", "ready") and lines.read_text(), "the stream is open")
        monitor.send_signal(signal.SIGSTOP)
        flood(agent, FLOOD, b"x" * 400)
        monitor.send_signal(signal.SIGCONT)
        wait_until(lambda: "because this command fell behind" in errors.read_text(), "the gap is reported")
    assert "gap" not in lines.read_text()


def test_events_that_a_full_handler_queue_drops_are_a_finding(cluster, tmp_path):
    agent = member(cluster, "a", f"user:block=until [ -e {tmp_path}/go ]; do sleep 0.1; done", "user:flood=true",
                   log_level="warn", config={"leave_timeout": "1s"})
    with RpcClient(agent) as client:
        for name in ["block"] + ["flood"] * 4100:
            client.call("event", {"Name": name, "Payload": b"", "Coalesce": False})
    wait_until(lambda: "Event handlers fell behind and missed 4 user events" in agent.run("status").stdout,
               "serf status shows the loss")
    (tmp_path / "go").touch()


def test_a_member_that_was_away_for_too_many_events_says_so(cluster, tmp_path):
    http, snapshot = f"{next_host()}:{next_port()}", f"-snapshot={tmp_path}/snapshot"
    sender = member(cluster, "a", log_level="warn")
    away = cluster.grow(OURS, "b", snapshot, join=[sender])
    sender.cli("event", "-until-complete", "-coalesce=false", "before")
    away.interrupt()
    cluster.wait_left(away)
    flood(sender, 4200)
    back = cluster.agent(OURS, "b", snapshot, f"-http-addr={http}", host=away.host, log_level="warn")
    with RpcClient(back) as client:
        client.call("stream", {"Type": "user:other", "Gaps": True})
        back.join(sender)
        gap = client.next_record()
    assert gap == {"Event": b"gap", "Reason": b"missed", "Count": 4200 - 4096}
    back.wait_log(r"\[WARN\] agent: Missed at least 104 user events")
    assert "This agent missed at least 104 user events" in back.run("status").stdout
    with urllib.request.urlopen(f"http://{http}/metrics", timeout=30) as page:
        assert b"\nserf_events_missed_total 104\n" in page.read()
