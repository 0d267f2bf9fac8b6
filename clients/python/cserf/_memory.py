"""Agents in memory, for the standalone mode and for cserf.testing.

A Member takes the requests that an Agent would send, so the rest of the client is the same for both. Events
arrive before the request returns, and a job starts without the delays that real members need to agree.
"""

from __future__ import annotations

import base64
import contextlib
import re
import threading
import time
from collections.abc import Mapping
from urllib.parse import parse_qs, unquote

from ._agent import url
from ._errors import CserfError, TooLargeError, UnavailableError
from ._messages import Record
from ._peers import owner
from ._threads import lock
from ._watch import DISCONNECTED, Watch
from ._work import STOP_TIMEOUT_S

# The agent's default limits, and what its encoding adds to the names and the payload.
LIMITS = {"event": ("user_event_size_limit", 512, 30), "query": ("query_size_limit", 1024, 110),
          "response": ("query_response_size_limit", 1024, 41)}
RESTART_DELAY_S = 1
FAILURES_MAX = 3  # A job then prefers other members.
PLANNED_STOP_S = 3600
STOP_TIMEOUT_MAX_S = 3600
CRASH_MARGIN_S = 1.5  # how long a successor waits beyond the stop timeout of a runner whose agent is lost
ESCAPE_OR_CLASS = re.compile(r"\\.|\[\^?\]?(?:\\.|[^\\\]])*\]", re.DOTALL)
LOOKAROUND = re.compile(r"\(\?<?[=!]")
SHARD = re.compile(r"[ -/:-@\[-`{-~][0-9]+$")  # a space or punctuation, and a number

Parameters = dict[str, list[str]]


def _check_expression(expression: str) -> None:
    re.compile(expression)
    if LOOKAROUND.search(ESCAPE_OR_CLASS.sub("x", expression)):
        raise re.error("the agent's syntax, RE2, has no lookahead or lookbehind")


def _stop_timeout(parameters: Parameters) -> float:
    if "stop_timeout" not in parameters:
        return STOP_TIMEOUT_S
    seconds = int(parameters["stop_timeout"][0].removesuffix("ms")) / 1000
    if seconds > STOP_TIMEOUT_MAX_S:
        raise CserfError(f"invalid stop_timeout of {seconds:g} s: the limit is 1h", "invalid-parameter")
    return seconds


def _parse(target: str) -> tuple[str, str, Parameters]:
    path, _, query = target.partition("?")
    route, _, name = path.removeprefix("/v1/").partition("/")
    parameters = parse_qs(query)
    for tag in parameters.get("tag", ()):
        try:
            _check_expression(tag.partition("=")[2])
        except re.error as error:
            raise CserfError(f"invalid tag filter {tag!r}: {error}", "invalid-parameter") from error
    return route, unquote(name), parameters


def _check_size(route: str, body: bytes, *texts: str, overhead: int = 0) -> None:
    setting, limit, encoding = LIMITS[route]
    sizes = [len(text.encode()) for text in texts]
    if encoding + overhead + len(body) + sum(size + 2 * (size >= 32) for size in sizes) > limit:
        raise TooLargeError(f"the encoded {route} exceeds the default {setting} of {limit} bytes", "too-large")


class Candidate:
    """A request to /v1/job. The methods are those of Connection."""

    def __init__(self, member: Member, job: str, parameters: Parameters) -> None:
        self.member, self.job, self.parameters = member, job, parameters
        self.stop_timeout = _stop_timeout(parameters)
        self.role = "standby"  # then "starting" until the client has started the work, "running" and "stopping"
        self.reason: str | None = None  # the last one for which it was told to stand by
        self.records: list[Record] = []
        self.is_open = True
        self.changed = threading.Condition(lock)

    def read_records(self, timeout: float) -> list[Record]:
        network = self.member.network
        with lock:
            if self.role == "starting" and not self.records:
                self.role = "running"
                network.changed.notify_all()
            self.changed.wait_for(self.has_input, min(timeout, RESTART_DELAY_S))
            if self.reason == "failed":
                network.assign(self.job)  # The delay after the failure may have passed.
            if not self._is_connected():
                raise UnavailableError("the agent has closed the connection", "disconnected")
            records, self.records = self.records, []
            return records

    def has_input(self) -> bool:
        return bool(self.records) or not self._is_connected()

    def _is_connected(self) -> bool:
        """Without its agent, a runner still holds its successor back until it is closed."""
        return self.is_open and self.member.is_running()

    def close(self) -> None:
        network = self.member.network
        with lock:
            if self.is_open:
                self.is_open = False
                network.jobs[self.job].remove(self)
                network.assign(self.job)
                self.changed.notify_all()
                network.changed.notify_all()

    interrupt = close

    def tell(self, role: str, record: Record) -> None:
        self.role = role
        self.records.append(record)
        self.changed.notify_all()


