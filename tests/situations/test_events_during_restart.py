"""A script sends a hundred events while a machine restarts."""

from observe import now

# A busy machine takes seconds to send fifty events, and an agent that is down for over three has really failed.
DOWN_SECONDS = 1


def burst(site):
    site.stop("m3")
    sent, restart_at = 0, now() + DOWN_SECONDS
    while sent < 50 and now() < restart_at:
        site.deploy("m2")
        sent += 1
    site.start("m3")
    for _ in range(100 - sent):
        site.deploy("m2")


def test_events_during_restart(compare):
    compare(burst, snapshots=True, burst=100)
