"""What a test knows to be true about its cluster, and the rules that judge a finding against that truth.

A finding is right only if its cause held shortly before. `RULES` has the cause of each kind that a test harness can
bring about, and a finding of any other kind is wrong. findings_checker.py records the truth and the findings."""

import math
from collections import namedtuple
from collections.abc import Iterable
from dataclasses import dataclass, field

FOREVER = math.inf

# Faults of the network between two groups of members.
UDP_DROPPED, TCP_DROPPED, LARGE_DROPPED, LOSSY = "UDP dropped", "TCP dropped", "large packets dropped", "lossy"
CUT = "cut"  # nothing passes
# Conditions of a member.
NO_SEEDS = "no seeds"  # discovery fails, or leads to no member
FLOODED = "flooded"  # user events come faster than the network or the handlers take them
LEAVE_TIMED_OUT = "leave timed out"  # its shutdown has used up leave_timeout, and so stopped waiting for handlers
NOT_READY = "not ready"  # its application is not accepting requests yet
TERMINATING = "terminating"  # its pod is being deleted, which puts it into maintenance
# What the checker measures by itself, because a busy machine causes it.
STALLED, LATE = "stalled", "late"

RESTART_SECONDS = 1  # no failure detector notices a shorter outage
FLAPS, RESTARTS = 3, 5  # the fewest failures and restarts that are worth a finding


@dataclass(eq=False)
class Instance:
    """One run of an agent. It sends the label `label`, and accepts `label` and those in `also_accepts`."""
    name: str
    address: str
    began: float
    cluster: str = ""
    label: str = ""
    also_accepts: tuple = ()
    ended: float = FOREVER
    left: bool = False  # it ended with a graceful leave

    def accepts(self, other):
        return other.label in (self.label, *self.also_accepts)


@dataclass(eq=False)
class Fact:
    """`cause` held for the members `names`, or for all if that is None. A fault of the network is between them and
    `others`."""
    cause: str
    began: float
    ended: float = FOREVER
    names: Iterable = None
    others: Iterable = None

    def concerns(self, name):
        return self.names is None or name in self.names

    def is_between(self, one, other):
        return any(self.concerns(a) and (self.others is None or b in self.others)
                   for a, b in ((one, other), (other, one)))


@dataclass
class Truth:
    instances: list = field(default_factory=list)
    facts: list = field(default_factory=list)

    def outages(self, name):
        """Returns a Fact for each period in which a member was down without having left."""
        runs = sorted((run for run in self.instances if run.name == name), key=lambda run: run.began)
        found = []
        for run in runs:
            if run.left or run.ended == FOREVER:
                continue
            after = next((other for other in runs if other is not run and other.ended > run.ended), None)
            # An agent takes over its name at a new address only after the old address has failed.
            if after is None or after.began - run.ended >= RESTART_SECONDS or after.address != run.address:
                found.append(Fact("down", run.ended, max(after.began, run.ended) if after else FOREVER))
        return found


class Window:
    """The truth from `begin` to `end`, as far as it concerns the instance `observer`."""

    def __init__(self, truth, observer, begin, end):
        self.truth, self.observer, self.begin, self.end = truth, observer, begin, end

    def during(self, periods):
        return [period for period in periods if period.began <= self.end and period.ended >= self.begin]

    def facts(self, *causes):
        return self.during(fact for fact in self.truth.facts if fact.cause in causes)

    def holds(self, cause, name):
        return any(fact.concerns(name) for fact in self.facts(cause))

    def running(self):
        return self.during(self.truth.instances)

    def peers(self):
        """The names of all other members that the observer's cluster has had."""
        return {run.name for run in self.truth.instances
                if run.cluster == self.observer.cluster and run.began <= self.end} - {self.observer.name}

    def silences(self, name):
        """The periods in which the member was down, cut off from another member, or stalled, or the observer stalled.
        Failures are gossiped, so the link that is cut need not be the observer's."""
        cuts = [fact for fact in self.facts(CUT) if any(fact.is_between(name, run.name) for run in self.truth.instances)]
        stalls = [fact for fact in self.facts(STALLED) if fact.concerns(name) or fact.concerns(self.observer.name)]
        return self.during(self.truth.outages(name)) + cuts + stalls

    def has_bad_link(self, name, *causes):
        """Whether one of these faults was on the path to the member, or on any of the observer's if it is the member."""
        others = self.peers() if name == self.observer.name else [name]
        return any(fact.is_between(self.observer.name, other) for fact in self.facts(*causes) for other in others)

    def was_stalled(self, name):
        return self.holds(STALLED, name) or self.holds(STALLED, self.observer.name)


# --- the rules: each takes a window and a finding, and returns whether its cause held ---

def each_member(condition):
    """The finding names members, and the condition holds for each of them."""
    return lambda window, finding: bool(finding["members"]) and all(
        condition(window, name) for name in finding["members"])


def on_observer(*causes):
    return lambda window, _: any(window.holds(cause, window.observer.name) for cause in causes)


def on_members(*causes):
    return each_member(lambda window, name: any(window.holds(cause, name) for cause in causes))


def bad_link(*causes):
    return each_member(lambda window, name: window.has_bad_link(name, *causes))


def loses_probes(window, name):
    """A member that stalls misses some probes and answers others, as it would on a lossy link."""
    return window.has_bad_link(name, LOSSY) or window.was_stalled(name)


