"""30% packet loss, 10% duplication, and heavy reordering (network_faults.py)."""

import time

import pytest

from agents import SERF

pytestmark = pytest.mark.unsanitized  # it mostly waits for protocol timers

STORM = {"loss": 30, "duplication": 10}
STORM_SECONDS = 15
OPTIONS = {"config": {"reconnect_interval": "5s"}}


def test_a_cluster_survives_heavy_packet_loss(cluster, kind):
    cluster.four(kind, **OPTIONS)
    cluster.network.storm(**STORM)
    time.sleep(STORM_SECONDS)
    cluster.network.heal()
    for agent in cluster.agents:  # every agent was affected
        assert agent.log_lines(r"memberlist: Failed (UDP )?ping: ")
    cluster.healthy_after()


@pytest.mark.parametrize("kind", ["ours", "mixed"], indirect=True)
def test_a_leave_during_heavy_packet_loss_is_not_a_failure(cluster, kind):
    first, *_ = cluster.four(kind, **OPTIONS)
    leaver = cluster.grow(first.program, "leaver", join=[first], **OPTIONS)
    cluster.network.storm(**STORM)
    assert leaver.interrupt() == 0
    cluster.gone["leaver"] = "left"
    cluster.network.heal()
    cluster.healthy_after()
    # HashiCorp Serf reports a failure if it loses every copy of the leave intent. Here, that happens to one of the two in
    # about 1% of the runs.
    reports = cluster.failures_logged("leaver")
    assert len(reports) <= 1 and all(report.startswith(f"{SERF.kind}-") for report in reports), reports
