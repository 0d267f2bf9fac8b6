"""The shipped alerts and the dashboard, with real agents and a real Prometheus: every outage fires an alert, and no
ordinary operation does."""

import json
import shutil
import subprocess
import time

import pytest

from agents import OURS, REPOSITORY, environment, wait_until
from prometheus_server import SETTLE_SECONDS, PrometheusServer
from rpc import RpcClient

pytestmark = pytest.mark.slow
SERVICES = {"monitor": [], "lb": ["lb"], "db-1": ["db"], "db-2": ["db"], "web-1": ["web"], "web-2": ["web"]}
HANDLER_QUEUE_EVENTS_MAX = 4096


@pytest.fixture
def machines(cluster, tmp_path):
    """{name: agent}. A service passes its check until the file SERVICE.broken exists."""
    if not shutil.which("prometheus"):
        pytest.skip("prometheus is not installed")
    agents = {name: cluster.prepare(OURS, name, "-http-addr=:7374", log_level="info", config={
        "snapshot_path": str(tmp_path / f"{name}.snapshot"),
        "services": {service: {"port": 80, "check": {"command": f"test ! -e {tmp_path}/{service}.broken",
                                                     "interval": "1s", "timeout": "10s"}} for service in services}})
              for name, services in SERVICES.items()}
    for agent in agents.values():
        agent.config["retry_join"] = [agents["monitor"].address, agents["db-1"].address]
        agent.start()
    cluster.wait_all_alive()
    return agents


@pytest.fixture
def prometheus(machines, tmp_path):
    server = PrometheusServer(tmp_path, machines["monitor"])
    try:
        server.wait_for("sum(up)", "", {None: len(machines)})
        yield server
    finally:
        server.stop()


def dashboard_queries():
    """{a panel's title: its queries}, with the variables as Grafana sets them outside Kubernetes."""
    dashboard = json.loads((REPOSITORY / "kubernetes/components/monitoring/dashboard.json").read_text("utf-8"))
    return {panel["title"]: [target["expr"].replace("$namespace", "").replace("$job", "cluster") for target in panel["targets"]]
            for panel in dashboard["panels"]}


def test_a_rolling_restart_and_planned_maintenance_fire_no_alert(cluster, machines, prometheus):
    for agent in machines.values():
        agent.interrupt()
        time.sleep(3)  # long enough to be scraped
        agent.spawn()
        wait_until(lambda agent=agent: agent.run("members").returncode == 0, f"{agent} answers")
        cluster.wait_all_alive()
    machines["lb"].cli("maint", "-enable")
    for name in ("db-1", "db-2"):
        machines[name].cli("maint", "-enable")
        machines[name].interrupt()
    time.sleep(SETTLE_SECONDS + 10)
    assert prometheus.query("up", "member") == dict.fromkeys(["monitor", "lb", "web-1", "web-2"], 1)
    assert not prometheus.fired()


def test_a_service_whose_machines_are_shut_down_fires_an_alert_and_shows_on_the_dashboard(machines, prometheus):
    panels = dashboard_queries()
    assert prometheus.query(panels["Agents scraped"][0], "") == {None: len(machines)}
    assert set(prometheus.query(panels["Memory (RSS)"][0], "agent")) == {f"{agent.host}:7374" for agent in machines.values()}
    for name in ("db-1", "db-2"):
        machines[name].interrupt()
    prometheus.wait_firing("SerfServiceDown", "service", "db")
    assert [prometheus.query(query, "service") for query in panels["Service instances"]] == [
        {"lb": 1, "db": 0, "web": 2}, {"lb": 1, "db": 2, "web": 2}]
    prometheus.wait_for(panels["Findings"][0], "kind", {"service-down": 1})
    for queries in panels.values():
        for query in queries:
            prometheus.query(query, "")  # An invalid query is an HTTP error.


def test_a_service_that_fails_its_checks_fires_an_alert_until_it_recovers(prometheus, tmp_path):
    (tmp_path / "db.broken").touch()
    prometheus.wait_firing("SerfServiceDown", "service", "db")
    (tmp_path / "db.broken").unlink()
    prometheus.wait_for("ALERTS", "alertname", {})


