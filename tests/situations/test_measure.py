"""Tests of the measurements themselves, on synthetic sites whose run ends at time 100."""

from types import SimpleNamespace

import pytest

from measure import DOWN, GONE, LEFT, UP, measure
from observe import Event

ADDRESSES = {"m1": "10.4.0.3", "m2": "10.4.0.4"}
BOTH = {name: ("alive", address) for name, address in ADDRESSES.items()}


def machine(name, *happened, events=(), lists=None, **more):
    """A machine that joined at time 0. `lists` are its member lists with their times; by default it lists the truth."""
    history = [(time, state, ADDRESSES[name]) for time, state in ((0, UP), *happened)]
    observer = SimpleNamespace(lists=lists or [(time, BOTH) for time in range(10, 100)], events=lambda: events)
    return SimpleNamespace(**{"name": name, "cluster": "home", "is_clone": False, "snapshots": False, **more},
                           happened=history, state=history[-1][1], observer=observer)


def measured(*machines, deploys=()):
    site = SimpleNamespace(everyone=lambda: machines, begun=10, last_change=20, end=100, bytes_before=500,
                           deploys=deploys, network=SimpleNamespace(bytes_sent=lambda: 2500))
    return measure(site)


def test_a_quiet_site_measures_zero():
    result = measured(machine("m1"), machine("m2"))
    assert result[:7] == (0, 0, 0, 0, 0, 2, True)


def test_a_wrong_status_counts_until_it_is_right():
    wrong = {**BOTH, "m2": ("leaving", ADDRESSES["m2"])}
    lists = [(time, wrong if 30 <= time < 42 else BOTH) for time in range(10, 100)]
    result = measured(machine("m1", lists=lists), machine("m2"))
    assert (result.wrong, result.agree, result.agreed) == (12, 22, True)


@pytest.mark.parametrize("wrong", [
    {"m1": BOTH["m1"]}, {**BOTH, "x1": ("alive", "10.4.0.9")}, {**BOTH, "m2": ("alive", "10.4.0.9")}],
    ids=["missing", "of-another-cluster", "other-address"])
def test_a_wrong_list_at_the_end_is_not_convergence(wrong):
    result = measured(machine("m1", lists=[(50, BOTH), (99, wrong)]), machine("m2"))
    assert (result.wrong, result.agreed) == (1, False)


def test_an_agent_that_exited_by_itself_is_noticed():
    result = measured(machine("m1"), machine("m2", lists=[(40, BOTH)]))
    assert (result.wrong, result.agreed) == (60, False)


@pytest.mark.parametrize("happened, count", [
    ([], 1), ([(30, DOWN), (33, UP)], 1), ([(30, LEFT)], 1), ([(20, DOWN), (40, UP)], 0), ([(30, GONE)], 0)],
    ids=["lives", "restarts", "left", "long-outage", "gone"])
def test_only_a_long_outage_is_a_failure(happened, count):
    witness = machine("m1", events=[Event(34, "member-failed", "m2")])
    assert measured(witness, machine("m2", *happened)).failures == count


@pytest.mark.parametrize("more, happened, received, lost, extra", [
    ({}, [], [51], 0, 0), ({}, [], [], 1, 0), ({}, [], [51, 52, 53], 0, 2),
    ({}, [(49, DOWN), (53, UP)], [], 0, 0), ({"snapshots": True}, [(49, DOWN), (53, UP)], [], 1, 0),
    ({"cluster": "foreign"}, [], [51], 0, 1)],
    ids=["once", "never", "thrice", "while-down", "while-down-with-snapshot", "other-cluster"])
def test_events_are_due_once(more, happened, received, lost, extra):
    events = [Event(time, "user", "deploy-1") for time in received]
    result = measured(machine("m2", *happened, events=events, **more), deploys=[(50, "deploy-1", "home")])
    assert (result.lost, result.extra) == (lost, extra)
