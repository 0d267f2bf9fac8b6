"""The delivery guarantee for user events in a mixed cluster, and across an upgrade and a rollback."""

import pytest

from agents import OURS, SERF, wait_until


def start(cluster, program, name, directory, **options):
    """Starts a member with a snapshot, whose handler appends the name of each user event to a file."""
    return cluster.agent(program, name, f"-snapshot={directory}/{name}.snapshot",
                         f"-event-handler=user=echo $SERF_USER_EVENT >> {directory}/{name}.ran", **options)


def wait_ran(directory, name, events):
    path = directory / f"{name}.ran"
    wait_until(lambda: path.exists() and sorted(path.read_text().split()) == sorted(events), 20,
               f"{name} has run exactly {events}")


def send(agent, directory, events, name):
    events.append(name)
    agent.cli("event", "-coalesce=false", name)
    wait_ran(directory, agent.name, events)


@pytest.mark.parametrize("stop", ["kill", "interrupt"])
def test_a_restarted_member_gets_missed_events_from_a_serf_agent(mixed_cluster, tmp_path, stop):
    events = []
    peer = start(mixed_cluster, SERF, "peer", tmp_path)
    send(peer, tmp_path, events, "before-the-join")
    member = start(mixed_cluster, OURS, "member", tmp_path, join=[peer])
    send(peer, tmp_path, events, "seen")
    wait_until(lambda: "# event-done: 2 " in (tmp_path / "member.snapshot").read_text(), 10, "the event is finished")
    getattr(member, stop)()
    send(peer, tmp_path, events, "missed")
    start(mixed_cluster, OURS, "member", tmp_path, host=member.host, join=[peer])
    wait_ran(tmp_path, "member", events[1:])


def test_a_member_runs_each_event_once_across_an_upgrade_and_a_rollback(mixed_cluster, tmp_path):
    events = []
    peer = start(mixed_cluster, OURS, "peer", tmp_path)
    member = start(mixed_cluster, SERF, "member", tmp_path, join=[peer])
    for step, program in enumerate([OURS, SERF, OURS]):
        send(peer, tmp_path, events, f"seen-{step}")
        wait_ran(tmp_path, "member", events)
        member.terminate()
        if program is OURS:
            send(peer, tmp_path, events, f"missed-{step}")
        member = start(mixed_cluster, program, "member", tmp_path, host=member.host, join=[peer])
        wait_ran(tmp_path, "member", events)
    send(member, tmp_path, events, "last")
    wait_ran(tmp_path, "peer", events)
