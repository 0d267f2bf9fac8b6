"""Tells a known limit of the protocol from a new fault.

The checkers stay strict, and a failure is classified only afterward. It is a known limit if the simulator's record of faults
shows the limit's cause, and if the same scenario passes once that cause is taken out. tools/run-searches also compares how often
each limit occurs with its recorded rate.

Each limit is explained here and in the header of its module, and has a scenario in tests/sim/test_known_limits.py."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from sim.engine import Result

Fault = dict[str, Any]  # see record_fault in record.c
Violation = dict[str, Any]
Edit = tuple[int, str]  # a line of the scenario, and the words to delete from it

MOVING_S = 10  # within which a peer accepts a new address


def leave_after_move(violation: Violation, faults: list[Fault]) -> Iterator[list[Edit]]:
    """The member left within seconds of starting at a new address. No peer has accepted its last tags by then, so none
    reports its services as down (last_tags.h)."""
    own = [fault for fault in faults if fault["member"] == violation["about"]]
    for move, leave in zip(own, own[1:]):
        if move["moves"] and leave["leaves"] and leave["seconds"] < move["seconds"] + move["pause"] + MOVING_S:
            yield [(move["line"], " at new address")]


def several_moves(violation: Violation, faults: list[Fault]) -> Iterator[list[Edit]]:
    """Several members came back at new addresses during a network fault, shortly before the reset. If an isolated
    member learns of them all at once, one of them may get the reset in its place (death_notice.h)."""
    moves = [fault for fault in faults if fault["moves"] and not fault["healthy"]
             and violation["seconds"] < fault["seconds"] + fault["pause"] + MOVING_S]
    if len(moves) > 1:
        yield [(move["line"], " at new address") for move in moves]


@dataclass(frozen=True)
class Limit:
    name: str
    invariant: str
    symptom: str  # part of the violation's text
    causes: Callable[[Violation, list[Fault]], Iterator[list[Edit]]]  # yields the edits that take out each cause
    one_in: int  # random scenarios, at most


LIMITS = [
    Limit("leave-after-move", "last tags", "none relies on its", leave_after_move, 7000),
    Limit("several-moves", "resets", "reset", several_moves, 7000),
]


def edited(text: str, edits: list[Edit]) -> str:
    lines = text.split("\n")
    for number, words in edits:
        lines[number - 1] = lines[number - 1].replace(words, "")
    return "\n".join(lines)


def classify(text: str, run: Callable[[str], Result]) -> Limit | None:
    """Returns the limit that explains why a scenario fails, or None. `run` runs a scenario with the same seed, and records
    its faults."""
    result = run(text)
    violation = result["violation"]
    for limit in LIMITS:
        if not violation or violation["invariant"] != limit.invariant or limit.symptom not in violation["what"]:
            continue
        if any(run(edited(text, edits))["ok"] for edits in limit.causes(violation, result["faults"])):
            return limit
    return None
