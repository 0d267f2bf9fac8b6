"""A laptop is suspended and resumed."""

import pytest


def suspend(site, seconds):
    site.suspend("m3")
    site.wait(seconds)
    site.resume("m3")


@pytest.mark.parametrize("seconds", [3, 20])
def test_laptop_suspended(compare, seconds):
    compare(suspend, seconds)