def test_crashed_machines_stay_targets_and_fire_alerts(machines, prometheus):
    for name in ("db-1", "db-2"):
        machines[name].kill()
    prometheus.wait_firing("SerfMembersFailed")
    prometheus.wait_firing("SerfServiceDown", "service", "db")
    assert set(prometheus.query("up == 0", "member")) == {"db-1", "db-2"}


def test_a_partition_fires_an_alert_that_ends_with_it(cluster, network, machines, prometheus):
    agents = list(machines.values())
    network.cut_both_ways(agents[:2], agents[2:])
    cluster.wait_failed(agents[2:], agents[:2])
    time.sleep(SETTLE_SECONDS)
    assert prometheus.query("sum(up)", "") == {None: len(machines)}
    prometheus.wait_firing("SerfClusterSplit")
    network.heal()
    cluster.healthy_after()
    prometheus.wait_for("ALERTS", "alertname", {})


def test_a_short_partition_is_not_taken_for_flapping_members(cluster, network, machines, prometheus):
    agents = list(machines.values())
    network.cut_both_ways(agents[:2], agents[2:])
    cluster.wait_failed(agents[2:], agents[:2])
    network.heal()
    agents[0].cli("join", agents[2].address)  # Only a return within a minute is a flap, and a reconnect may come later.
    cluster.healthy_after()
    prometheus.wait_for("max(serf_member_flaps_total) > bool 3", "", {None: 1})
    prometheus.wait_for("ALERTS", "alertname", {})
    assert "SerfMembersFlap" not in prometheus.fired()


def test_a_member_that_fails_repeatedly_fires_an_alert(cluster, machines, prometheus):
    for _ in range(3):
        assert "SerfMembersFlap" not in prometheus.fired()
        machines["web-1"].stop()
        cluster.wait_failed([machines["web-1"]], [machines["monitor"]])
        time.sleep(4)  # A shorter failure may not be counted.
        machines["web-1"].resume()
        cluster.healthy_after()
    prometheus.wait_firing("SerfMembersFlap")


@pytest.mark.parametrize("stop", ["kill", "interrupt"])
def test_the_loss_of_all_agents_fires_an_alert(machines, prometheus, stop):
    for agent in reversed(machines.values()):
        getattr(agent, stop)()
    prometheus.wait_firing("SerfAgentsDown")


def test_a_cluster_that_is_removed_with_its_targets_fires_no_alert(prometheus):
    prometheus.remove_targets()
    prometheus.wait_for("serf_build_info", "instance", {})
    time.sleep(SETTLE_SECONDS)
    assert not prometheus.fired()


def test_a_machine_that_stays_down_after_a_power_loss_fires_an_alert(machines, prometheus, tmp_path):
    wait_until(lambda: all("web-2" in (tmp_path / f"{name}.snapshot").read_text("utf-8") for name in machines),
               "all snapshots have the member")
    for agent in machines.values():
        agent.kill()
    for name in machines.keys() - {"web-2"}:
        machines[name].spawn()
    prometheus.wait_firing("SerfFinding", "kind", "missing")


def test_local_faults_fire_their_alerts(cluster, machines, prometheus, tmp_path):
    """A job that cannot start, a state file that cannot be written, and a handler that loses events."""
    job = subprocess.Popen([*machines["lb"].launcher, OURS.path, "watch", "-first", "-key=backup", "-run=/no/such/program"],
                           env=environment(), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        (tmp_path / "web-1.snapshot.maint").mkdir()
        assert machines["web-1"].run("maint", "-enable").returncode == 1
        worker = cluster.grow(OURS, "worker", "-http-addr=:7374", "-rpc-addr=0.0.0.0:7373", "-event-handler=user=sleep 20",
                              join=[machines["monitor"]], log_level="warn")
        with RpcClient(worker) as client:
            for _ in range(HANDLER_QUEUE_EVENTS_MAX + 100):
                wait_until(lambda: not client.ask("event", {"Name": "work", "Payload": b"", "Coalesce": False})[0],
                           "the event is accepted")
        prometheus.wait_firing("SerfEventsMissed", "kind", "events-dropped")
        worker.kill()
        prometheus.wait_firing("SerfFileUnsaved", "instance", f"{machines['web-1'].host}:7374")
        prometheus.wait_firing("SerfJobFailing", "name", "backup")
    finally:
        job.terminate()
        job.wait()
