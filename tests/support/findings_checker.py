"""Checks that a cluster raises no false alarm: no agent ever reports a wrong finding, and none remains after its cause.

A harness calls `watch` for each agent that it starts, `begin` and `end` for each fault that it injects, and
`assert_settled` when the cluster is quiet. Crashes, restarts and duplicate names follow from the processes themselves.

Stalls are measured, not taken from the agent: one that did not answer for a second may well report `paused`, and its
peers may report it as failed. A busy machine therefore makes the check more lenient, never flaky."""

import contextlib
import http.client
import json
import threading
import time

from agents import wait_until
from findings_truth import FOREVER, LATE, RULES, STALLED, Fact, Instance, Truth, is_right, may_remain

POLL_SECONDS = 0.4
STALL_SECONDS = 0.9  # between two answers; an agent reports a stall of one second
LATE_SECONDS = POLL_SECONDS + 0.05  # it reports `slow` if its timers are 0.1 s late on average
SETTLE_SECONDS = max(rule.linger for rule in RULES.values() if not rule.is_history) + 10
NO_ANSWER = (OSError, EOFError, KeyError, http.client.HTTPException)


def over_rpc(connect):
    """Returns a source of findings for `watch`. `connect` returns an RpcClient."""
    @contextlib.contextmanager
    def source():
        with connect() as client:
            yield lambda: json.loads(client.call("report", {"Name": "findings", "Seconds": 0})["Report"])["findings"]
    return source


class Watched:
    """An instance, and what it has reported."""

    def __init__(self, instance, is_running, has_left, source):
        self.instance, self.is_running, self.has_left, self.source = instance, is_running, has_left, source
        self.answered = instance.began
        self.latest = (-FOREVER, [])  # when the last answer was requested, and its findings
        self.unjudged = []  # (time of the answer, finding)
        self.wake = threading.Event()


