"""Compares every command and option with HashiCorp Serf (command_table.py has the rows).

Each row runs with each program's CLI against its own agent, in one cluster. It also runs crosswise, where the result
must match one of those two."""

import itertools
import re
import time

import pytest

import command_table as table
import waits
from agents import AGREE_SECONDS, OURS, POLL_INTERVAL, SERF, REPOSITORY, run, wait_until
from command_masks import masked
from command_runner import Stage, run_row

DIFFERENCES = REPOSITORY / "tests/interop/differences.md"
FLAG = re.compile(r"(?m)^\s+-([a-z][a-z0-9-]*)")
ATTEMPTS = 3
ROW_THAT_NEEDS = {table.HELP: "event", table.ADVICE: "join {nobody}", table.HELD: "agent -join={nobody}",
                  table.WORDS: "join {nobody}", table.ROWS: "members"}


@pytest.fixture(scope="module")
def stage(tmp_path_factory):
    made = Stage(tmp_path_factory.mktemp("stage"))
    yield made
    made.close()


def documented():
    """The first cells of the lines of differences.md."""
    return {found[1].strip() for found in
            re.finditer(r"(?m)^\| (.*?) \|", DIFFERENCES.read_text("utf-8"))}


def judge(row, results):
    """Returns what is wrong with the outcomes of a row, or None."""
    outcomes = {pair: masked(command, outcome) for pair, (command, outcome) in results.items()}
    ours, theirs = outcomes[OURS, OURS], outcomes[SERF, SERF]
    if row.differs is None:
        wrong = [pair for pair, outcome in outcomes.items() if outcome != theirs]
    else:
        if ours == theirs:
            return f"it does not differ, although differences.md says: {row.differs}"
        if row.same_status and ours.status != theirs.status:
            return f"status {ours.status}, Serf's is {theirs.status}"
        if row.hints and not begins_alike(ours.stdout, theirs.stdout):
            return f"it does not begin as Serf's\n{theirs}\nours:\n{ours}"
        wrong = [pair for pair, outcome in outcomes.items() if outcome not in (ours, theirs)]
    if wrong:
        (command_line, agent), got = wrong[0], outcomes[wrong[0]]
        return (f"{command_line.kind}'s command line, {agent.kind}'s agent:\n{got}\n"
                f"Serf's own:\n{theirs}")
    return None


def try_row(stage, row, attempt):
    try:
        results = run_row(stage, row, attempt)
    except AssertionError as problem:
        return str(problem)
    return judge(row, results)


def begins_alike(ours, theirs):
    """Whether each line from cserf is a line from Serf, optionally followed by a hint."""
    ours, theirs = ours.splitlines(), theirs.splitlines()
    return len(ours) == len(theirs) and all(map(str.startswith, ours, theirs))


@pytest.mark.parametrize("row", [
    pytest.param(row, id=f"{row.id} [{row.state.split()[0]}]", marks=pytest.mark.slow if row.again else ())
    for row in table.ROWS_OF_THE_TABLE])
def test_a_command_answers_as_in_serf_or_as_documented(hashicorp_serf, stage, row):
    # Retried, because a single query occasionally misses a member, and logs depend on timing.
    deadline = time.monotonic() + (AGREE_SECONDS if row.slow or row.argv[:1] == ["keys"] else 0)
    with waits.timed("the row has the expected result", AGREE_SECONDS):
        for attempt in itertools.count():
            wrong = try_row(stage, row, attempt)
            if wrong is None or (attempt + 1 >= ATTEMPTS and time.monotonic() >= deadline):
                break
            time.sleep(POLL_INTERVAL)
        assert wrong is None, wrong


def test_every_difference_of_the_table_is_documented():
    known = documented()
    reasons = {row.differs for row in table.ROWS_OF_THE_TABLE if row.differs}
    assert reasons | set(table.DOCUMENTED_MASKS.values()) <= known, reasons - known


@pytest.mark.parametrize("mask", table.DOCUMENTED_MASKS)
def test_every_documented_mask_is_needed(hashicorp_serf, stage, mask):
    """Serf lists its members in a random order, which can happen to be the sorted one."""
    row = next(row for row in table.ROWS_OF_THE_TABLE if row.words == ROW_THAT_NEEDS[mask] and mask in row.all_masks)
    assert not row.differs

    def differs_without_it():
        first, *others = [masked(*result, without=mask) for result in run_row(stage, row).values()]
        return any(outcome != first for outcome in others), first
    wait_until(differs_without_it, f"`{row.words}` differs without the mask")


@pytest.mark.parametrize("command", [name for name in table.COMMANDS if name != "version"])
def test_every_flag_in_serfs_help_is_in_the_table(hashicorp_serf, command):
    named = set(FLAG.findall(run(SERF, command, "-help").stderr))
    tried = {word.lstrip("-").split("=")[0] for row in table.ROWS_OF_THE_TABLE
             if row.argv[:1] == [command] for word in row.argv[1:] if word.startswith("-")}
    assert named <= tried, named - tried


def test_every_command_that_serf_lists_is_in_the_table(hashicorp_serf):
    listed = set(re.findall(r"(?m)^    (\S+) {2,}\S", run(SERF, "help").stderr))
    assert listed == set(table.COMMANDS)
