"""A seed node dies, and a member with another name takes over its address."""

import pytest

from agents import OURS


@pytest.mark.parametrize("flag", ["-retry-join", "-join"])
def test_a_cluster_finds_the_new_member_at_a_join_address(cluster, flag):
    seed = cluster.agent(OURS, "seed")
    peers = [cluster.grow(OURS, name, f"{flag}={seed.address}", "-retry-watch") for name in ("one", "two")]
    seed.kill()
    cluster.wait_status("seed", "failed", agents=peers)
    cluster.agent(OURS, "successor", host=seed.host)
    cluster.agent(OURS, "newcomer", f"{flag}={seed.address}")
    for agent in cluster.running():
        for name in ("one", "two", "successor", "newcomer"):
            cluster.wait_status(name, "alive", agents=[agent])


def test_the_log_says_why_a_remembered_address_is_not_joined(cluster):
    config = {"reconnect_interval": "1s"}
    first = cluster.agent(OURS, "first", config=config)
    second = cluster.agent(OURS, "second", config=config)
    first.join(second)
    cluster.wait_all_alive()
    second.kill()
    cluster.wait_status("second", "failed", agents=[first])
    foreign = cluster.agent(OURS, "outsider", host=second.host)
    first.wait_log(rf"\[INFO\] serf: not joining {second.host}:\d+: no member there answers to the name "
                   "second")
    assert "outsider" not in first.statuses()
    assert "first" not in foreign.statuses()
