"""A DHCP lease expires, and the machine gets a new address while its agent runs."""

import pytest


def new_lease(site):
    site.change_address("m3")


@pytest.mark.slow
def test_new_lease(compare):
    compare(new_lease)
