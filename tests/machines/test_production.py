"""Follows docs/production.md on three Debian machines under systemd, with the package from `make deb`, and then puts
that cluster through restarts, bad releases, a power cut and the recipes of other pages.
tools/debian-root prepares the machines, so no network is needed."""

import re
import shlex
import subprocess

import pytest

from agents import REPOSITORY, timeout_after, wait_until
from machine import booted, on_each
from manual import code_block
from walkthrough import ADDRESSES, Site, copy_example, no_request_fails, passage

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

SOCKET_FOR_GROUP = "[Service]\nExecStartPost=chmod g+rw /var/lib/serf/rpc.sock\n"
DEPLOY = code_block("production.md", "serf deploy").splitlines()[0].removeprefix("$ ")


def example(name):
    return (REPOSITORY / "examples" / name).read_text("utf-8")


class MonitoredSite(Site):
    def deploy(self, version="v2"):
        return self.lb.run(DEPLOY.replace("v2", version) + " 2>&1")

    def query(self, expression):
        return self.lb.run(f"promtool query instant http://localhost:9090 '{expression}'").stdout.strip()

    def wait_alert(self, labels):
        wait_until(lambda: (self.query(f"ALERTS{{{labels}}}"), self.query('{__name__=~"ALERTS|up|serf_service_.*"}')),
                   f"there is an alert with {labels}", timeout_after(60))

    def wait_healthy(self):
        self.lb.must("sudo serf wait -tag 'job:backup=running.*'")
        super().wait_healthy()


@pytest.fixture(scope="module")
def site(tmp_path_factory, private_network):
    """The cluster of the walkthrough, with the additions that it links to. Each test leaves it healthy."""
    with booted(ADDRESSES, tmp_path_factory.mktemp("machines")) as machines:
        site = MonitoredSite(machines)
        site.follow_walkthrough(last="Start the load balancer")
        with no_request_fails():
            site.follow(passage("production.md", "Deploy"))
        site.key = site.lb.must("sudo cat /var/lib/serf/keyring.json").split('"')[1]
        for web in site.webs:
            web.write("/etc/serf/local.json", '{"tags": {"zone": "a"}}')
            web.write("/etc/systemd/system/serf.service.d/socket.conf", SOCKET_FOR_GROUP)
            web.must("sudo adduser admin _cserf && sudo systemctl daemon-reload && sudo systemctl restart serf")
            site.type(web, code_block("http-api.md", "setup access"))
        for web in site.webs:
            web.write("/etc/systemd/system/backup.service", example("jobs/backup.service"))
            web.must("sudo systemctl enable --now backup")
        for machine in machines:
            copy_example(machine, "prometheus")
        site.follow(passage("../examples/prometheus/README.md", "Set up alerts"))
        yield site


def test_the_cluster_is_encrypted_and_closed_to_ordinary_users(site):
    site.wait_healthy()
    assert re.search(rf"{re.escape(site.key)} +\[3/3\]", site.lb.must("sudo serf keys -list"))
    for machine in site.machines:
        assert machine.must("stat -c %U /proc/$(systemctl show --value -p MainPID serf)") == "_cserf\n"
        assert "Warning" not in machine.journal()
    denied = site.lb.run("serf members")
    assert denied.returncode == 1 and "sudo" in denied.stderr


def test_the_deploy_has_run_once_on_each_machine_from_inside_the_sandbox(site):
    site.wait_versions("v2", "v2")
    for web in site.webs:
        assert web.must("sudo journalctl --output=cat --unit=serf-deploy@web").count("Running /srv/web/release v2") == 1
        assert web.must("grep NoNewPrivs /proc/$(systemctl show --value -p MainPID serf)/status") == "NoNewPrivs:\t1\n"
        assert web.run("sudo -u _cserf systemctl stop web").returncode != 0
        for user in "nobody", "www-data":
            assert "Permission denied" in web.run(f"sudo -u {user} serf setup request-deploy web v1").stderr


def test_a_reboot_fails_no_request_and_keeps_the_version(site):
    with no_request_fails():
        for web in site.webs:
            web.power_off()
            web.boot()
            site.wait_healthy()
    for machine in site.machines:
        machine.wait("sudo serf status | grep 'version v2 on 2 instances'")


