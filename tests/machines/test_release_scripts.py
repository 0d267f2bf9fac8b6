"""A deploy's way through one machine under systemd: the shipped handler, the release script's unit and our examples."""

import contextlib
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from agents import TIMEOUT_S, timeout_after, wait_until
from machine import booted, on_a_terminal
from steady_requests import HttpClient, SteadyRequests
from walkthrough import EXAMPLES

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

SERVICE = "sudo serf setup service -deploy=/srv/web/release web http://127.0.0.1:8000/"
DEPLOY = "sudo serf deploy -node=web-1 -min-healthy=0 -settle=1s web"
# It exits on SIGTERM, without finishing its requests.
APPLICATION = """import http.server, sys, time
class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        time.sleep(15 if self.path == "/export" else 0)
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()
    do_POST = do_GET
http.server.ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Page).serve_forever()
"""
# It holds a removal between its plan and its first change, until a release script has started.
PAUSING_SYSTEMCTL = """#!/bin/sh
if [ "$*" = "disable serf-deploy@web.socket" ]; then
    touch /srv/flag-planned
    timeout 60 sh -c 'until [ -e /srv/flag-started ]; do sleep 0.1; done'
fi
exec /bin/systemctl "$@"
"""


def set_script(machine, text):
    machine.must("sudo install -D /dev/stdin /srv/web/release", f"#!/bin/sh\n{text}\n")


@pytest.fixture(scope="module")
def machines(tmp_path_factory, private_network):
    with booted({"web-1": "10.0.0.1", "web-2": "10.0.0.2"}, tmp_path_factory.mktemp("machines")) as machines:
        for machine in machines:
            machine.must("sudo apt install -y ./cserf_*.deb python3 haproxy")
            machine.write("/srv/app.py", APPLICATION)
            machine.write("/etc/systemd/system/web.service", "[Service]\nExecStart=python3 /srv/app.py 0.0.0.0 8000\n")
        machines[1].must("sudo serf setup join", machines[0].must("sudo serf setup cluster"))
        yield machines


@pytest.fixture
def web(machines):
    for machine in machines:
        set_script(machine, "systemctl restart web")
        machine.must("sudo sh -ec 'rm -f /etc/serf/local.json /srv/flag-*; systemctl reload serf; systemctl start web'")
        machine.wait("curl -f http://127.0.0.1:8000/")
        machine.must(SERVICE)
    machines[0].must("sudo serf wait -service=web -alive=2")
    return machines[0]


def deploy(machine, version="v1", status=0, on_terminal=False):
    command = f"{DEPLOY} {version} 2>&1"
    done = machine.run(on_a_terminal(command) if on_terminal else command)
    print(done.stdout)
    assert done.returncode == status, machine.journal()
    return done.stdout


@pytest.mark.parametrize("option, cuts_requests", [("", False), ("-drain=7s", True)])
def test_a_deploy_waits_for_long_requests_up_to_its_limit(machines, web, option, cuts_requests):
    for machine in machines:
        machine.must(f"{SERVICE} {option}")
    machines[1].must("sudo serf setup proxy web")
    with contextlib.closing(HttpClient("10.0.0.2", 80, "/export")) as client, SteadyRequests(client, 2) as requests:
        wait_until(lambda: requests.sent > 12, "requests are in flight")
        printed = web.must("sudo serf deploy -settle=5s web v2 2>&1")
    print(printed, requests.errors(), "of", len(requests.results))
    assert bool(requests.errors()) == cuts_requests == ("still had connections" in printed)
    assert "was down" not in printed


def test_the_only_instance_says_that_its_wait_for_a_connection_was_downtime(machines, web):
    web.must(f"{SERVICE} -drain=9s")
    machines[1].must("sudo systemctl stop web")
    web.wait("sudo serf members -name=web-2 | grep failing")
    assert "was down" not in deploy(web)
    with socket.create_connection(("10.0.0.1", 8000)):
        printed = deploy(web)
    assert "web was down for" in printed and "-drain=5s" in printed
    web.must(f"{SERVICE} -drain=5s")
    with socket.create_connection(("10.0.0.1", 8000)):
        assert "Notice" not in deploy(web)


def test_a_script_that_drains_its_machine_for_a_reboot_is_not_taken_for_a_scale_in(machines, web):
    second = machines[1]
    set_script(second, "serf maint -enable -reason=terminating")
    with ThreadPoolExecutor() as pool:
        printed = pool.submit(web.must, "sudo serf deploy -settle=0s -timeout=2m web v2 2>&1 | tee progress")
        web.wait("grep 'Waiting for web-2, which is in maintenance' progress")
        second.power_off()
        second.boot()
        second.must("sudo systemctl start web")
        assert "Done: web-1, web-2\n" in printed.result()


