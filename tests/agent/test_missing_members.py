"""Members that only the snapshot knows of: they are missing after a power loss, but not after an ordinary restart."""

import os
import time

import pytest

from agents import OURS, timeout_after, wait_until
from diagnosis import findings

GRACE_SECONDS = 30


def start_cluster(cluster, tmp_path, *names):
    agents = []
    for name in names:
        config = {"snapshot_path": str(tmp_path / name), "retry_join": [agent.address for agent in agents[:1]]}
        agents.append(cluster.agent(OURS, name, profile="local", config=config))
    wait_until(lambda: all(f"alive: {other} " in (tmp_path / name).read_text() for name in names for other in names
                           if other != name), "every snapshot lists every member")
    return agents


def missing(agent):
    return sorted(name for finding in findings(agent) if finding["kind"] == "missing" for name in finding["members"])


@pytest.mark.slow
def test_a_member_that_stays_down_after_a_power_loss_is_missing_until_it_returns_or_is_pruned(cluster, tmp_path):
    alder, birch, poplar, willow = agents = start_cluster(cluster, tmp_path, "alder", "birch", "poplar", "willow")
    for agent in agents:
        agent.kill()
    alder.start()
    birch.start()
    assert not missing(alder), "machines boot at different speeds"
    wait_until(lambda: missing(alder) == missing(birch) == ["poplar", "willow"], "both are missing",
               timeout_after(GRACE_SECONDS))
    check = birch.run("status", "-all", "-check")
    assert check.returncode == 2 and check.stdout.startswith("2 members have not returned") and "willow" in check.stdout
    poplar.start()
    wait_until(lambda: missing(alder) == missing(birch) == ["willow"], "poplar has returned")
    alder.cli("force-leave", "-prune", willow.name)
    wait_until(lambda: not any(map(missing, (alder, birch, poplar))), "pruning ends the finding everywhere")


@pytest.mark.slow
def test_a_member_that_was_removed_while_this_agent_was_down_is_not_missing(cluster, tmp_path):
    first, brief, long, removed = start_cluster(cluster, tmp_path, "first", "brief", "long", "removed")
    for agent in (brief, long, removed):
        agent.kill()
    for agent in (brief, long, removed):
        cluster.wait_status(agent.name, "failed")
    for agent in (long, removed):  # as if it had been reaped, days ago
        first.cli("force-leave", "-prune", agent.name)
    os.utime(tmp_path / "long", (time.time() - 3 * 86400,) * 2)
    wait_until(lambda: set(first.statuses()) == {"first", "brief"}, "they are pruned")
    brief.start()
    long.start()
    time.sleep(GRACE_SECONDS + 2)
    assert not missing(brief) and not missing(long)
