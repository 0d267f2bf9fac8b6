"""A script sends a hundred events while a machine restarts."""


def burst(site):
    site.stop("m3")
    for _ in range(50):
        site.deploy("m2")
    site.start("m3")
    for _ in range(50):
        site.deploy("m2")


def test_events_during_restart(compare):
    compare(burst, snapshots=True, burst=100)
