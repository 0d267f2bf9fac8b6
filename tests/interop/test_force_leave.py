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
