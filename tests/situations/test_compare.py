"""When a situation is run again, and when it fails."""

import pytest

from compare import Comparison
from measure import Result

SERF = Result(lost=0, extra=0, failures=0, wrong=10, agree=10, kilobytes=50, agreed=True, notes=[])
SLOW, LOSSY = SERF._replace(wrong=20), SERF._replace(lost=1)


def compare_results(results, **options):
    """Compares prepared results, and checks that all of cserf's were used."""
    left = list(results)
    comparison = Comparison(None, "", [])
    comparison._run_once = lambda *_: (left.pop(0), SERF)
    try:
        comparison(None, **options)
    finally:
        assert not left


@pytest.mark.parametrize("results", [[SERF], [SLOW, SERF], [SLOW, SLOW, SERF]])
def test_the_first_run_that_is_no_worse_is_the_last(results):
    compare_results(results, runs=3)


@pytest.mark.parametrize("results, options", [([SLOW, SLOW], {}), ([SLOW, SLOW, SLOW], {"runs": 3})])
def test_a_time_that_is_worse_in_every_run_fails(results, options):
    with pytest.raises(AssertionError, match="worse than Serf: wrong state"):
        compare_results(results, **options)


@pytest.mark.parametrize("results", [[LOSSY], [SLOW, LOSSY]])
def test_a_lost_event_fails_without_another_run(results):
    with pytest.raises(AssertionError, match="worse than Serf: events lost"):
        compare_results(results, runs=3)
