"""Owners, DNS, templates and jobs follow one state of the member list. tests/cluster/test_list_trust.c has the rule."""

import signal

import pytest

from agents import OURS, next_host, run, timeout_after, wait_until


def state(agent):
    return agent.info()["agent"].get("member_list", "usable")


def first(agent):
    done = agent.run("members", "-first", "-key=report", "-format={{name}}")
    return done.returncode, done.stdout


def test_no_member_is_first_before_the_agent_has_joined(cluster):
    seed = cluster.prepare(OURS, "seed", profile="local")
    agent = cluster.agent(OURS, "web", f"-retry-join={seed.address}", profile="local")
    assert first(agent) == (1, "")
    for flags in [], ["-format=json"]:
        done = agent.run("members", "-first", *flags)
        assert done.returncode == 1 and "web" not in done.stdout and "has joined its cluster" in done.stderr
    seed.start()
    cluster.wait_all_alive()
    assert first(agent) == first(seed) and first(agent)[0] == 0


def test_the_only_seed_node_waits_for_its_cluster_after_a_reboot(cluster, tmp_path):
    seed = cluster.agent(OURS, "seed", f"-snapshot={tmp_path}/snapshot", profile="local")
    other = cluster.agent(OURS, "web", profile="local", join=[seed])
    cluster.wait_all_alive()
    seed.leave()
    seed.log_path.unlink()
    other.process.send_signal(signal.SIGSTOP)  # or it might find its seed node again before the assertion
    try:
        seed.start()
        assert (state(seed), first(seed)) == ("not-joined", (1, ""))
    finally:
        other.process.send_signal(signal.SIGCONT)
    other.join(seed)
    wait_until(lambda: state(seed) == "usable", "the list is usable")


@pytest.mark.slow
def test_only_a_seed_node_whose_other_seeds_are_down_acts_alone(cluster):
    def start(name, *seeds, is_seed=True):
        host = next_host()
        flags = [f"-retry-join={seed}" for seed in [host] * is_seed + list(seeds)]
        return cluster.agent(OURS, name, *flags, host=host, config={"http_addr": host})

    def is_ready(agent):
        return run(OURS, "health", f"-http-addr={agent.host}").returncode == 0
    foreign = cluster.agent(OURS, "foreign", config={"label": "other"})
    waiting = [start("refused", foreign.address), start("no-seed", next_host(), is_seed=False)]
    survivor = start("survivor", next_host())
    assert state(survivor) == "not-joined" and not is_ready(survivor)
    wait_until(lambda: state(survivor) == "isolated", "it stops waiting", timeout_after(60))
    assert first(survivor) == (0, "survivor\n") and is_ready(survivor)
    assert [(state(agent), is_ready(agent)) for agent in waiting] == [("not-joined", False)] * 2