class Network:
    """What the members share. Callers hold the lock."""

    def __init__(self) -> None:
        self.members: dict[str, Member] = {}
        self.jobs: dict[str, list[Candidate]] = {}
        self.queries: dict[str, list[Record | None]] = {}  # by ID: the responses of a member's watchers, or None for none
        self.clock = 0
        self.changed = threading.Condition(lock)

    def announce(self) -> None:
        """Follows a change of the members."""
        for member in self.members.values():
            for watch in list(member.watches):
                member.watch(watch)
        self.assign_jobs()
        self.changed.notify_all()

    def assign_jobs(self) -> None:
        for job in list(self.jobs):
            self.assign(job)

    def assign(self, job: str) -> None:
        if not (candidates := self.jobs.get(job)):
            self.jobs.pop(job, None)
            return
        eligible = [candidate for candidate in candidates if not self._obstacle(candidate)]
        healthy = [each for each in eligible if len(each.member.failures.get(job, ())) < FAILURES_MAX] or eligible
        chosen = owner(job, {candidate.member.name for candidate in healthy})
        runner = next((candidate for candidate in candidates if candidate.role != "standby"), None)
        if runner and runner.role != "stopping":
            is_sticky = runner.parameters.get("sticky", ["false" if SHARD.search(job) else "true"]) == ["true"]
            if runner not in eligible or (runner.member.name != chosen and not is_sticky):
                reason = self._obstacle(runner) or "other-member"
                runner.tell("stopping", {"event": "stop", "reason": reason, "message": reason, "timeout": PLANNED_STOP_S})
        elif not runner and chosen:
            if time.monotonic() >= max(self.members[chosen].failures.get(job, [-RESTART_DELAY_S])) + RESTART_DELAY_S:
                runner = next(candidate for candidate in healthy if candidate.member.name == chosen)
                runner.tell("starting", {"event": "start", "id": job})
        for candidate in candidates:
            other = "failed" if not runner else "other-client" if runner.member is candidate.member else "other-member"
            reason = self._obstacle(candidate) or other
            if candidate.role == "standby" and reason != candidate.reason:
                candidate.reason = reason
                candidate.tell("standby", {"event": "standby", "reason": reason, "message": reason})

    def _obstacle(self, candidate: Candidate) -> str | None:
        if candidate.member.is_leaving:
            return "shutdown"
        if not candidate.member.matches(candidate.parameters):
            return "unselected"
        has_quorum = candidate.member.is_standalone or int(candidate.parameters.get("alive", ["1"])[0]) <= len(self.members)
        return None if has_quorum else "no-quorum"


