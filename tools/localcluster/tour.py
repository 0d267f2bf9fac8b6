"""`make demo`: a short tour of services, jobs, joins, events, crashes and partitions, to be watched in the web UI."""

import sys
import time
from collections.abc import Sequence

from . import commands, workloads
from .commands import Failure, ask_members, note, replicas_of, running, say
from .state import State

SEEN_TIMEOUT_S = 120


def wait_until_seen(state: State, wanted: dict[str, str], observers: Sequence[str]) -> None:
    """Waits until every observer sees the wanted statuses, given as {name: status}."""
    content = running(state)
    deadline = time.monotonic() + SEEN_TIMEOUT_S
    for pod in [pod for pod in replicas_of(content) if pod["name"] in observers]:
        while True:
            view = ask_members(state, content, pod) or {}
            if all(name in view and view[name]["status"] == status
                   for name, status in wanted.items()):
                break
            if time.monotonic() > deadline:
                raise Failure(f"{pod['name']} did not see within {SEEN_TIMEOUT_S} s: {wanted}")
            time.sleep(0.1)


def names_of(state: State) -> list[str]:
    return [pod["name"] for pod in replicas_of(running(state))]


def cause(state: State, fault: str, names: Sequence[str] = ()) -> None:
    state.ask({"do": "fault", "fault": fault, "names": list(names)})


def join(state: State) -> None:
    with state.lock(say):
        commands.grow_and_settle(state, len(names_of(state)) + 1)


def send_event(state: State) -> None:
    content = running(state)
    pod = replicas_of(content)[0]
    commands.run_in(state, content, pod, [state.path("bin", "serf"), "event", "deploy", "v2"])


def crash(state: State) -> None:
    *others, last = names_of(state)
    cause(state, "kill", [last])
    wait_until_seen(state, {last: "failed"}, others)
    note(f"{last} was killed, and {len(others)} others have noticed")


def split(state: State) -> None:
    names = names_of(state)
    here, there = names[:-2], names[-2:]
    cause(state, "cut", there)
    wait_until_seen(state, dict.fromkeys(there, "failed"), here)
    wait_until_seen(state, dict.fromkeys(here, "failed"), there)
    note(f"{' and '.join(there)} are cut off: each side sees the other as failed")


def heal(state: State) -> None:
    cause(state, "heal")
    names = names_of(state)
    wait_until_seen(state, dict.fromkeys(names, "alive"), names)
    note("the members all see each other again")


STEPS = [("A member joins", join), ("An event goes to all members", send_event),
         ("A member crashes", crash), ("The network is partitioned", split), ("The partition heals", heal)]


def run(state: State, pause_s: float) -> int:
    """Runs all steps. One member joins and one crashes, so the number of replicas stays the same."""
    content = running(state)
    if len(replicas_of(content)) < 4:
        raise Failure("the tour needs four replicas; "
                      f"`{commands.typed(state, 'scale 5', 'make scale N=5')}` starts them")
    say(f"\nOpen {content['page']} in a browser to follow along.")
    if sys.stdin.isatty():
        say("Press Enter to begin.")
        if not sys.stdin.readline():  # Ctrl-D
            return 0
    say("\nA service crashes and leaves discovery")
    workloads.kill_service(state, pause_s)
    say("\nA job moves to another member")
    workloads.move_job(state, pause_s)
    for title, step in STEPS:
        if step in (split, heal) and content["mode"] == "loopback":
            note(f"skipped, because it needs network namespaces: {title.lower()}")
            continue
        say(f"\n{title}")
        step(state)
        time.sleep(pause_s)
    return 0
