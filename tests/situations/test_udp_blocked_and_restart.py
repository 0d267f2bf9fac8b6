"""A firewall lets no datagrams in, and the agent is restarted."""

from signal import SIGKILL


def block_and_restart(site):
    site.firewall("m3", "meta l4proto udp drop")
    site.restart("m3", by=SIGKILL, after=2.5)


def test_udp_blocked_and_restart(compare):
    compare(block_and_restart)
