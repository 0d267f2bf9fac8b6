"""Every instance of several services meets a random fate. Exactly the services that are left without a healthy instance,
unintentionally, must be reported. OUTAGE_SEED selects other fates."""

import os
import time
from random import Random

import pytest

from agents import OURS
from diagnosis import wait_output
from outage_checker import HTTP_PORT, OutageChecker, missing_tools

SERVICES = ("api", "cache", "db", "mail", "queue", "search", "web")
HARMLESS = ("keeps running", "restarts")
INTENDED = ("is drained", "is drained and leaves")
UNINTENDED = ("fails its check", "fails its health check", "goes on standby", "crashes", "leaves")


def start_instance(cluster, directory, name, service, seed):
    def check(fault, **more):
        return {"command": f"test ! -e {directory}/{name}.{fault}", "interval": "1s", "timeout": "30s", **more}
    checks = {"up": check("check"), "role": check("standby", discovery_only=True)}
    agent = cluster.prepare(OURS, name, profile="local", config={
        "retry_join": [seed.address], "checks": {"health": check("health")}, "services": {service: {"checks": checks}}})
    agent.extra.append(f"-http-addr={agent.host}:{HTTP_PORT}")
    return agent.start()


def apply_fate(agent, fate, directory):
    faults = {"fails its check": "check", "fails its health check": "health", "goes on standby": "standby"}
    if fate in faults:
        (directory / f"{agent.name}.{faults[fate]}").touch()
    if fate in INTENDED:
        agent.cli("maint", "-enable")
    if fate.endswith("leaves") or fate == "restarts":
        agent.interrupt()
    if fate == "restarts":
        agent.start()
    if fate == "crashes":
        agent.kill()


def draw_fates(rng):
    """Returns the fates of each service's instances. Most services lose all of them, and every fate occurs."""
    pool = [*HARMLESS, *INTENDED, *UNINTENDED, *rng.choices(INTENDED + UNINTENDED, k=3)]
    rng.shuffle(pool)
    return {service: pool[place::len(SERVICES)] for place, service in enumerate(SERVICES)}


@pytest.mark.slow
def test_exactly_the_services_that_are_down_unintentionally_are_reported_within_a_minute(cluster, tmp_path):
    if missing_tools():
        pytest.skip(f"not installed: {', '.join(missing_tools())}")
    fates = draw_fates(Random(int(os.environ.get("OUTAGE_SEED", "1"))))
    print(fates)
    monitor = cluster.prepare(OURS, "monitor", profile="local")
    monitor.extra.append(f"-http-addr={monitor.host}:{HTTP_PORT}")
    monitor.start()
    instances = {start_instance(cluster, tmp_path, f"{service}-{number}", service, monitor): fate
                 for service in SERVICES for number, fate in enumerate(fates[service])}
    observers = [monitor, *(agent for agent, fate in instances.items() if fate == "keeps running")]
    for agent in observers:
        wait_output(agent, rf"(?s)(  (\d) of \2 healthy.*){{{len(SERVICES)}}}", "status")
    with OutageChecker(tmp_path / "checker", observers) as checker:
        for agent, fate in instances.items():
            apply_fate(agent, fate, tmp_path)
        checker.assert_reported({service for service, met in fates.items()
                                 if not set(met) & set(HARMLESS) and set(met) & set(UNINTENDED)}, time.monotonic())
