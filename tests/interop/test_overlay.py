"""Events and queries on the ring overlay: in a mixed cluster, and beyond the rate that a cluster can carry."""

import contextlib
import re
import time

from agents import OURS, SERF, wait_until
from rpc import RpcClient

EVENTS = 60


def received(agent):
    return re.findall(r"Received event: user-event: (flow-\S+)", agent.log())


def test_events_of_each_kind_reach_all_of_both_kinds_once(mixed_cluster):
    agents = [mixed_cluster.grow(OURS, "ours-0")]
    for number in range(1, 8):
        agents.append(mixed_cluster.grow(SERF if number % 2 else OURS,
                                         f"member-{number}", join=agents[:1]))
    for sender in agents[:2]:
        with RpcClient(sender) as client:
            for number in range(EVENTS):
                client.call("event", {"Name": f"flow-{sender.name}-{number}", "Payload": b"x",
                                      "Coalesce": False})
    for agent in agents:
        wait_until(lambda: len(received(agent)) >= 2 * EVENTS, f"{agent} has all events")
        assert len(set(received(agent))) == len(received(agent)) == 2 * EVENTS


def test_a_flood_with_unlimited_bandwidth_causes_no_false_failure(cluster):
    """It lasts longer than the `local` profile takes to declare a silent member failed."""
    options = {"profile": "local", "log_level": "warn", "config": {"event_bandwidth": 2**31 - 1}}
    witness = cluster.grow(OURS, "witness", **{**options, "log_level": "info"})
    senders = [cluster.grow(OURS, f"sender-{number}", join=[witness], **options) for number in range(3)]
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(RpcClient(sender)) for sender in senders]
        end = time.monotonic() + 6
        while time.monotonic() < end:
            for client in clients:
                for _ in range(500):
                    client.send("event", {"Name": "flood", "Payload": b"x" * 100, "Coalesce": False})
            for client in clients:
                for _ in range(500):
                    client.reader.value()  # accepted or refused
    assert witness.log().count("user-event: flood") > 1000
    assert "EventMemberFailed" not in witness.log()
    cluster.wait_all_alive()


def test_a_query_for_a_named_member_passes_no_other_unless_it_is_a_serf_agent(mixed_cluster):
    asker = mixed_cluster.grow(OURS, "asker")
    bystander = mixed_cluster.grow(OURS, "bystander", join=[asker])
    with RpcClient(asker) as client:
        for program, name in ((OURS, "ours"), (SERF, "ref")):
            mixed_cluster.grow(program, name, "-event-handler=query=printf pong", join=[asker])
            assert client.query(f"for-{name}", nodes=[name], acks=False) == ([], {name: b"pong"})
    assert set(re.findall(r"messageQueryType: (for-\S+)", bystander.log())) == {"for-ref"}


def test_the_overlay_capability_bit_is_not_shown_to_clients(mixed_cluster):
    ours = mixed_cluster.grow(OURS, "ours")
    hashicorp_serf = mixed_cluster.grow(SERF, "ref", join=[ours])
    with RpcClient(ours) as client:
        assert {member["ProtocolMax"] for member in client.call("members")["Members"]} == {5}
    protocols = [{name: entry["protocol"] for name, entry in agent.members("-detailed").items()}
                 for agent in (ours, hashicorp_serf)]
    assert protocols[0] == protocols[1]


def test_serf_event_waits_until_the_event_has_been_sent_and_fails_when_it_is_not(cluster):
    slow = cluster.grow(OURS, "slow", config={"event_bandwidth": 1})
    other = cluster.grow(OURS, "other", join=[slow])
    slow.cli("event", "-wait=1h", "flow-first")
    late = slow.run("event", "-wait=100ms", "flow-second")
    assert late.returncode == 1
    assert "Error sending event: user event not sent within 100ms: " in late.stdout + late.stderr
    other.wait_log("user-event: flow-first")


def test_a_serf_agent_ignores_the_wait_flag_of_a_cserf_client(mixed_cluster):
    hashicorp_serf = mixed_cluster.grow(SERF, "ref")
    hashicorp_serf.cli("event", "-wait=1h", "flow-first", program=OURS)
    hashicorp_serf.wait_log("user-event: flow-first")
