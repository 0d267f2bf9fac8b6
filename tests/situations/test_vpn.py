"""One machine is behind a tunnel with a small MTU, which drops datagrams above 1,000 bytes."""

LARGE = "meta l4proto udp meta length > 1000"
# Whether a path check sends padded pings depends on how the burst is packed, and they can add half as much traffic again.
# So they are counted separately: usually 0 or 12. The rest is 43 to 62 kB, and the usual tolerance notices a doubling.
LARGE_DATAGRAMS_MAX = 32


def start_behind_tunnel(site):
    site.network.set_aside(LARGE)
    site.add("m5")
    site.firewall("m5", f"{LARGE} drop")
    site.start("m5")
    for _ in range(20):
        site.deploy("m2")
    site.wait(3)
    assert site.network.packets_set_aside() <= LARGE_DATAGRAMS_MAX


def test_vpn(compare):
    compare(start_behind_tunnel)
