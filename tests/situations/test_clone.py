"""A virtual machine is cloned and started without changing its name."""

import pytest


def clone(site, silent):
    if silent:
        site.suspend("m3")
    site.clone("m3")
    site.wait(silent)
    if silent:
        site.resume("m3")


@pytest.mark.parametrize("silent", [0, 3], ids=["", "while-the-original-is-paused"])
def test_clone(compare, silent):
    compare(clone, silent)
