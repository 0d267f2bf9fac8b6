"""What `serf status` and the metrics of any member say about jobs."""

import json

import pytest

from agents import timeout_after, wait_until
from diagnosis import findings, member, observer, wait_output
from jobs import Watches

BACKUP = ["-key=backup", "-delay=0"]


def gauges(web):
    """Returns the runners of the only job, and whether it is failing."""
    page = web.page()
    assert [dict(sample.labels) for sample in page["serf_job_runners"].samples] == [{"name": "backup"}]
    return page["serf_job_runners"].samples[0].value, page["serf_job_failing"].samples[0].value


def reported(agent):
    return [(found["kind"], found["job"], found["members"], found["urgent"]) for found in findings(agent)]


def test_status_and_metrics_show_where_a_job_runs_and_where_it_fails(cluster):
    first, web = observer(cluster)
    working, broken = member(cluster, "db-1", first), member(cluster, "db-2", first)
    with Watches() as watch:
        failing = watch(broken, *BACKUP, "-run=./not-installed")
        wait_output(first, r"\nJobs\n  backup +failing on db-2\n", "status")
        assert reported(first) == [("job-failing", "backup", ["db-2"], True)] and gauges(web) == (1, 1)
        watch(working, *BACKUP, "-run=sleep 100")
        wait_output(first, r"\n  backup +running on db-1; failing on db-2\n", "status")
        assert reported(first) == [("job-failing", "backup", ["db-2"], False)] and gauges(web) == (1, 1)
        check = first.run("status", "-all", "-check")
        assert check.returncode != 0 and "Job backup keeps failing on db-2" in check.stdout
        failing.process.terminate()
        wait_output(first, r"\n  backup +running on db-1\n", "status")
        assert reported(first) == [] and gauges(web) == (1, 0)
        job, = json.loads(first.cli("status", "-format=json"))["jobs"]
        assert (job["name"], job["state"], job["runners"], job["candidates"]) == ("backup", "running", ["db-1"], 1)


@pytest.mark.slow
def test_a_job_that_runs_nowhere_is_reported(cluster):
    first, web = observer(cluster)
    with Watches() as watch:
        watch(member(cluster, "db-1", first), *BACKUP, "-alive=3", "-run=sleep 100")
        wait_output(first, r"\n  backup +no runner; 1 candidate is waiting\n", "status")
        wait_until(lambda: findings(first), "a finding", timeout_after(30))
        assert reported(first) == [("job-failing", "backup", ["db-1"], True)] and gauges(web) == (0, 1)


@pytest.mark.slow
def test_a_job_that_waits_for_its_lease_is_not_shown_as_running(cluster):
    first, web = observer(cluster)
    with Watches() as watch:
        waiting = watch(member(cluster, "db-1", first), *BACKUP, "-alive=2", "-stop-timeout=1h", "-run=sleep 100")
        waiting.wait_error("no other member can have the lease")
        wait_until(lambda: first.members()["db-1"]["tags"].get("job:backup") == "running:3600:waiting", "it says so", 60)
        wait_output(first, r"\n  backup +no runner; 1 candidate is waiting\n", "status")
        assert gauges(web)[0] == 0
