"""The seed node is replaced by a machine at another address."""

from signal import SIGINT


def replace_first(site):
    site.stop("m1", by=SIGINT)
    site.wait(1)
    site.destroy("m1")
    site.start("m1")
    site.restart("m2")


def test_first_member_replaced(compare):
    compare(replace_first, deployer="m4")
