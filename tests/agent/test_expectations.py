"""expect_services and expect_jobs with real agents. The unit tests of the diagnosis cover each cause of an outage."""

import json
import signal

import pytest

from agents import OURS, next_host, timeout_after, wait_until
from diagnosis import findings, member, wait_output
from http_endpoints import start

EXPECTED = {"expect_services": {"web": 2, "db": 1}, "expect_jobs": ["backup"]}


def gauge(web, name):
    """Returns {service or job: value}."""
    page = web.page()
    return {sample.labels[0][1]: sample.value for sample in page[name].samples} if name in page else {}


def wait_instances(web, expected):
    def matches():
        instances = gauge(web, "serf_service_instances")
        return instances == expected, instances
    wait_until(matches, f"the instances are {expected}")


@pytest.mark.reloads("expect_services", "expect_jobs")
def test_a_reload_replaces_the_guess_with_the_expectations_and_restores_it(cluster, tmp_path):
    def reload(settings):
        path.write_text(json.dumps(settings), "utf-8")
        first.process.send_signal(signal.SIGHUP)

    path = tmp_path / "expect.json"
    path.write_text("{}", "utf-8")
    first, web = start(cluster, f"-config-file={path}")
    old = member(cluster, "old-1", first, services={"old": 80})
    wait_instances(web, {"old": 1})
    old.leave()
    reload(EXPECTED)
    wait_instances(web, {"web": 2, "db": 1})
    assert gauge(web, "serf_service_healthy_instances") == {"web": 0, "db": 0}
    assert gauge(web, "serf_job_runners") == {"backup": 0}
    wait_output(first, r"\n  db +0 of 1 healthy; 1 missing\n(?s:.*)\n  backup +no runner; no member is a", "status")
    reload({"expect_services": {"web": 0}})
    first.wait_log("Invalid expect_services")
    assert gauge(web, "serf_service_instances") == {"web": 2, "db": 1}
    reload({"expect_services": {}})
    wait_instances(web, {})
    reload({})
    wait_instances(web, {"old": 1})


def test_the_expectations_apply_once_the_agent_has_joined(cluster):
    first, web = start(cluster, config={**EXPECTED, "retry_join": [next_host()]})
    assert not gauge(web, "serf_service_instances") and not gauge(web, "serf_job_runners")
    member(cluster, "web-1", first)
    wait_instances(web, {"web": 2, "db": 1})


@pytest.mark.slow
def test_what_no_agent_remembers_is_reported_until_it_runs(cluster):
    first, web = start(cluster, config=EXPECTED)
    member(cluster, "web-1", first, services={"web": 80})

    def reported():
        found = sorted((each["kind"], each.get("service", each.get("job")), each["urgent"]) for each in findings(first))
        return found == [("job-failing", "backup", True), ("service-down", "db", True),
                         ("service-failing", "web", False)], found
    wait_until(reported, "all three are reported", timeout_after(30))
    assert gauge(web, "serf_job_failing") == {"backup": 1}
    check = cluster.agent(OURS, "other", join=[first]).run("status", "-all", "-check")
    assert check.returncode == 2 and "; expected " in check.stdout
    member(cluster, "db-1", first, services={"web": 80, "db": 5432}, tags={"job:backup": "running:5"})
    wait_until(lambda: (not findings(first), findings(first)), "the findings end")
