"""The largest batch of a deploy succeeds, although its changes of tags give gossip a backlog of many seconds."""

import base64
import random

import pytest

from agents import OURS, RPC_PORT, TIMEOUT_S, next_host, wait_until

BATCH_MAX = 100
COMMIT = "3f786850e387550fdab836ed7e6dc881de23001b"


@pytest.mark.slow
def test_the_largest_batch_drains_and_deploys_with_full_tags(cluster, tmp_path):
    lb = cluster.agent(OURS, "lb", profile="lan")
    installed = tmp_path / "installed"
    for number in range(BATCH_MAX + 1):  # The first instance has its turn alone.
        host = next_host()
        drain = f"{OURS.path} maint -rpc-addr={host}:{RPC_PORT} -service=web -delay=1s -run='cat >>{installed}'"
        cluster.agent(OURS, f"web-{number}", host=host, profile="lan", config={
            "services": {"web": {"port": 8000, "check": "true"}}, "event_handlers": [f"query:deploy-web={drain}"],
            "tags": {"other": base64.b64encode(random.Random(number).randbytes(240)).decode()},
            "snapshot_path": str(tmp_path / f"web-{number}.snapshot"), "retry_join": [lb.address]})
    all_healthy = ("wait", "-service=web", f"-alive={BATCH_MAX + 1}", f"-timeout={TIMEOUT_S}s")
    lb.cli(*all_healthy)
    done = lb.run("deploy", f"-batch={BATCH_MAX}", "-settle=1s", "web", COMMIT, timeout=4 * TIMEOUT_S)
    assert done.returncode == 0, done.stdout + done.stderr
    assert installed.read_text().split() == [COMMIT] * (BATCH_MAX + 1)
    wait_until(lambda: lb.cli("members").count(":complete") == BATCH_MAX + 1, "every instance is marked")
    lb.cli(*all_healthy)
