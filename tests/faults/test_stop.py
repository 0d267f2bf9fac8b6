"""Processes that stall for longer than a suspicion timeout and then resume, as on a suspended, migrated or overloaded
machine."""

import pytest

from agents import BOTH, OURS

PROGRAMS = pytest.mark.parametrize("program", BOTH, ids=lambda program: program.kind)


def sleep_until_failed(cluster, sleeper):
    others = [agent for agent in cluster.agents if agent is not sleeper]
    sleeper.stop()
    cluster.wait_failed([sleeper], others)
    sleeper.resume()
    cluster.healthy_after()


def test_a_stopped_agent_is_failed_and_comes_back(cluster, kind):
    *_, sleeper = cluster.four(kind)
    sleep_until_failed(cluster, sleeper)
    if sleeper.program is OURS:
        assert sleeper.logged_failures() == []


def test_a_stopped_agent_wakes_up_among_peers_of_the_other_kind(cluster):
    sleeper, *_ = cluster.four("mixed")
    sleep_until_failed(cluster, sleeper)
    assert sleeper.logged_failures() == []


@PROGRAMS
def test_packets_received_during_a_stall_are_handled_before_expired_timers(cluster, program):
    """The stalled agent suspects its peer, which refutes during the stall. On resuming, the suspicion has expired, but
    the refutation is waiting and must be read first."""
    sleeper = cluster.agent(OURS, "sleeper", profile="local")
    peer = cluster.grow(program, "peer", join=[sleeper], profile="local")
    peer.stop()
    sleeper.wait_log("memberlist: Suspect peer has failed")
    sleeper.stop()
    peer.resume()
    peer.wait_log("memberlist: Refuting a suspect message")
    # Both suspicions last 3 s, because no other member can confirm them, and the peer's started later.
    cluster.wait_failed([sleeper], [peer])
    sleeper.resume()
    cluster.healthy_after()
    assert sleeper.logged_failures() == []