def test_the_rollback_of_the_walkthrough_fails_no_request(site):
    with no_request_fails():
        site.follow(passage("production.md", "Roll back"))
        site.wait_versions("v1", "v1")
        site.lb.must("sudo serf deploy -settle=1s web v2")
    site.wait_healthy()


@pytest.mark.parametrize("command, reason", [
    ("deploy web v404", "on web-1: sudo journalctl -eu serf-deploy@web"),
    ("query -service=web -rolling deploy-web 'v1; reboot'", "invalid version"),
    ("query -service=web -until-complete deploy-web v1", "not part of a rollout")])
def test_a_version_that_is_missing_malformed_or_sent_to_all_at_once_changes_nothing(site, command, reason):
    with no_request_fails():
        done = site.lb.run(f"sudo serf {command} 2>&1")
        assert done.returncode == 1 and reason in done.stdout, done
        site.wait_versions("v2", "v2")
        site.wait_healthy()


def test_restarting_each_agent_fails_no_request_and_fires_no_alert(site):
    # If Prometheus has had time to scrape the targets of Debian's configuration, their samples stay for five minutes.
    wait_until(lambda: ("=> 3 @" in site.query('sum(up{job="serf"})'), site.query("up")), "Prometheus scrapes the agents")
    with no_request_fails():
        for machine in site.machines:
            machine.must("sudo systemctl restart serf")
            site.wait_healthy()
    assert "=> 0 @" in site.query('count(max_over_time(ALERTS{alertstate="firing"}[1h])) or vector(0)')


def test_reloading_the_proxy_and_stopping_every_agent_fails_no_request(site):
    with no_request_fails():
        site.lb.must("sudo systemctl reload serf-proxy@web")
        for machine in site.machines[::-1]:
            machine.must("sudo systemctl stop serf")
        site.lb.must("sudo systemctl restart serf-proxy-render@web")
    with no_request_fails():
        for machine in site.machines:
            machine.must("sudo systemctl start serf")
        site.wait_healthy()


def test_an_application_and_the_agents_group_have_access_after_each_restart_of_the_agent(site):
    site.webs[0].must("sudo systemctl restart serf")
    assert "web-1" in site.webs[0].must("sudo -u www-data serf members")
    assert site.key in site.webs[0].must("serf keys -list")
    site.wait_healthy()


# Both pass the check that follows the restart.
BAD_RELEASES = {
    "v3": """import time
started = time.monotonic()
def application(environ, start_response):
    start_response("200 OK" if time.monotonic() < started + 4 else "500 Internal Server Error", [])
    return [b"v3"]
""",
    "v4": """import os, signal, threading
crash = threading.Timer(12, os.killpg, [0, signal.SIGKILL])
crash.daemon = True
crash.start()
def application(environ, start_response):
    start_response("200 OK", [])
    return [b"v4"]
""",
}


@pytest.mark.parametrize("version, previous", [("v3", "v1"), ("v4", "v2")], ids=["fails late", "crashes late"])
def test_a_bad_release_stops_at_one_instance_even_if_retried_and_can_be_rolled_back(site, version, previous):
    for web in site.webs:
        web.write(f"/srv/web/releases/{version}/app.py", BAD_RELEASES[version])
    for _ in range(2):
        done = site.deploy(version)
        assert done.returncode == 1 and "Failed: web-1\nUntouched: web-2\n" in done.stdout, done
        assert site.webs[1].must("readlink /srv/web/current").strip() != f"releases/{version}"
    done = site.deploy(previous)
    assert done.returncode == 0 and "Done: web-1, web-2" in done.stdout, done
    site.wait_versions(previous, previous)
    site.wait_healthy()