class FindingsChecker:
    """Polls each agent from a thread of its own, so that one that hangs does not look like a stall of the others."""

    def __init__(self):
        self.truth, self._watched, self._threads = Truth(), [], []
        self._began, self._closed, self._lock = time.monotonic(), False, threading.Lock()
        self._wrong = {}  # {(instance, kind): description}

    # --- the truth ---

    def watch(self, agent, source=None, **about):
        """Follows the process that an Agent has just spawned. `source` opens a context that yields a function, which
        returns the agent's findings. An agent without one, such as HashiCorp Serf, only counts toward the truth.
        `about` are further fields of Instance."""
        process = agent.process
        self.watch_instance(agent.name, agent.host, lambda: process.poll() is None, lambda: agent.left, source, **about)

    def watch_instance(self, name, address, is_running, has_left, source=None, **about):
        """The same for an agent that is not a child process. `is_running` and `has_left` are functions."""
        self._note_exits()
        watched = Watched(Instance(name, address, time.monotonic(), **about), is_running, has_left, source)
        self.truth.instances.append(watched.instance)
        self._watched.append(watched)
        self._threads.append(threading.Thread(target=self._follow, args=(watched,), daemon=True))
        self._threads[-1].start()

    def begin(self, cause, names=None, others=None):
        """Records that a cause of findings_truth.py holds from now on. Call it before injecting the fault."""
        fact = Fact(cause, time.monotonic(), FOREVER, names, others)
        self.truth.facts.append(fact)
        return fact

    def end(self, *facts):
        """Records that these facts no longer hold. Call it after removing the fault."""
        for fact in facts:
            fact.ended = min(fact.ended, time.monotonic())

    def _has_exited(self, watched):
        with self._lock:
            if watched.instance.ended == FOREVER and not watched.is_running():
                self._note_silence(watched, time.monotonic())
                watched.instance.left, watched.instance.ended = watched.has_left(), time.monotonic()
            return watched.instance.ended != FOREVER

    def _note_exits(self):
        for watched in list(self._watched):
            self._has_exited(watched)

    def _note_silence(self, watched, now):
        silence = now - watched.answered
        if watched.source and silence >= LATE_SECONDS:
            self.truth.facts.append(Fact(STALLED if silence >= STALL_SECONDS else LATE, watched.answered, now,
                                         [watched.instance.name]))

    # --- polling ---

    def _goes_on(self, watched):
        watched.wake.wait(POLL_SECONDS)
        watched.wake.clear()
        return not self._closed and not self._has_exited(watched)

    def _follow(self, watched):
        while self._goes_on(watched):
            if watched.source:
                with contextlib.suppress(*NO_ANSWER), watched.source() as read:
                    self._poll(watched, read)
                    while self._goes_on(watched):
                        self._poll(watched, read)

    def _poll(self, watched, read):
        asked = time.monotonic()
        findings = read()
        with self._lock:
            now = time.monotonic()
            self._note_silence(watched, now)
            watched.answered, watched.latest = now, (asked, findings)
            watched.unjudged += [(now, finding) for finding in findings]

    def latest(self, name):
        """Returns the findings in the last answer of each running agent with that name."""
        return [finding for watched in self._polled() if watched.instance.name == name for finding in watched.latest[1]]

    # --- judging ---

    def _current_truth(self):
        """The truth, including the stalls that have not ended yet."""
        self._note_exits()
        now = time.monotonic()
        stalls = [Fact(STALLED, watched.answered, FOREVER, [watched.instance.name])
                  for watched in self._polled() if now - watched.answered >= STALL_SECONDS]
        return Truth(self.truth.instances, self.truth.facts + stalls)

    def _polled(self):
        return [watched for watched in self._watched if watched.source and watched.instance.ended == FOREVER]

    def _describe(self, instance, finding, when):
        return f"{when - self._began:.1f} s: {instance.name} reports {finding['kind']}: {finding['what']}"

    def assert_none_wrong(self):
        """Asserts that every finding so far had a cause."""
        with self._lock:
            batches = [(watched.instance, watched.unjudged) for watched in self._watched]
            for watched in self._watched:
                watched.unjudged = []
        truth = self._current_truth()
        for instance, batch in batches:
            for when, finding in batch:
                if (instance, finding["kind"]) not in self._wrong and not is_right(truth, instance, finding, when):
                    self._wrong[instance, finding["kind"]] = self._describe(instance, finding, when)
        assert not self._wrong, "\n".join(["false alarms:", *self._wrong.values(), "the truth:", *self.timeline()])

    def assert_settled(self):
        """Waits until every running agent has answered, and reports only findings whose cause still holds. In a healthy
        cluster, that takes one request to each."""
        since = time.monotonic()
        for watched in self._watched:
            watched.wake.set()

        def is_settled():
            self.assert_none_wrong()
            truth = self._current_truth()
            for watched in self._polled():
                asked, findings = watched.latest
                if asked < since:
                    return False, f"{watched.instance.name} does not answer"
                for finding in findings:
                    if not may_remain(truth, watched.instance, finding, watched.answered):
                        return False, self._describe(watched.instance, finding, watched.answered)
            return True
        wait_until(is_settled, "no finding remains after its cause", SETTLE_SECONDS)

    def timeline(self, lines=60):
        """Returns the end of the truth as text, for a failure's output."""
        periods = [(run.began, run.ended, f"{run.name} runs at {run.address}{', and leaves' * run.left}")
                   for run in self.truth.instances]
        periods += [(fact.began, fact.ended, f"{fact.cause}: {', '.join(sorted(fact.names or ['all']))}")
                    for fact in self.truth.facts if fact.cause != LATE]
        return [f"{began - self._began:.1f} to {ended - self._began:.1f} s: {text}"
                for began, ended, text in sorted(periods)[-lines:]]

    def close(self):
        """Stops polling, and closes the connections of the agents that answer."""
        self._closed = True
        for watched in self._watched:
            watched.wake.set()
        until = time.monotonic() + 2
        for thread in self._threads:
            thread.join(max(0, until - time.monotonic()))
