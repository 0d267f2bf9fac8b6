"""A machine is down, and an operator removes it with force-leave. Then it returns."""

from signal import SIGKILL


def remove_and_return(site):
    site.stop("m3", by=SIGKILL)
    site.wait(12)
    site.command("m1", "force-leave", "m3")
    site.wait(1)
    site.start("m3")


def test_forced_leave(compare):
    compare(remove_and_return)