def test_the_rolling_reboot_of_the_examples_fails_no_request(site):
    page = "../examples/rolling-reboot/README.md"
    for web in site.webs:
        copy_example(web, "rolling-reboot")
    site.follow(passage(page, "Install the handler"))
    command = site.lb.command(code_block(page, "15m reboot").splitlines()[0].removeprefix("$ "))
    with no_request_fails(), subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as rollout:
        for web in site.webs:  # systemd-nspawn exits for a reboot, and expects to be started again.
            web.process.wait(timeout_after(30))
            web.power_off()
            web.boot()
        printed = rollout.stdout.read()
        assert rollout.wait() == 0 and "web-1, which is in maintenance" in printed, printed
    site.wait_healthy()


@pytest.mark.parametrize("scope", ["-service=web", ""], ids=["service", "machine"])
def test_the_deploy_keeps_an_operators_drain_and_the_last_healthy_instance(site, scope):
    with no_request_fails():
        site.webs[1].must(f"sudo serf maint -enable {scope}")
        site.wait_serving("web-1")
        done = site.deploy()
        assert done.returncode == 1 and "Skipped web-2" in done.stdout and "web-1 is the last healthy" in done.stdout, done
        site.webs[1].must("sudo -u _cserf SERF_ROLLOUT=1 serf setup handle-deploy web", "v2")
        site.wait_states("passing", "maint")
        site.webs[1].must(f"sudo serf maint -disable {scope}")
        site.wait_healthy()


