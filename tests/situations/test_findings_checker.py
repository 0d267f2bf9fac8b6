"""The findings checker rejects wrong findings, and accepts those whose cause is real."""

import re

import pytest

from agents import OURS, REPOSITORY, wait_until
from findings_checker import FindingsChecker, over_rpc
from findings_truth import (CUT, LEAVE_TIMED_OUT, LOSSY, RULES, STALLED, TCP_DROPPED, UDP_DROPPED, Fact, Instance, Truth,
                            is_right, may_remain)
from rpc import RpcClient

NOW = 1000


def truth_of(*changes):
    """m1 to m4 have always run. An Instance among `changes` at the address of one of them replaces it."""
    instances = {f"10.0.0.{number}": Instance(f"m{number}", f"10.0.0.{number}", 0) for number in range(1, 5)}
    later = [change for change in changes if isinstance(change, Instance)]
    instances.update({run.address: run for run in later if run.began == 0})
    return Truth([*instances.values(), *(run for run in later if run.began > 0)],
                 [change for change in changes if isinstance(change, Fact)])


def judge(verdict, truth, kind, members):
    return verdict(truth, truth.instances[0], {"kind": kind, "members": members, "count": len(members)}, NOW)


def ends(number, time, **more):
    return Instance(f"m{number}", f"10.0.0.{number}", 0, ended=time, **more)


def test_every_rule_is_for_a_kind_that_the_agent_has():
    source = (REPOSITORY / "src/model/finding_kinds.c").read_text("utf-8")
    assert set(RULES) <= set(re.findall(r'\.name = "([a-z-]+)",', source))


@pytest.mark.parametrize("members", [[], ["m1"], ["m2"]])
def test_every_finding_is_wrong_in_a_healthy_cluster(members):
    assert not [kind for kind in [*RULES, "unheard-of"] if judge(is_right, truth_of(), kind, members)]


CASES = {
    "crash": (True, "failed", ["m2"], ends(2, 990)),
    "crash of another member": (False, "failed", ["m3"], ends(2, 990)),
    "one of two crashed": (False, "failed", ["m2", "m3"], ends(2, 990)),
    "leave": (False, "failed", ["m2"], ends(2, 990, left=True)),
    "leave that timed out": (True, "handler-interrupted", [], Fact(LEAVE_TIMED_OUT, 990, 990, ["m1"])),
    "leave that timed out elsewhere": (False, "handler-interrupted", [], Fact(LEAVE_TIMED_OUT, 990, 990, ["m2"])),
    "quick restart": (False, "failed", ["m2"], ends(2, 990), Instance("m2", "10.0.0.2", 990.1)),
    "back long ago": (False, "failed", ["m2"], ends(2, 800), Instance("m2", "10.0.0.2", 900)),
    "future crash": (False, "failed", ["m2"], ends(2, 1001)),
    "stall": (True, "failed", ["m2"], Fact(STALLED, 990, 998, ["m2"])),
    "one crash is no partition": (False, "cut-off", ["m2"], ends(2, 990)),
    "partition": (True, "cut-off", ["m3", "m4"], Fact(CUT, 990, names=["m3", "m4"], others=["m1", "m2"])),
    "clone": (True, "name-taken", ["m2"], Instance("m2", "10.0.0.9", 990)),
    "new address": (False, "name-taken", ["m2"], ends(2, 990), Instance("m2", "10.0.0.9", 991)),
    "clone that is gone": (False, "name-taken", ["m2"], Instance("m2", "10.0.0.9", 900, ended=950)),
    "reused address": (False, "address-taken", ["m2", "m5"], ends(2, 990), Instance("m5", "10.0.0.2", 991)),
    "UDP dropped": (True, "udp-blocked", ["m2"], Fact(UDP_DROPPED, 990, names=["m2"])),
    "UDP dropped elsewhere": (False, "udp-blocked", ["m3"], Fact(UDP_DROPPED, 990, names=["m2"])),
    "wrong protocol": (False, "udp-blocked", ["m2"], Fact(TCP_DROPPED, 990, names=["m2"])),
    "loss is no firewall": (False, "udp-blocked", ["m2"], Fact(LOSSY, 990)),
    "one link cut": (True, "indirect-only", ["m2"], Fact(CUT, 990, names=["m1"], others=["m2"])),
    "all links cut": (False, "indirect-only", ["m2"], Fact(CUT, 990, names=["m2"])),
    "other label": (True, "label-differs", ["10.0.0.9"], Instance("x1", "10.0.0.9", 990, label="other")),
}


@pytest.mark.parametrize("case", CASES)
def test_a_finding_is_right_only_if_its_own_cause_held(case):
    expected, kind, members, *changes = CASES[case]
    assert judge(is_right, truth_of(*changes), kind, members) == expected


def test_a_finding_may_outlast_its_cause_briefly_but_not_remain():
    truth = truth_of(ends(2, 980), Instance("m2", "10.0.0.2", 995))
    assert judge(is_right, truth, "failed", ["m2"]) and not judge(may_remain, truth, "failed", ["m2"])
    assert judge(may_remain, truth_of(ends(2, 980)), "failed", ["m2"])


def test_a_real_finding_without_a_known_cause_fails_the_check(cluster):
    checker = FindingsChecker()
    try:
        healthy = cluster.agent(OURS, "healthy")
        checker.watch(healthy, over_rpc(lambda: RpcClient(healthy)))
        checker.assert_settled()
        lax = cluster.agent(OURS, "lax", "-encrypt=AAECAwQFBgcICQoLDA0ODw==", "-encrypt-verify-incoming=false")
        checker.watch(lax, over_rpc(lambda: RpcClient(lax)))
        wait_until(lambda: checker.latest("lax"), "the checker has polled the agent")
        lax.terminate()
        with pytest.raises(AssertionError, match="false alarms:\n.* lax reports plaintext-accepted"):
            checker.assert_settled()
    finally:
        checker.close()
