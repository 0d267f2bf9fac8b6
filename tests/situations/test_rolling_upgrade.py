"""The new release is rolled out one machine at a time. One machine is rolled back, and then all are."""

import pytest

from agents import SERF
from previous import previous_release

pytestmark = pytest.mark.slow  # the last release has to be built


def upgrade(site):
    for name in list(site.machines):
        site.restart(name)
        site.wait(1)


def roll_back(site):
    upgrade(site)
    for name in list(site.machines):
        site.restart(name, program=site.before)
        site.wait(1)


@pytest.mark.parametrize("situation", [upgrade, roll_back], ids=["", "and-back"])
def test_rolling_upgrade(compare, situation):
    compare(situation, before=previous_release(), snapshots=True)


def test_rolling_upgrade_from_serf(compare):
    compare(roll_back, before=SERF, snapshots=True)
