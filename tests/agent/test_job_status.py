"""What `serf status` and the metrics of any member say about jobs."""

import contextlib
import json
import re

import pytest

from agents import timeout_after, wait_until
from diagnosis import findings, member, observer, wait_output
from http_api import Api
from http_endpoints import Http
from jobs import Watches
from web_page import HEADLINE, LEVEL, ROWS
from web_page import chromium_fixture, start_fixture  # noqa: F401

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


CARD = "[...document.querySelectorAll('#job-list .card > *')].map(line => line.textContent)"


def activities(web):
    return {dict(sample.labels)["state"]: sample.value for sample in web.page()["serf_job_members"].samples}


@pytest.mark.parametrize("option", ["-sticky=false", "-stop-timeout=10m"])
def test_a_handover_is_shown_as_it_happens(cluster, start, tmp_path, option):
    first, port, page = start()
    web, over = Http(first, port), tmp_path / "over"
    old, new = member(cluster, "db-2", first), member(cluster, "db-1", first)
    job = option, "backup", "--", "sh", "-c", f"trap 'until [ -e {over} ]; do sleep 0.1; done; exit' TERM; sleep 1000 & wait"
    with old.background("run", *job):
        page.wait(CARD, ["backup", "running on db-2", ""])
        with new.background("run", *job):
            try:
                page.wait(CARD, ["backup", "running on db-2", "1 on standby"])
                old.cli("maint", "-enable")
                page.wait(CARD, ["backup", "stopping on db-2", "waiting on db-1"])
                page.wait_texts("#rows .service", ["job backup stopping", "job backup waiting"])
                assert re.search(r"\n  backup +stopping on db-2; waiting on db-1\n", first.cli("status"))
                assert activities(web) == {"waiting": 1, "running": 0, "stopping": 1} and gauges(web) == (1, 0)
                wait_output(first, "db-2 began stopping backup", "history")
                assert "db-1 took over" not in wait_output(first, "db-1 began waiting for backup", "history")
            finally:
                over.touch()
            page.wait(CARD, ["backup", "running on db-1", "1 in maintenance"])
            assert activities(web) == {"running": 1}
            wait_output(first, r"(?s)db-2 gave up backup.*db-1 took over backup", "history")


@pytest.mark.slow
def test_a_runner_that_does_not_stop_is_a_warning_also_after_the_drain(cluster, start):
    first, _, page = start()
    with first.background("run", "backup", "--", "sh", "-c", "trap '' TERM; sleep 1000") as command:
        page.wait(CARD, ["backup", "running on first", ""])
        first.cli("maint", "-enable")
        with member(cluster, "db-1", first).background("run", "backup", "--", "sleep", "1000"):
            page.wait(CARD, ["backup", "stopping on first", "waiting on db-1"])
            first.cli("maint", "-disable")
            page.wait(f"[{LEVEL}, {HEADLINE}.split(' (since ')[0]]", ["warn", "Job backup is still stopping on first"])
            check = first.run("status", "-all", "-check")
            assert check.returncode == 1 and check.stdout.startswith("Job backup is still stopping on first (since ")
            command.kill()


def test_a_job_is_shown_by_its_name_although_its_tag_has_a_hash(cluster, start):
    first, _, page = start()
    runner, names = member(cluster, "db-1", first), ["db:backup", "reports/daily", "x" * 33]
    with runner.background("run", names[0], "--", "sleep", "1000"), runner.background("run", names[2], "--", "sleep", "1000"), \
            contextlib.closing(Api(runner).stand("reports%2Fdaily")):
        page.wait(CARD, [line for name in names for line in (name, "running on db-1", "")])
        for name in names:
            wait_output(first, f"took over {name}", "history")
            assert re.search(f"\n  {name} +running on db-1", first.cli("status"))
        assert "#" not in first.cli("history") + page.browser.evaluate("document.querySelector('main').innerText")
        assert sum(tag.startswith("job:#") for tag in runner.members()["db-1"]["tags"]) == 3
        page.click("#job-list .card")
        page.wait(ROWS, ["db-1"])
    wait_until(lambda: not runner.members()["db-1"]["tags"], "the names go with the jobs")


@pytest.mark.slow
def test_a_job_whose_service_fails_gets_that_as_its_cause(start):
    first, _, page = start(config={"services": {"web": {"port": 80, "check": "false"}}})
    with first.background("run", "-service=web", "backup", "--", "sleep", "1000"):
        page.wait(CARD, ["backup", "no runner", "service web is failing on its candidate"])
        found, = wait_until(lambda: [each for each in findings(first) if each["kind"] == "job-failing"], "a finding",
                            timeout_after(30))
        assert found["remedy"].startswith("Repair that service") and "force-leave" not in found["remedy"]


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
