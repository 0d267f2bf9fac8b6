"""One machine is behind a tunnel with a small MTU, which drops datagrams above 1,000 bytes."""


def start_behind_tunnel(site):
    site.add("m5")
    site.firewall("m5", "meta l4proto udp meta length > 1000 drop")
    site.start("m5")
    for _ in range(20):
        site.deploy("m2")
    site.wait(3)


def test_vpn(compare):
    compare(start_behind_tunnel, faulty_paths=True, burst=20)
