"""Tests of what the release check takes over from the current version of a test, and what it keeps as released."""

import ast

import pytest

from testrunner.released import without_statements
from testrunner.rewording import with_current_sentences

RELEASED = '''
PAUSED = "This process stood still"
ROWS = [("-x", "is no option here"), ("-y", "needs a value")]

def test_status(agent):
    """An old description."""
    done = agent.run("status", "-check")
    assert done.returncode == 1
    assert f"Finding failed, says {agent.name}" in done.stdout
    assert agent.get("/v1/findings") == '{"kind": "failed", "text": "it is down"}'
    agent.wait_log("Decrypt packet failed: wrong key")
'''
FROZEN = ["Decrypt packet failed:"]


def checked_as(current):
    return ast.dump(ast.parse(with_current_sentences(RELEASED, current, FROZEN)[0]))


@pytest.mark.parametrize("old, new", [("This process stood still", "The agent stalled"),
                                      ("is no option here", "is not a valid option"),
                                      ("Finding failed, says {agent.name}", "{agent.name} reports a failure"),
                                      ("failed: wrong key", "failed: no key matches")])
def test_a_reworded_sentence_is_taken_over_and_reported(old, new):
    current = RELEASED.replace(old, new)
    assert checked_as(current) == ast.dump(ast.parse(current))
    assert len(with_current_sentences(RELEASED, current, FROZEN)[1]) == 1


@pytest.mark.parametrize("old, new", [("== 1", "== 0"), ('"-check"', '"-verify"'), ("/v1/findings", "/v2/findings"),
                                      ('"kind"', '"type"'), ("Decrypt packet failed", "Cannot decrypt a packet"),
                                      ("    assert done.returncode == 1\n", ""),
                                      ("ROWS = [", 'ROWS = [("-x", "is given twice"), ')])
def test_what_programs_rely_on_stays_as_released(old, new):
    assert old in RELEASED
    assert checked_as(RELEASED.replace(old, new)) == ast.dump(ast.parse(RELEASED))


def test_a_rewording_does_not_excuse_the_rest_of_its_test():
    reworded = RELEASED.replace("Finding failed, says", "A member failed, reports")
    assert checked_as(reworded.replace("== 1", "== 0")) == ast.dump(ast.parse(reworded))


def test_an_accepted_difference_excuses_only_its_statement():
    source = "def test_a():\n    assert a == [\n        1]\n    with b:\n        assert c\n    assert d\n"
    assert without_statements(source, [2, 5]) == "def test_a():\n    pass\n\n    with b:\n        pass\n    assert d\n"
