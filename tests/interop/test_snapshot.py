"""Snapshots: each implementation reads its own snapshots and those of the other."""

import re

import pytest

from agents import BOTH, OURS, SERF, next_host, wait_until

KINDS = pytest.mark.parametrize("program", BOTH, ids=lambda program: program.kind)
PAIRS = pytest.mark.parametrize("before, after", [(a, b) for a in BOTH for b in BOTH],
                                ids=lambda program: program.kind)


def grown(cluster, program, path, *extra):
    """Two agents that stay and a third with a snapshot that knows both."""
    peers = [cluster.grow(OURS, "one")]
    peers.append(cluster.grow(SERF, "two", join=peers))
    agent = cluster.grow(program, "third", f"-snapshot={path}", *extra, join=peers[:1])
    if program.is_hashicorp_serf:
        return agent, peers  # its last lines stay in memory until it ends
    wait_until(lambda: all(f"alive: {peer.name} {peer.address}\n" in path.read_text()
                           for peer in peers), f"the snapshot of {agent} names its peers")
    return agent, peers


@PAIRS
def test_a_restarted_agent_finds_the_members_that_its_snapshot_names(mixed_cluster, tmp_path,
                                                                     before, after):
    path = tmp_path / "snapshot"
    agent, _ = grown(mixed_cluster, before, path)
    mixed_cluster.wait_caught_up()  # Late gossip about the joins would tell the restarted agent of its peers first.
    if before.is_hashicorp_serf:
        agent.terminate()
    else:
        agent.kill()
    again = mixed_cluster.agent(after, "third", f"-snapshot={path}", host=agent.host)
    # A member that starts a push/pull with the restarted one at this moment leaves nothing to rejoin.
    asked_first = r"memberlist: Stream connection from="
    again.wait_log(rf"\[INFO\] serf: Re-joined to previously known node: (one|two): |{asked_first}")
    assert again.log_lines(asked_first) or again.log_lines(
        r"\[INFO\] serf: Attempting re-join to previously known node: (one|two): 127\.[0-9.]+:7946$")
    mixed_cluster.wait_all_alive()
    assert mixed_cluster.failures_logged() == []


@PAIRS
def test_an_agent_that_left_stays_alone_unless_it_is_told_to_rejoin(mixed_cluster, tmp_path, before,
                                                                    after):
    path = tmp_path / "snapshot"
    agent, peers = grown(mixed_cluster, before, path)
    assert agent.interrupt() == 0
    assert "leave\n" in path.read_text()
    mixed_cluster.wait_left(agent)
    copy = tmp_path / "copy"
    copy.write_text(path.read_text())
    alone = mixed_cluster.agent(after, "third", f"-snapshot={copy}", host=next_host())
    assert alone.statuses() == {"third": "alive"}
    assert not alone.log_lines("Attempting re-join")
    if after is OURS:
        assert alone.log_lines(r"\[INFO\] serf: Not rejoining from the snapshot after a leave; rejoin_after_leave")
    alone.terminate()
    again = mixed_cluster.agent(after, "third", f"-snapshot={path}", "-rejoin", host=agent.host)
    again.wait_log(r"\[INFO\] serf: Re-joined to previously known node")
    assert again.log_lines(r"\[INFO\] serf: Ignoring previous leave in snapshot$")
    mixed_cluster.wait_members({name: "alive" for name in ("one", "two", "third")},
                               agents=[*peers, again])


@KINDS
def test_a_failed_rejoin_is_a_warning(mixed_cluster, tmp_path, program):
    path = tmp_path / "snapshot"
    path.write_text(f"alive: gone {next_host()}:7946\nclock: 4\n")
    agent = mixed_cluster.agent(program, "alone", f"-snapshot={path}")
    agent.wait_log(r"\[WARN\] serf: Failed to re-join any previously known node$")
    assert agent.info()["serf"]["member_time"] == "5"


@KINDS
def test_lines_about_failed_members_are_skipped_in_silence(mixed_cluster, tmp_path, program):
    path = tmp_path / "snapshot"
    path.write_text(f"# failed: gone {next_host()}:7946 1700000000\n"
                    f"# failed: two words {next_host()}:7946 1700000000\n"
                    "# failed: nonsense\nclock: 4\n")
    agent = mixed_cluster.agent(program, "alone", f"-snapshot={path}")
    assert agent.info()["serf"]["member_time"] == "5"
    assert agent.log_lines(r"(?i)snapshot line|\[(WARN|ERR)\]") == []
    assert agent.log_lines("Attempting re-join") == []  # long past reconnect_timeout


