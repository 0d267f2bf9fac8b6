"""A cluster without a key or a label finds its seed nodes again, and stays apart from an agent that replaces one."""

import pytest

from agents import BOTH, OURS, wait_until


@pytest.mark.parametrize("program", BOTH, ids=lambda program: program.kind)
def test_seed_node_is_joined_again_after_a_leave_but_a_foreign_agent_is_not(mixed_cluster, program):
    config = {"reconnect_interval": "2s"}
    seed = mixed_cluster.grow(program, "seed")
    members = [mixed_cluster.grow(OURS, "one", join=[seed], config=config),
               mixed_cluster.grow(OURS, "two", f"-retry-join={seed.address}", config=config)]
    assert seed.interrupt() == 0
    mixed_cluster.wait_left(seed)
    seed = mixed_cluster.agent(program, "seed", host=seed.host)
    mixed_cluster.wait_all_alive()

    assert seed.interrupt() == 0
    mixed_cluster.wait_left(seed)
    foreign = mixed_cluster.agent(program, "foreign", host=seed.host)
    finding = f"An agent outside this cluster answers at the seed address {seed.address} instead of seed"
    wait_until(lambda: finding in " ".join(members[0].run("status").stdout.split()), "the finding foreign-seed")
    assert foreign.statuses() == {"foreign": "alive"}
    assert all("foreign" not in member.statuses() for member in members)
