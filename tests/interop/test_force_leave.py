"""A live member that is forced to leave refutes it, and the refutation reaches every member."""

import pytest

from agents import BOTH, OURS


@pytest.mark.parametrize("target_program, flags", zip(BOTH, ([], ["-prune"])))
def test_a_living_member_refutes_while_others_are_dead(mixed_cluster, target_program, flags):
    first = mixed_cluster.agent(OURS, "first")
    target = mixed_cluster.grow(target_program, "target", join=[first])
    dying = [mixed_cluster.grow(OURS, f"dying-{number}", join=[first]) for number in range(3)]
    for agent in dying:
        agent.kill()
    for _ in range(8):
        mark = target.log_mark()
        first.cli("force-leave", *flags, "target")
        target.wait_log(r"serf: Refuting an older leave intent", since=mark)
        mixed_cluster.wait_status("target", "alive")


@pytest.mark.parametrize("program", BOTH, ids=lambda program: program.kind)
def test_one_command_removes_several_members(mixed_cluster, program):
    first = mixed_cluster.agent(program, "first", profile="local")
    for agent in [mixed_cluster.grow(OURS, name, profile="local", join=[first]) for name in ("a", "-b", "kept")][:2]:
        agent.kill()
    mixed_cluster.wait_members({"first": "alive", "a": "failed", "-b": "failed", "kept": "alive"})
    assert first.run("force-leave", "a", "-b", program=OURS).returncode == 1
    assert first.statuses()["a"] == "failed", "an option among the names stops the whole command"
    first.cli("force-leave", "-prune", "--", "a", "unknown", "-b", program=OURS)
    # A Serf agent gossips each removal only a few times, possibly all of them to the failed members.
    mixed_cluster.wait_members({"first": "alive", "kept": "alive"}, agents=None if program is OURS else [first])