@pytest.mark.parametrize("action, is_scale_in", [("reboot", False), ("poweroff", True)])
def test_only_a_machine_that_powers_off_in_its_turn_is_skipped(machines, web, action, is_scale_in):
    second = machines[1]
    set_script(second, f"systemctl {action}; sleep 60")
    try:
        done = web.run("sudo serf deploy -settle=0s web v3 2>&1")
        second.process.wait(TIMEOUT_S)  # With --keep-unit, systemd-nspawn also exits at a reboot.
    finally:
        second.power_off()
        second.boot()
    assert (done.returncode == 0, "Skipped: web-2" in done.stdout) == (is_scale_in, is_scale_in), done.stdout
    if is_scale_in:  # The machine is back after all, and stays out of discovery until it has the release.
        set_script(second, "systemctl restart web")
        second.wait("sudo serf status -all | grep 'missed a deploy'")
        second.must("sudo serf deploy -catch-up web")


@pytest.mark.parametrize("ending", ["", "trap '' TERM; sleep 8 >/dev/null 2>&1 &"], ids=["plain", "slow child"])
def test_an_interrupted_removal_waits_for_the_script_and_restores_deploys(web, ending):
    set_script(web, "touch /srv/flag-started\n"
                    "while systemctl is-active --quiet serf-deploy@web.socket; do sleep 0.1; done\n"
                    f"kill $(cat /srv/flag-pid); sleep 5\n{ending}")
    web.must("sudo install /dev/stdin /usr/local/sbin/systemctl", PAUSING_SYSTEMCTL)
    try:
        with ThreadPoolExecutor() as pool:
            removal = pool.submit(web.run, "sudo sh -c 'echo $$ >/srv/flag-pid; exec serf setup service -remove web'")
            web.wait("test -e /srv/flag-planned")
            deploy(web)
            assert "All changes have been undone" in removal.result().stderr
    finally:
        web.must("sudo rm /usr/local/sbin/systemctl")
    set_script(web, "true")
    deploy(web, "v2")


def test_setup_points_out_a_port_that_another_service_has(web):
    try:
        assert "the service web also has port 8000" in web.must("sudo serf setup service web-staging 8000")
        web.must("sudo serf setup service -remove web-staging")
        assert "Notice" not in web.must("sudo serf setup service web-staging 8001") + web.must(SERVICE)
    finally:
        web.must("sudo serf setup service -remove web-staging")


def test_a_failed_script_shows_its_last_lines_on_a_terminal_unless_output_is_hidden(web):
    set_script(web, r"seq 2000; printf '\033[2Jthere is no such release' >&2; exit 22")
    printed = deploy(web, status=1)
    assert "no such release" not in printed and "status 22" in printed and "journalctl" in printed
    printed = deploy(web, status=1, on_terminal=True)
    assert "| 2000\n" in printed and r"| \x1b[2Jthere is no such release" in printed and "status 22" in printed
    assert "\n1000\n" in web.must("sudo journalctl --sync; sudo journalctl --output=cat --unit=serf-deploy@web")
    web.write("/etc/serf/local.json", '{"hide_failed_query_output": true}')
    web.must("sudo systemctl reload serf")
    printed = deploy(web, status=1, on_terminal=True)
    assert "no such release" not in printed and "journalctl" in printed


def test_an_application_that_does_not_start_is_told_apart_from_a_failed_script(web):
    set_script(web, "systemctl stop web")
    web.must(f"{SERVICE} -wait=3s")
    printed = deploy(web, status=1)
    assert "script succeeded, but the application did not start" in printed and "refused" in printed


def test_a_loopback_listener_is_a_failure_and_with_strict_false_a_warning(web):
    web.must("sudo systemd-run python3 /srv/app.py 127.0.0.1 8001")
    web.wait("curl -f http://127.0.0.1:8001/")
    command = "sudo serf setup service api http://127.0.0.1:8001/"
    assert "api is declared, but not healthy" in web.must(command)
    printed = web.must(command + " -strict=false")
    assert "api is healthy" in printed and "only on 127.0.0.1" in printed
    web.must("sudo serf setup service -remove api")


def test_a_service_cannot_take_the_port_of_a_proxy(machines, web):
    machines[1].must("sudo serf setup proxy web")
    for arguments in ("http://127.0.0.1/", "80", "-port=80 true", "-strict tcp://127.0.0.1:80"):
        done = machines[1].run(f"sudo serf setup service web {arguments}")
        assert done.returncode == 1 and "proxy" in done.stderr and "Wrote" not in done.stdout, done


