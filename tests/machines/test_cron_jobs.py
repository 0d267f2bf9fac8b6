"""A job that is due every minute, under real cron and under a systemd timer at its default accuracy, goes through a deploy,
a reboot, a crash of its owner and a run by hand. The files are those of examples/jobs. It takes about eight minutes."""

import json
import time
from collections import Counter

import pytest

from agents import REPOSITORY, timeout_after, wait_until
from machine import booted, on_each
from walkthrough import ADDRESSES, Site

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

RUNS = "var/log/runs"
MAKE_REPORT = f"#!/bin/sh\necho $1 $(($2 / 60)) >>/{RUNS}\n"  # Its arguments are the job, and the time of the call.
TIMER_COMMAND = "sh -c 'exec serf run -if-owner timed -- make-report timed $$(date +%%s)'"


def example(name):
    return (REPOSITORY / "examples/jobs" / name).read_text("utf-8")


def schedule(machine, has_cron):
    machine.write("/usr/bin/make-report", MAKE_REPORT)
    machine.write("/etc/systemd/system/report.timer", example("report.timer").replace("OnCalendar=03:00", "OnCalendar=minutely"))
    machine.write("/etc/systemd/system/report.service", example("report.service") + f"ExecStart=\nExecStart={TIMER_COMMAND}\n")
    machine.must(f"sudo chmod +x /usr/bin/make-report && sudo useradd app && sudo install -m 666 /dev/null /{RUNS}")
    machine.must("sudo systemctl enable --now report.timer")
    if has_cron:
        machine.must("sudo apt install -y cron")
        line = example("report.cron").replace("0 3 * * *", "* * * * *").rstrip()
        machine.write("/etc/cron.d/report", line + " report $(date +\\%s)\n")


def runs(site):
    """Counts the runs by job and minute."""
    lines = [line.split() for machine in site.machines for line in (machine.root / RUNS).read_text("ascii").splitlines()]
    return Counter((job, int(minute)) for job, minute in lines)


def wait_next_minute(site):
    minute = int(time.time() // 60) + 1
    wait_until(lambda: ((seen := runs(site))["report", minute] and seen["timed", minute], seen), "both jobs have run again",
               timeout_after(120))
    return minute


def owners(site):
    jobs = json.loads(site.lb.run("sudo serf status -format=json").stdout)["cron_jobs"]
    names = {job["owner"] for job in jobs if job["name"] == "report"}
    return [web for web in site.webs if web.name in names]


def test_each_minute_has_one_run_through_a_deploy_a_reboot_a_crash_and_a_run_by_hand(tmp_path, private_network):
    with booted(ADDRESSES, tmp_path) as machines:
        site = Site(machines)
        site.follow_walkthrough(last="Start the load balancer")
        on_each(machines, lambda machine: schedule(machine, machine is not site.lb))
        first = wait_next_minute(site)

        time.sleep(57 - time.time() % 60 if time.time() % 60 < 57 else 0)  # so that the due time falls into the deploy
        site.lb.must("sudo serf deploy web v2")
        wait_next_minute(site)

        for is_graceful in True, False:
            owner, = owners(site)
            time.sleep(58 - time.time() % 60 if time.time() % 60 < 58 else 0)
            owner.power_off(graceful=is_graceful)
            if not is_graceful:
                wait_next_minute(site)
            owner.boot()
            site.lb.must("sudo serf wait -alive=3 && sudo serf wait -service=web -alive=2")
            wait_next_minute(site)

        other, = set(site.webs) - set(owners(site))
        other.must("sudo serf run -if-owner -service=web report -- make-report by-hand $(date +%s)")
        last = wait_next_minute(site)

        seen = runs(site)
        by_hand = {minute for job, minute in seen if job == "by-hand"}
        for minute in range(first, last + 1):
            assert seen["timed", minute] == 1, seen
            assert seen["report", minute] == 1 or (minute in by_hand and not seen["report", minute]), seen
        site.lb.wait("sudo serf status -all -check")
