"""The example that exports the Python client's counters to Prometheus."""

import sys

import pytest

import servers
from agents import wait_until

pytestmark = pytest.mark.unsanitized


def test_the_metrics_follow_the_cache_the_job_and_the_agent(deployment):
    def wait_metrics(*lines):
        wait_until(lambda: (set(lines) <= set((page := replica.request("GET", "/metrics")).splitlines()), page), f"{lines}")

    servers.require_modules("prometheus_client")
    deployment.write("app.py", servers.example("metrics.py"))
    deployment.variables["HOST"] = "127.0.0.1"
    replica, = deployment.start((sys.executable, "app.py"), count=1)
    replica.wait_listening()
    replica.agent.cli("event", "invalidate:pages", "home")
    wait_metrics("cserf_connected 1.0", 'cserf_cache_invalidations_total{cache="pages"} 1.0', "cserf_queued 0.0",
                 'cserf_job_running{name="consumer"} 1.0', 'cserf_job_starts_total{name="consumer"} 1.0')
    replica.agent.kill()
    wait_metrics("cserf_connected 0.0", 'cserf_job_running{name="consumer"} 0.0')
    replica.stop()
