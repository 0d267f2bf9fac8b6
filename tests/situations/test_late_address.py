"""A machine gets its address from DHCP only after its agent was started. The agent ends, and the service manager
starts it again."""

from scenario import LEFT


def start_early(site):
    site.add("m5")
    site.take_address("m5")
    site.start("m5")
    site.machines["m5"].agent.wait_exit()
    site.machines["m5"].becomes(LEFT)
    site.wait(1)
    site.give_address("m5")
    site.start("m5")


def test_late_address(compare):
    compare(start_early)