@KINDS
def test_a_cluster_that_saw_itself_fail_is_found_again(mixed_cluster, tmp_path, program):
    """All that the snapshot knows is a member that failed; it is of either kind."""
    path = tmp_path / "snapshot"
    peer = mixed_cluster.grow(program, "peer")
    agent = mixed_cluster.grow(OURS, "third", f"-snapshot={path}", join=[peer])
    peer.kill()
    mixed_cluster.wait_status("peer", "failed")
    failed = rf"(?m)^# failed: peer {re.escape(peer.address)} \d+$"
    wait_until(lambda: re.search(failed, path.read_text()), "the failure is recorded")
    agent.kill()
    again = [mixed_cluster.agent(program, "peer", host=peer.host),
             mixed_cluster.agent(OURS, "third", f"-snapshot={path}", host=agent.host)]
    again[1].wait_log(r"\[INFO\] serf: Re-joined to previously known node: peer: ")
    mixed_cluster.wait_members({"peer": "alive", "third": "alive"}, agents=again)


@KINDS
def test_a_foreign_node_at_a_remembered_address_is_not_joined(mixed_cluster, tmp_path, program):
    path = tmp_path / "snapshot"
    foreign = mixed_cluster.grow(program, "outsider")
    path.write_text(f"alive: friend {foreign.address}\n")
    agent = mixed_cluster.agent(OURS, "third", f"-snapshot={path}")
    agent.wait_log(r"\[INFO\] serf: Attempting re-join to previously known node: friend: ")
    agent.wait_log(r"\[WARN\] serf: Failed to re-join any previously known node$")
    foreign.wait_log("Got ping for unexpected node '?friend'?")
    assert agent.statuses() == {"third": "alive"}
    assert foreign.statuses() == {"outsider": "alive"}
    agent.join(foreign)  # an explicit join is honored
    mixed_cluster.wait_members({"outsider": "alive", "third": "alive"}, agents=[foreign, agent])


@KINDS
def test_rejoin_works_with_encryption(mixed_cluster, tmp_path, program):
    path = tmp_path / "snapshot"
    key = "-encrypt=MTIzNDU2Nzg5MDEyMzQ1Ng=="
    peer = mixed_cluster.grow(program, "peer", key)
    path.write_text(f"alive: peer {peer.address}\n")
    agent = mixed_cluster.agent(OURS, "third", f"-snapshot={path}", key)
    agent.wait_log(r"\[INFO\] serf: Re-joined to previously known node: peer: ")
    mixed_cluster.wait_members({"peer": "alive", "third": "alive"}, agents=[peer, agent])


@KINDS
def test_a_snapshot_that_cannot_be_opened_stops_the_start(mixed_cluster, tmp_path, program):
    agent = mixed_cluster.prepare(program, "never", f"-snapshot={tmp_path}/no/such/file").spawn()
    assert agent.wait_exit() == 1
    assert re.search(r"Failed to setup snapshot: ", agent.log())


def test_both_kinds_record_the_same(mixed_cluster, tmp_path):
    """Both record the same lines for the same events, apart from their order."""
    paths = {program: tmp_path / program.kind for program in BOTH}
    savers = [mixed_cluster.grow(OURS, "saver-ours", f"-snapshot={paths[OURS]}")]
    savers.append(mixed_cluster.grow(SERF, "saver-ref", f"-snapshot={paths[SERF]}",
                                     join=savers))
    leaver = mixed_cluster.grow(OURS, "leaver", join=savers[:1])
    killed = mixed_cluster.grow(OURS, "killed", join=savers[:1])
    assert leaver.interrupt() == 0
    mixed_cluster.wait_left(leaver)
    killed.kill()
    mixed_cluster.wait_status("killed", "failed")
    savers[1].cli("event", "deploy", "x")
    savers[0].wait_log("messageUserEventType: deploy")
    for saver in savers:
        assert saver.terminate() in (0, 1)

    def facts(path):
        lines = path.read_text().splitlines()
        alive = [line for line in lines if line.startswith(("alive: ", "not-alive: "))]
        # The member clocks of two agents are seldom equal, because each push/pull that lists a left member advances
        # them.
        assert any(re.fullmatch(r"clock: [1-9]\d*", line) for line in lines)
        return sorted(alive), [line for line in lines if line.startswith("event-clock: ")]
    assert facts(paths[OURS]) == facts(paths[SERF])
