"""Join retries spare a seed node that does not answer, unless its address may be a Kubernetes Service."""

import socket

import pytest

from agents import GOSSIP_PORT, OURS, next_host, wait_until


@pytest.mark.parametrize("variable, is_spared", [("", True), ("SERF_SERVICE_HOST", False), ("KUBERNETES_SERVICE_HOST", False)])
def test_a_fourth_request_goes_only_to_an_address_that_may_be_a_service(cluster, monkeypatch, variable, is_spared):
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    seed = next_host()
    with socket.create_server((seed, GOSSIP_PORT)):
        agent = cluster.prepare(OURS, None, f"-retry-join={seed}", profile="wan")  # for its long TCP timeout
        agent.variables = {variable: seed} if variable else {}
        agent.start()
        wait_until(lambda: len(agent.log_lines("Joining cluster")) >= 7, "it has made several attempts")
        assert bool(agent.log_lines("has not answered the earlier attempts")) == is_spared
        assert (len(agent.log_lines("Initiating push/pull")) <= 3) == is_spared
