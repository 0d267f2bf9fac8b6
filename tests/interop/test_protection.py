"""Enables a label or encryption in a running cserf cluster, with three rolling restarts and no loss of messages. Then
checks what it keeps out."""

import json

import pytest

from agents import OURS, SERF, wait_until

KEY = "MDEyMzQ1Njc4OWFiY2RlZg=="
SIZE = 3
# The settings that each rollout adds.
LABEL = [{"label": "blue", "label_mode": "accept"}, {"label": "blue", "label_mode": "send"},
         {"label": "blue"}]
OPEN = {"encrypt_key": KEY, "encrypt_verify_incoming": False}
ENCRYPTION = [{**OPEN, "encrypt_verify_outgoing": False}, OPEN, {"encrypt_key": KEY}]
BOTH_AT_ONCE = [{**label, **encryption} for label, encryption in zip(LABEL, ENCRYPTION)]
WARNING = r"\[WARN\] agent: (label_mode|encrypt_verify_incoming) is "


def start(cluster, number, settings, peers):
    config = {"retry_join": [peer.address for peer in peers], "retry_interval": "1s", **settings}
    agent = cluster.agent(OURS, f"member-{number}", "-event-handler=query:who=printf me",
                          profile="local", config=config)
    cluster.wait_all_alive()
    return agent


def hear_each_other(members):
    """Asserts that an event and a query from each agent reach all others. Queries are retried, because gossip
    occasionally misses a member."""
    names = {member.name for member in members}
    for member in members:
        member.cli("event", "-coalesce=false", f"from-{member.name}")

        def answered():
            answer = json.loads(member.cli("query", "-format=json", "-until-complete", "who"))
            return set(answer["Responses"]) == names, answer["Responses"]
        wait_until(answered, f"all answer {member}")
    for member in members:
        for name in names:
            member.wait_log(f"user-event: from-{name}$")


def roll(cluster, members, settings):
    for number in range(SIZE):
        assert members[number].interrupt() == 0
        peers = members[:number] + members[number + 1:]
        members[number] = start(cluster, number, settings, peers)
        if number == 0:
            hear_each_other(members)


@pytest.mark.parametrize("rollouts, counter", [
    (LABEL, "unlabelled_accepted"), (ENCRYPTION, "plaintext_accepted"), (BOTH_AT_ONCE, None)],
    ids=["label", "encryption", "both"])
def test_protection_is_enabled_in_a_running_cluster_in_three_rollouts(cluster, rollouts, counter):
    members = []
    for number in range(SIZE):
        members.append(start(cluster, number, {}, members))
    for settings in rollouts[:-1]:
        roll(cluster, members, settings)
        assert all(member.log_lines(WARNING) for member in members)
    if counter:  # the first one ran while others still sent unprotected gossip
        assert int(members[0].info()["serf"][counter]) > 0
    roll(cluster, members, rollouts[-1])
    assert not any(member.log_lines(WARNING) for member in members)
    hear_each_other(members)
    assert cluster.failures_logged() == []
    refused = [line for agent in cluster.agents for line in agent.log_lines(
        r"unacceptable label|[Dd]ecrypt|is encrypted|not encrypted \(")]
    assert refused == []


def test_a_label_that_is_only_accepted_does_not_lock_out_serf_agents(mixed_cluster):
    ref = mixed_cluster.grow(SERF, "ref")
    ours = mixed_cluster.grow(OURS, "ours", "-label=blue", "-label-mode=accept", join=[ref])
    mixed_cluster.grow(SERF, "later", join=[ours])
    assert mixed_cluster.complaints([ref]) == []


@pytest.mark.parametrize("encrypted", [False, True], ids=["plain", "encrypted"])
def test_serf_agents_cannot_join_a_cluster_with_a_label(mixed_cluster, encrypted):
    flags = [f"-encrypt={KEY}"] if encrypted else []
    ours = mixed_cluster.agent(OURS, "ours", "-label=blue", *flags)
    twin = mixed_cluster.agent(OURS, "twin", "-label=blue", *flags, join=[ours])
    ref = mixed_cluster.agent(SERF, "ref", *flags)
    red = mixed_cluster.agent(OURS, "red", "-label=red", *flags)
    for foreign in (ref, red):
        assert foreign.run("join", ours.address).returncode == 1
        assert ours.run("join", foreign.address).returncode == 1
        assert foreign.statuses() == {foreign.name: "alive"}
    for shown in ("", "red"):
        ours.wait_log(r"\[ERR\] memberlist: discarding stream with unacceptable label "
                      rf'"{shown}": from=')
    mixed_cluster.wait_members({"ours": "alive", "twin": "alive"}, agents=[ours, twin])