def is_reached_indirectly(window, name):
    cuts, observer = window.facts(CUT, UDP_DROPPED), window.observer.name
    return window.has_bad_link(name, CUT, UDP_DROPPED) and any(
        not any(cut.is_between(helper, observer) or cut.is_between(helper, name) for cut in cuts)
        for helper in window.peers() - {name})


def lost_many(window, finding):
    """At least half of the cluster is silent. A run of unanswered probes, which has no count, takes two members."""
    silent = {name for name in window.peers() if window.silences(name)}
    if finding["count"] == 0:
        return len(silent) >= 2 or bool(silent) and len(silent) == len(window.peers())
    steady = {run.name for run in window.running()
              if run.cluster == window.observer.cluster and run.began <= window.begin and run.ended >= window.end}
    return len(silent) >= max(finding["count"], len(steady - silent))


def overlap(one, other):
    return one is not other and max(one.began, other.began) < min(one.ended, other.ended)


def has_duplicate_name(window, name):
    runs = [run for run in window.running() if run.name == name]
    return any(overlap(one, other) for one in runs for other in runs)


def has_shared_address(window, name):
    runs = window.running()
    return any(one.name == name and one.address == other.address and overlap(one, other)
               for one in runs for other in runs)


def meets_another_label(window, _):
    return any(not (window.observer.accepts(run) and run.accepts(window.observer)) for run in window.running())


def seed_address_is_foreign(window, _):
    ours = {run.address for run in window.truth.instances if run.cluster == window.observer.cluster}
    return any(run.cluster != window.observer.cluster and run.address in ours for run in window.running())


def cannot_join(window, _):
    """Discovery or the network was broken, or for a while no other member ran."""
    observer = window.observer
    if window.holds(NO_SEEDS, observer.name) or window.has_bad_link(observer.name, CUT, TCP_DROPPED):
        return True
    since = max(window.begin, observer.began) + RESTART_SECONDS
    return not any(run.name != observer.name and run.cluster == observer.cluster and observer.accepts(run)
                   and run.began <= since and run.ended >= window.end and not window.was_stalled(run.name)
                   for run in window.running())


def was_absent(window, name):
    """The member did not run throughout the window, or the observer could not hear it."""
    return bool(window.silences(name)) or not any(
        run.name == name and run.began <= window.begin and run.ended >= window.end for run in window.running())


def cannot_serve(window, name):
    return was_absent(window, name) or window.holds(NOT_READY, name) or window.holds(TERMINATING, name)


def restarted_often(window, name):
    starts = [run.began for run in window.truth.instances if run.name == name and run.began <= window.end]
    return len(starts) > RESTARTS and max(starts) >= window.begin


# `linger` is how long a finding may outlast its cause, in seconds: the time that an agent needs to notice the end.
# `is_history` marks findings that are about the past by design, and so remain in a cluster that has settled.
Rule = namedtuple("Rule", "has_cause linger is_history", defaults=[False])
RECONNECT_SECONDS = 65  # two reconnects or push/pulls, 30 s apart
RULES = {
    "failed": Rule(each_member(Window.silences), RECONNECT_SECONDS),
    "failed-together": Rule(each_member(Window.silences), RECONNECT_SECONDS),
    "cut-off": Rule(lost_many, RECONNECT_SECONDS),
    "missing": Rule(lambda window, finding: each_member(was_absent)(window, finding) or cannot_join(window, finding),
                    RECONNECT_SECONDS),
    "flapping": Rule(each_member(lambda window, name: len(window.silences(name)) >= FLAPS), FOREVER, True),
    "restarting": Rule(each_member(restarted_often), 150, True),
    "udp-blocked": Rule(bad_link(UDP_DROPPED), 30),
    "tcp-blocked": Rule(bad_link(TCP_DROPPED), 30),
    "mtu-black-hole": Rule(bad_link(LARGE_DROPPED), 30),
    "indirect-only": Rule(each_member(is_reached_indirectly), 30),
    "packet-loss": Rule(each_member(loses_probes), 90),
    "name-taken": Rule(each_member(has_duplicate_name), 20),
    "address-taken": Rule(each_member(has_shared_address), 15),
    "label-differs": Rule(meets_another_label, 125),
    "seed-refuses": Rule(meets_another_label, 125),
    "foreign-seed": Rule(seed_address_is_foreign, RECONNECT_SECONDS),
    "alone": Rule(cannot_join, 35),
    "service-failing": Rule(on_members(NOT_READY, TERMINATING), 10),
    "service-down": Rule(each_member(cannot_serve), RECONNECT_SECONDS),
    "check-failing": Rule(on_members(NOT_READY, TERMINATING), 10),
    "maintenance": Rule(on_members(TERMINATING), 10),
    "queue-long": Rule(on_observer(FLOODED), 30),
    "events-dropped": Rule(on_observer(FLOODED), 605, True),
    "handler-interrupted": Rule(on_observer(LEAVE_TIMED_OUT), 605, True),
    "paused": Rule(on_observer(STALLED), 125, True),
    "slow": Rule(on_observer(STALLED, LATE), 30, True),
}


def is_right(truth, observer, finding, time):
    """Whether the instance `observer` may report this finding at that time."""
    rule = RULES.get(finding["kind"])
    return rule is not None and rule.has_cause(Window(truth, observer, time - rule.linger, time), finding)


def may_remain(truth, observer, finding, time):
    """Whether it may do so after the cluster has settled: the cause still holds, or the finding is about the past."""
    if not is_right(truth, observer, finding, time):
        return False
    rule = RULES[finding["kind"]]
    return rule.is_history or rule.has_cause(Window(truth, observer, time, time), finding)
