"""A container crashes soon after each start, and is restarted with backoff."""

from signal import SIGKILL


def crash_loop(site):
    for pause in (0.5, 1, 2, 2.5):
        site.restart("m3", by=SIGKILL, after=pause)
        site.wait(1)


def test_crash_loop(compare):
    compare(crash_loop)