class Member:
    """One agent. The methods are those of Agent. A standalone one has no network, and matches every filter."""

    def __init__(self, network: Network | None = None, name: str = "standalone", tags: Mapping[str, str] | None = None,
                 services: Mapping[str, int] | None = None) -> None:
        self.is_standalone = network is None
        self.network = network or Network()
        self.address = "standalone" if self.is_standalone else "memory"
        self.name, self.tags, self.services = name, dict(tags or {}), dict(services or {})
        self.is_leaving = False
        self.watches: dict[Watch, object] = {}  # with the peers that each was last told
        self.failures: dict[str, list[float]] = {}  # the times of each job's latest ones
        with lock:
            self.network.members[name] = self
            self.network.announce()

    def matches(self, parameters: Parameters) -> bool:
        tags = (tag.split("=", 1) for tag in parameters.get("tag", ()))
        return self.is_standalone or (all(service in self.services for service in parameters.get("service", ()))
                                      and all(re.fullmatch(expression, self.tags.get(key, "")) for key, expression in tags))

    def watch(self, watch: Watch) -> None:
        try:
            self._check_running()
            parameters = _parse(watch.target)[2]
        except CserfError as error:
            watch.error = error
            watch.attempted.set()
            return
        peers = [{"name": member.name, "ip": "127.0.0.1", "tags": member.tags, "healthy": True,
                  "services": {name: {"port": port} for name, port in member.services.items()}}
                 for member in self.network.members.values() if member.matches(parameters)]
        if peers != self.watches.get(watch) or watch.state != "usable":
            self.watches[watch] = peers
            watch.deliver({"event": "members", "self": self.name, "member_list": "usable", "members": peers})

    def open(self, method: str, target: str) -> Candidate:
        with lock:
            self._check_running()
            candidate = Candidate(self, *_parse(target)[1:])
            self.network.jobs.setdefault(candidate.job, []).append(candidate)
            self.network.assign(candidate.job)
            return candidate

    def post(self, target: str, body: bytes, timeout: float = 0) -> list[Record]:
        route, name, parameters = _parse(target)
        with lock:
            self._check_running()
            self.network.clock += 1
            record = {"name": name, "from": self.name, "ltime": self.network.clock, "payload_base64": base64.b64encode(body)}
            if route == "query":
                filters = parameters.get("node", []) + parameters.get("tag", [])
                _check_size(route, body, name, self.name, *filters,
                            overhead=4 * len(parameters.get("node", ())) + 19 * len(parameters.get("tag", ())))
                return self._ask(record, parameters, timeout)
            if route == "event":
                _check_size(route, body, name)
                for member in self.network.members.values():
                    for watch in member._watching(name):
                        watch.deliver({**record, "event": "user"})
            elif route == "job-failure":
                self.failures[name] = [*self.failures.get(name, ()), time.monotonic()][-FAILURES_MAX:]
            else:
                _check_size("response", body, self.name)
                self.network.queries.get(name, []).append(record if route == "response" else None)
                self.network.changed.notify_all()
        return []

    def invalidate(self, event_name: str, key: str) -> None:
        """Takes the place of an outbox, whose retries would make a test wait."""
        with contextlib.suppress(UnavailableError):
            try:
                self.post(url("event", event_name), key.encode())
            except (TooLargeError, UnicodeError):
                self.post(url("event", event_name), b"")

    def close_idle(self) -> None:
        """There are no connections."""

    def is_running(self) -> bool:
        return self.network.members.get(self.name) is self

    def candidates(self) -> list[Candidate]:
        return [each for candidates in self.network.jobs.values() for each in candidates if each.member is self]

    def exit(self) -> None:
        """Ends all of the agent's connections. The caller holds the lock."""
        self.is_leaving = True
        if self.is_running():
            del self.network.members[self.name]
        for candidate in self.candidates():
            candidate.changed.notify_all()
        for watch in list(self.watches):
            watch.deliver(DISCONNECTED)
        self.network.announce()

    def _check_running(self) -> None:
        if not self.is_running():
            raise UnavailableError(f"cannot reach the agent: the member {self.name!r} has been stopped", "unreachable")

    def _watching(self, name: str) -> list[Watch]:
        return [watch for watch in self.watches if name in _parse(watch.target)[2]["event"]]

    def _ask(self, query: Record, parameters: Parameters, timeout: float) -> list[Record]:
        def result(name: str) -> Record | None:
            responses = network.queries[f"{query['ltime']} {name}"]
            if answer := next(filter(None, responses), None):
                return answer
            if name not in network.members:
                return {"from": name, "error": "gone"}
            return {"from": name, "error": "no-response"} if len(responses) >= len(asked[name]) else None

        network = self.network
        names = [self.name] if self.is_standalone else parameters.get("node") or list(network.members)
        asked: dict[str, list[Watch]] = {}
        for name in dict.fromkeys(names):
            member = network.members.get(name)
            if not member or member.matches(parameters):
                network.queries[f"{query['ltime']} {name}"] = []
                asked[name] = member._watching(query["name"]) if member else []
                for watch in asked[name]:
                    watch.deliver({**query, "event": "query", "id": f"{query['ltime']} {name}", "may_decline": True})
        network.changed.wait_for(lambda: all(map(result, asked)), timeout)
        results = [result(name) or {"from": name, "error": "timeout"} for name in asked]
        for name in asked:
            del network.queries[f"{query['ltime']} {name}"]
        return results
