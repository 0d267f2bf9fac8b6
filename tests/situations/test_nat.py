"""One machine is behind a router that forwards the gossip port, but not for the machine itself (no hairpinning)."""

from agents import OURS


def start_behind_nat(site):
    site.add("m5")
    site.put_behind_nat("m5")
    site.start("m5", flags=[f"-advertise={site.machines['m5'].host}"])
    site.wait_until_right()
    site.wait(3)
    if site.program == OURS:  # a Serf agent never gets its own ack there
        assert "Ack from 'm5'" in site.machines["m5"].agent.cli("query", "-node=m5", "-until-acks", "-timeout=1m", "ping")


def test_nat_without_hairpinning(compare):
    compare(start_behind_nat)