@pytest.mark.parametrize("fault", ["handler_timeout", "systemctl restart serf", "systemctl kill -s KILL serf"])
def test_an_instance_stays_drained_while_its_script_runs(machines, web, fault):
    set_script(web, "touch /srv/flag-begun; until [ -e /srv/flag-end ]; do sleep 0.2; done")
    if fault == "handler_timeout":
        web.write("/etc/serf/local.json", '{"handler_timeout": "15s"}')
        web.must("sudo systemctl reload serf")
    with ThreadPoolExecutor() as pool:
        rollout = pool.submit(deploy, web, status=1)
        web.wait("test -e /srv/flag-begun")
        if fault == "handler_timeout":
            assert "handler_timeout" in rollout.result()
        else:
            web.must(f"sudo {fault}")
        rollout.result()
    for machine in machines:
        machine.wait("sudo serf services -all web | grep 'web-1.*maint'", timeout_after(10))
    web.must("sudo touch /srv/flag-end && sudo serf wait -service=web -alive=2")


def test_a_script_whose_unit_is_killed_leaves_nothing_drained(web):
    set_script(web, "touch /srv/flag-begun; sleep 600")
    with subprocess.Popen(web.command(f"{DEPLOY} v1"), stdin=subprocess.DEVNULL) as rollout:
        web.wait("test -e /srv/flag-begun")
        web.must("sudo systemctl kill -s KILL serf-deploy@web")
        assert rollout.wait() == 1
    web.must("sudo serf wait -service=web -alive=2")


def test_a_process_that_the_script_starts_in_a_scope_can_keep_writing(web):
    set_script(web, "systemd-run --scope setsid --fork sh -c 'until [ -e /srv/flag-end ]; do sleep 1; done; echo late $((6*7))'")
    deploy(web)
    web.wait("systemctl is-active serf-deploy@web | grep inactive")
    web.wait("sudo touch /srv/flag-end; sudo journalctl --identifier=deploy-web | grep 'late 42'")


@pytest.mark.parametrize("mistake, repair", [("chown _cserf /etc/serf/deploy-web.conf", "chown root /etc/serf/deploy-web.conf"),
                                             ("chmod g+w /etc/serf", "chmod g-w /etc/serf")])
def test_a_deploy_refuses_options_that_others_than_root_can_change(web, mistake, repair):
    set_script(web, "touch /srv/flag-begun")
    web.must(f"sudo {mistake}")
    refusals = deploy(web, status=1), web.run("sudo serf setup request-deploy web v1").stderr
    web.must(f"sudo {repair} && test ! -e /srv/flag-begun")
    assert all("deploy-web.conf decides what root runs" in refusal for refusal in refusals), refusals
    deploy(web)


def test_the_podman_example_follows_a_tag_falls_back_on_its_copy_and_removes_old_images(web):
    web.must(f"sudo apt install -y busybox-static podman runc && sudo install {EXAMPLES}/podman /srv/web/release")
    # The machine is itself a container. It has no registry, so a pull imports an archive instead.
    web.write("/etc/containers/storage.conf",
              '[storage]\ndriver="vfs"\nrunroot="/run/containers"\ngraphroot="/var/lib/containers"\n')
    web.write("/etc/containers/containers.conf",
              '[containers]\nkeyring=false\ndefault_ulimits=["nofile=1024:1024", "nproc=4096:4096"]\npids_limit=0\n')
    web.must("sudo systemctl stop web; sudo install /dev/stdin /usr/local/bin/podman", """#!/bin/sh
        [ "$1" = pull ] || exec /usr/bin/podman "$@"
        /usr/bin/podman import --change 'CMD ["/busybox", "httpd", "-f", "-p", "8000"]' --change 'STOPSIGNAL 9' /srv/image "$3"
        """)
    for build, tag in enumerate(["v1", "v2", "v3", "v4", "v5", "latest", "latest", "latest"]):
        web.must(f"echo {build} >index.html && sudo tar cf /srv/image index.html -C /bin busybox")
        web.must(f"sudo serf setup request-deploy web {tag}")
        web.wait(f"curl -s http://127.0.0.1:8000/ | grep -x {build}")
    assert sorted(web.must("sudo podman images --format '{{.Tag}}'").split()) == ["<none>", "latest", "v2", "v3", "v4", "v5"]
    web.must("sudo rm /srv/image")
    assert "uses the copy that it has kept" in deploy(web, "v2")
    assert web.must("curl -s http://127.0.0.1:8000/") == "1\n"
    web.must("sudo podman rm --force web")
