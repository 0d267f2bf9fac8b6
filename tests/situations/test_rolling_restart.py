"""A new configuration is rolled out one machine at a time."""


def roll(site):
    for name in list(site.machines):
        site.restart(name)
        site.wait(1)


def test_rolling_restart(compare):
    compare(roll, snapshots=True)
