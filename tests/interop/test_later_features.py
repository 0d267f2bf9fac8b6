"""Traffic between Serf agents passes through cserf agents intact: user events, queries, key requests and coordinates.
cserf rebroadcasts it without errors."""

import json

import pytest

from agents import OURS, SERF, wait_until
from namespace import cut_datagrams, require_nft


@pytest.fixture
def five(mixed_cluster):
    """Three Serf agents that answer a query, with two cserf agents between them. The profile keeps a member that
    briefly gets no CPU from failing."""
    answer = "-event-handler=query:load=printf 42"
    refs, ours = [], []
    for number in range(1, 4):
        refs.append(mixed_cluster.grow(SERF, f"ref-{number}", answer, join=ours[-1:],
                                       profile="wan"))
        if number < 3:
            ours.append(mixed_cluster.grow(OURS, f"ours-{number}", join=refs[-1:], profile="wan"))
    yield refs, ours
    assert all(agent.running for agent in mixed_cluster.agents)
    mixed_cluster.wait_all_alive()
    assert mixed_cluster.failures_logged() == []
    assert mixed_cluster.complaints(ours) == []


def test_user_events_reach_every_serf_agent(five):
    refs, _ = five
    names = [f"deploy-{number}" for number in range(20)]
    for number, name in enumerate(names):
        refs[number % 3].cli("event", "-coalesce=false", name, "payload" * number)
    for ref in refs:
        for name in names:
            ref.wait_log(rf"\[INFO\] agent: Received event: user-event: {name}$")


def test_queries_are_acknowledged_and_answered_by_every_serf_agent(five):
    refs, _ = five
    names = {ref.name for ref in refs}

    def answer(ref, *flags):
        return json.loads(ref.cli("query", "-format=json", "-timeout=2s", *flags, "load", "now"))

    def all_answer():  # gossip misses a member now and then
        first = answer(refs[0])
        return names <= set(first["Acks"]) and names <= set(first["Responses"]) and first
    first = wait_until(all_answer, "all agents of Serf answer")
    assert {first["Responses"][name] for name in names} == {"42"}
    wait_until(lambda: set(answer(refs[1], "-node=ref-3", "-relay-factor=3")["Responses"]) == {"ref-3"},
               "the member that is meant answers alone")


def test_other_internal_queries_do_no_harm(five):
    refs, _ = five
    assert "Successfully contacted all live nodes" in refs[0].cli("reachability")  # It always takes 8 s.

    def estimated():
        """A Serf agent learns a member's coordinate when it first probes it."""
        done = refs[0].run("rtt", "ours-1", "ref-1", timeout=20)
        return done.returncode == 0 and done.stdout, done
    assert wait_until(estimated, "ref-1 has probed ours-1").startswith("Estimated ours-1 <-> ref-1 rtt: ")


def test_an_event_passes_through_ours_between_agents_that_cannot_reach_each_other(mixed_cluster):
    require_nft()
    bridge = mixed_cluster.grow(OURS, "bridge")
    ends = [mixed_cluster.grow(SERF, name, join=[bridge]) for name in ("one", "two")]
    cut_datagrams(*ends)
    for sender, receiver in (ends, ends[::-1]):
        sender.cli("event", "-coalesce=false", f"from-{sender.name}", "x" * 100)
        # Well before the next push/pull, which would carry it too.
        receiver.wait_log(rf"Received event: user-event: from-{sender.name}$")
    assert mixed_cluster.complaints([bridge]) == []


def test_a_query_passes_through_ours_between_agents_that_cannot_reach_each_other(mixed_cluster):
    require_nft()
    bridge = mixed_cluster.grow(OURS, "bridge")
    ends = [mixed_cluster.grow(SERF, name, join=[bridge]) for name in ("one", "two")]
    cut_datagrams(*ends)
    ends[0].cli("query", "-timeout=1s", "anybody")
    ends[1].wait_log(r"\[DEBUG\] serf: messageQueryType: anybody$")


def test_intents_pass_through_ours_between_agents_that_cannot_reach_each_other(mixed_cluster):
    """A leave that only reaches cserf directly is still a leave, not a failure, for the members behind it."""
    require_nft()
    bridge = mixed_cluster.grow(OURS, "bridge")
    ends = [mixed_cluster.grow(SERF, name, join=[bridge]) for name in ("one", "two")]
    cut_datagrams(*ends)
    assert ends[0].interrupt() == 0
    mixed_cluster.wait_status("one", "left")
    assert mixed_cluster.failures_logged("one", forgiving=False) == []


def test_an_encrypted_mixed_cluster_carries_events_as_well(mixed_cluster):
    key = "-encrypt=AAECAwQFBgcICQoLDA0ODw=="
    one = mixed_cluster.grow(SERF, "one", key)
    ours = mixed_cluster.grow(OURS, "ours", key, join=[one])
    two = mixed_cluster.grow(SERF, "two", key, join=[ours])
    one.cli("event", "-coalesce=false", "secret", "whisper")
    two.wait_log(r"Received event: user-event: secret$")
    one.run("keys", "-list", timeout=20)
    wait_until(lambda: ours.running and ours.statuses() == one.statuses(), "ours is well")
    assert mixed_cluster.complaints() == []