@pytest.mark.parametrize("interrupted", ["command", "agent"])
def test_an_interrupted_rollout_leaves_nothing_drained_and_can_be_repeated(site, interrupted):
    script = f"echo $$; exec {DEPLOY}"
    with no_request_fails():
        with subprocess.Popen(site.lb.command(script), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as rollout:
            pid = int(rollout.stdout.readline())
            site.wait_states("maint", "passing")
            if interrupted == "command":
                site.lb.must(f"sudo setsid --wait kill -INT {pid}")  # sudo relays no signal from its own process group
            else:
                site.webs[0].must("sudo systemctl restart serf")
            assert "web-2" not in rollout.stdout.read() and rollout.wait() == 1
        site.wait_healthy()
        done = site.deploy()
        assert done.returncode == 0 and "web-2 is healthy" in done.stdout, done
        site.wait_healthy()


def test_the_cron_line_of_the_manual_runs_its_job_once_as_the_application(site):
    *variables, line = re.findall(r"(?m)^[^#].*", example("jobs/report.cron"))
    user, command = line.split(maxsplit=6)[5:]
    for web in site.webs:
        web.write("/usr/bin/make-report", "#!/bin/sh\nid -un\n")
        web.must("sudo chmod +x /usr/bin/make-report && sudo useradd app")
    for web in site.webs:
        web.must("sudo serf wait -service=web -alive=2")
    cron = shlex.join(["sudo", "-u", user, "env", "-i", "PATH=/usr/bin:/bin", *variables, "sh", "-c", command])
    assert sorted(on_each(site.webs, lambda web: web.must(cron))) == ["", "app\n"]


def test_the_upgrade_steps_leave_no_process_with_the_old_binary(site):
    steps = code_block("upgrading.md", "try-restart").replace("install ./dist/", "install --reinstall -y ./")
    with no_request_fails():
        for machine in site.machines:
            site.type(machine, steps.replace("systemctl try-restart backup", "true") if machine is site.lb else steps)
            programs = machine.run("sudo sh -c 'readlink /proc/[0-9]*/exe'").stdout
            assert programs.count("/usr/bin/serf\n") >= 2 and "/usr/bin/serf (deleted)" not in programs, programs
            site.wait_healthy()


def test_the_key_rotation_of_the_manual_keeps_the_keys_out_of_the_journal(site):
    shell, *commands = (line[2:] for line in code_block("encryption.md", "keys -install").splitlines())
    site.lb.must("\n".join([f"SHELL=/bin/bash {shell} <<'EOF'", "set -eo pipefail", *commands, "EOF"]))
    key, = re.findall(r"(\S+) +\[3/3\]", site.lb.must("sudo serf keys -list"))
    assert key != site.key
    for machine in site.machines:
        journal = machine.must("sudo journalctl --no-pager")
        assert "COMMAND=" in journal and key not in journal and site.key not in journal
    site.key = key


def test_an_outage_fires_the_alert_and_the_servers_return(site):
    for web in site.webs:
        web.must("sudo systemctl stop web")
    site.wait_alert('alertname="SerfServiceDown", service="web", alertstate="firing"')
    for web in site.webs:
        web.must("sudo systemctl start web")
    site.wait_healthy()
    wait_until(lambda: not site.query('ALERTS{service="web"}'), "the alert resolves")


def test_an_invalid_configuration_fails_the_reload_and_changes_nothing(site):
    web = site.webs[0]
    web.write("/etc/serf/consul.json", '{"service": {"name": "api"}}')
    done = web.run("sudo systemctl reload serf")
    web.must("sudo rm /etc/serf/consul.json")
    assert done.returncode != 0 and "has invalid keys: service" in web.journal()
    site.wait_healthy()


def test_a_crashed_machine_leaves_the_load_balancer_and_returns_by_itself(site):
    with no_request_fails() as requests:
        with requests.paused():
            site.webs[1].power_off(graceful=False)
        site.wait_serving("web-1")
        assert site.lb.run("sudo serf status -all -check").returncode != 0
        site.webs[1].boot()
        site.wait_healthy()


def test_a_dead_machine_can_be_pruned_as_the_manual_says_and_replaced_under_its_name(site):
    site.webs[1].power_off(graceful=False)
    site.wait_states("passing", "down")
    site.type(site.lb, code_block("maintenance.md", "xargs"))
    wait_until(lambda: "web-2" not in site.webs[0].must("sudo serf members"), "web-2 is gone from the other member too")
    (site.webs[1].root / "var/lib/serf/snapshot").unlink()
    site.webs[1].boot()
    site.wait_healthy()


def test_the_site_returns_after_all_machines_were_shut_down(site):
    for machine in site.machines:
        machine.power_off()
    for machine in site.machines:
        machine.boot()
    site.wait_healthy()


def test_what_does_not_return_from_a_patch_night_stays_an_outage(site):
    """web-2 stays off, and web-1 comes back without its service's file and its job. No agent remembers either."""
    web = site.webs[0]
    wait_until(lambda: "=> 6 @" in site.query('sum(serf_service_healthy_instances{service="web"})'),
               "Prometheus has three healthy views")
    web.must("sudo mv /etc/serf/service-web.json /root && sudo systemctl disable backup")
    for machine in site.machines[::-1]:  # The others see web-2 leave, and so do not miss it.
        machine.power_off()
    site.lb.boot()
    web.boot()
    site.wait_alert('alertname="SerfServiceDown", service="web", alertstate="firing"')
    site.wait_alert('alertname="SerfJobFailing", name="backup"')
    assert site.lb.run("sudo serf status -all -check").returncode == 2
    web.must("sudo mv /root/service-web.json /etc/serf && sudo systemctl reload serf && sudo systemctl enable --now backup")

    def is_a_warning():
        done = site.lb.run("sudo serf status -check")
        return done.returncode == 1 and "Service web has 1 healthy instance; expected 2" in done.stdout, done.stdout
    wait_until(is_a_warning, "only the second instance is missing")
    site.webs[1].boot()
    site.wait_healthy()  # web-1 has missed no deploy, and has kept its stamp.
    assert "Nothing to catch up" in site.lb.must("sudo serf deploy -catch-up web 2>&1")


def test_the_example_drop_in_allows_dns_on_port_53(site):
    drop_in = (REPOSITORY / "examples/dns/port-53.conf").read_text("utf-8")
    site.lb.write("/etc/serf/dns.json", '{"dns_addr": "10.0.0.1:53"}')
    assert site.lb.run("sudo systemctl restart serf").returncode != 0
    assert "AmbientCapabilities=CAP_NET_BIND_SERVICE" in site.lb.journal()
    site.lb.write("/etc/systemd/system/serf.service.d/override.conf", drop_in)
    site.lb.must("sudo systemctl daemon-reload && sudo systemctl restart serf")
    site.wait_healthy()
    site.webs[0].write("/etc/resolv.conf", "nameserver 10.0.0.1\n")
    assert "10.0.0.3" in site.webs[0].must("getent ahostsv4 web.service.serf")
