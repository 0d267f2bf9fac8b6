"""A machine crashes and does not come back."""


def crash(site):
    site.destroy("m3")


def test_crash(compare):
    compare(crash)
