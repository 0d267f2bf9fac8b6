"""`serf render` keeps a file in sync with the member list. The example templates are tried with the real
programs that read them."""

import http.server
import json
import os
import re
import shutil
import signal
import subprocess
import threading
import urllib.request

import pytest
import yaml

from agents import (BOTH, OURS, REPOSITORY, SERF, TIMEOUT_S, environment, listening, next_host, next_port, run, timeout_after,
                    wait_until)
from nginx import without_privileges
from prometheus_server import PrometheusServer
from proxies import nginx_check

EXAMPLES = {path.name: path.read_text("utf-8") for directory in ("", "render/", "load-balancers/")
            for path in REPOSITORY.glob(f"examples/{directory}*.tmpl")}

WEB = "-tag=svc:web=80:passing"
EVIL = 'a","b":"\\\n'


class Render:
    """A running `serf render`."""

    def __init__(self, agent, template, path, *flags):
        self.path, self.log = path, agent.cluster.new_path("render", ".out")
        with open(self.log, "wb") as out:
            self.process = agent.background("render", "-interval=100ms", *flags, template, path, stdout=out,
                                            stderr=subprocess.STDOUT)

    def wait(self, text):
        def same():
            found = self.path.read_text("utf-8") if self.path.exists() else None
            return found == text, f"{found}\n{self.log.read_text('utf-8')}"
        wait_until(same, f"the file is {text!r}")

    def wait_log(self, words):
        wait_until(lambda: (words in self.log.read_text("utf-8"), self.log.read_text("utf-8")), f"it says {words}")

    def stop(self):
        self.process.terminate()
        return self.process.wait(TIMEOUT_S)


@pytest.fixture
def agent(cluster):
    return cluster.agent(OURS, "web-1", WEB, profile="local")


@pytest.fixture
def names(tmp_path):
    """A template that lists the live members."""
    path = tmp_path / "names.tmpl"
    path.write_text("{{each}}\n{{name}}\n{{end}}\n", encoding="ascii")
    return path


@pytest.mark.sanitized_in_ci
def test_the_file_follows_the_members_and_a_command_runs_after_each_change(cluster, agent, names,
                                                                           tmp_path):
    runs = tmp_path / "runs"
    render = Render(agent, names, tmp_path / "names", f'-run=echo "$1" >> {runs}')
    render.wait("web-1\n")
    other = cluster.agent(OURS, "web-2", profile="local", join=[agent])
    render.wait("web-1\nweb-2\n")
    agent.cli("tags", "-set=a=b")  # a change that the file does not show
    other.leave()
    render.wait("web-1\n")
    wait_until(lambda: len(runs.read_text("utf-8").splitlines()) == 3, "three changes")
    assert set(runs.read_text("utf-8").splitlines()) == {str(tmp_path / "names")}
    assert render.stop() == 0


def test_a_command_that_failed_runs_again_though_the_file_stays_the_same(cluster, agent, names, tmp_path):
    runs = tmp_path / "runs"
    render = Render(agent, names, tmp_path / "names", f'-run=echo run >> {runs}; [ -e {tmp_path}/repaired ]')
    wait_until(lambda: runs.exists() and runs.read_text() == "run\n", "the command fails")
    (tmp_path / "repaired").touch()
    agent.cli("tags", "-set=unused=1")
    wait_until(lambda: runs.read_text() == "run\n" * 2, "it runs again")
    cluster.agent(OURS, "web-2", profile="local", join=[agent])
    wait_until(lambda: runs.read_text() == "run\n" * 3, "it runs for the next change only")
    render.stop()


def test_the_interval_counts_from_the_start_of_an_update(agent, tmp_path):
    template, times = tmp_path / "template", tmp_path / "times"
    template.write_text("{{each}}{{tag.round}}{{end}}")
    # Each reload causes the next change. The second one lasts as long as the interval.
    render = Render(agent, template, tmp_path / "round", "-interval=3s", f"""-run=
        {OURS.path} tags -rpc-addr={agent.rpc_address} -set=round=x$(cat "$1")
        [ "$(cat "$1")" != x ] || sleep 3
        echo $(stat -c %.3Y "$1") $(date +%s.%N) >>{times}""")
    wait_until(lambda: times.exists() and times.read_text().count("\n") >= 3, "three updates", timeout_after(6))
    render.stop()
    _, (_, slow_reload_ended), (written, _) = (map(float, line.split()) for line in times.read_text().splitlines()[:3])
    assert written - slow_reload_ended < 2.9, "a whole interval has followed the slow reload"


def test_a_change_waits_for_the_interval_after_a_quick_reload(agent, tmp_path):
    template = tmp_path / "template"
    template.write_text("{{each}}round {{tag.round}}{{end}}")
    slow, quick = (Render(agent, template, tmp_path / interval, f"-interval={interval}") for interval in ("1h", "100ms"))
    for render in slow, quick:
        render.wait("round ")
    for number in 1, 2:
        agent.cli("tags", f"-set=round={number}")
        quick.wait(f"round {number}")
    assert slow.path.read_text() == "round "


def test_a_file_that_fails_the_check_does_not_replace_the_old_one(cluster, agent, names, tmp_path):
    render = Render(agent, names, tmp_path / "names", '-check=! grep bad "$1"')
    render.wait("web-1\n")
    bad = cluster.agent(OURS, "bad", profile="local", join=[agent])
    wait_until(lambda: "the new contents were refused" in render.log.read_text("utf-8"),
               "the refusal is said")
    assert (tmp_path / "names").read_text("utf-8") == "web-1\n"
    bad.leave()
    cluster.agent(OURS, "good", profile="local", join=[agent])
    render.wait("good\nweb-1\n")
    assert render.stop() == 0
    assert sorted(path.name for path in tmp_path.glob(".*")) == []


def test_the_file_outlives_an_agent_that_restarts(cluster, agent, names, tmp_path):
    other = cluster.agent(OURS, "web-2", profile="local", join=[agent])
    render = Render(agent, names, tmp_path / "names", "-alive=2")
    render.wait("web-1\nweb-2\n")
    agent.kill()
    wait_until(lambda: "until the agent answers" in render.log.read_text("utf-8"),
               "the lost agent is said")
    other.leave()
    agent.start()  # alone: fewer than two are alive
    wait_until(lambda: "members alive: 1, required by -alive: 2" in render.log.read_text("utf-8"),
               "too few members are said")
    assert (tmp_path / "names").read_text("utf-8") == "web-1\nweb-2\n"
    assert render.stop() == 0


def render_once(agent, tmp_path, name, *flags):
    """Renders an example once and returns the file."""
    template, path = tmp_path / f"{name}.tmpl", tmp_path / name
    template.write_text(EXAMPLES[f"{name}.tmpl"], encoding="utf-8")
    done = run(OURS, "render", f"-rpc-addr={agent.rpc_address}", "-once", *flags, template, path)
    assert done.returncode == 0, done
    return path


@pytest.fixture
def hostile(cluster, agent):
    """An agent with a peer whose name and tags attempt template injection."""
    cluster.agent(OURS, 'x"; }', WEB, f"-tag=zone={EVIL}", profile="local", join=[agent])
    cluster.wait_all_alive()
    return agent


def test_the_prometheus_example_is_json_whatever_a_member_is_called(hostile, tmp_path):
    groups = json.loads(render_once(hostile, tmp_path, "serf.json").read_text("utf-8"))
    assert [group["labels"]["member"] for group in groups] == ["web-1", 'x"; }']
    assert groups[1]["labels"]["zone"] == EVIL


def test_the_hosts_example_has_a_line_for_each_member(hostile, tmp_path):
    lines = render_once(hostile, tmp_path, "hosts").read_text("utf-8").splitlines()
    assert [line.split()[1:] for line in lines] == [
        ["localhost"], ["web-1.node.serf", "web-1"], ["x____.node.serf", "x____"]]


def test_the_hosts_example_keeps_a_member_until_it_has_left(cluster, agent, tmp_path):
    peer = cluster.grow(OURS, "db-1", profile="local", join=[agent])
    peer.kill()
    cluster.wait_status("db-1", "failed")
    assert f"{peer.host} db-1.node.serf db-1\n" in render_once(agent, tmp_path, "hosts").read_text("utf-8")
    agent.cli("force-leave", "db-1")
    assert "db-1" not in render_once(agent, tmp_path, "hosts").read_text("utf-8")


def test_haproxy_accepts_its_example(hostile, tmp_path):
    if not shutil.which("haproxy"):
        pytest.skip("haproxy is not installed")
    path = render_once(hostile, tmp_path, "haproxy.cfg", '-check=haproxy -c -f "$1"')
    assert "server x____ " in path.read_text("utf-8")


def test_nginx_accepts_its_example_and_never_gets_an_invalid_file(hostile, tmp_path):
    if not shutil.which("nginx"):
        pytest.skip("nginx is not installed")
    check = nginx_check(tmp_path)
    path = render_once(hostile, tmp_path, "upstream.conf", f"-check={check}")
    good = path.read_text("utf-8")
    assert f"server {hostile.host}:80 " in good
    hostile.cli("tags", "-set=svc:web=0:passing")
    done = once(hostile, tmp_path / "upstream.conf.tmpl", path, f"-check={check}")
    assert done.returncode == 1 and "invalid port" in done.stderr and path.read_text("utf-8") == good


def test_the_traefik_example_is_valid_with_and_without_servers(agent, tmp_path):
    template, path = tmp_path / "traefik.yml.tmpl", tmp_path / "serf.yml"
    template.write_text(EXAMPLES[template.name], "utf-8")
    for servers in ([{"url": f"http://{agent.host}:80"}], []):
        assert once(agent, template, path).returncode == 0
        balancer = yaml.safe_load(path.read_text("utf-8"))["http"]["services"]["web"]["loadBalancer"]
        assert balancer == {"serversTransport": "web", "servers": servers}
        agent.cli("maint", "-enable")


@pytest.mark.parametrize("condition, old, is_kept", [
    ("fallback=db", "listen 80\ndb-1\n", True),
    ("fallback=db", "listen 81\ndb-1\n", False),  # The template has been edited.
    ("fallback=db", "listen 80\n", False),
    ("fallback=web", "listen 80\nweb-2\n", False),
    ("service=db", "listen 80\ndb-1\n", False)])
def test_a_template_with_fallbacks_keeps_its_servers_while_the_agent_knows_no_instance(agent, tmp_path, condition, old, is_kept):
    template, path = tmp_path / "template", tmp_path / "file"
    template.write_text("listen 80\n{{each %s}}\n{{name}}\n{{end}}\n" % condition, "ascii")
    path.write_text(old, "ascii")
    assert (once(agent, template, path).returncode, path.read_text("ascii")) == ((1, old) if is_kept else (0, "listen 80\n"))


def test_an_error_in_a_template_names_its_line(agent, tmp_path):
    template = tmp_path / "bad.tmpl"
    template.write_text("{{each}}\n{{nmae}}\n{{end}}\n", encoding="ascii")
    done = run(OURS, "render", f"-rpc-addr={agent.rpc_address}", template, tmp_path / "bad")
    assert done.returncode == 1 and not (tmp_path / "bad").exists()
    assert f'{template}, line 2: "nmae" is not a placeholder or directive; did you mean name' in done.stdout


def once(agent, template, path, *flags):
    return run(OURS, "render", f"-rpc-addr={agent.rpc_address}", "-once", *flags, template, path)


@pytest.mark.parametrize("text, flags, warns", [
    ("{{each service=web}}{{host}}:{{port}}{{end}}", [], True), ("{{each}}{{address}}{{end}}", ["-service=web"], True),
    ("{{each}}{{address}}:8080{{end}}", [], True), ("{{each}}{{address}}: {{port}}{{end}}", [], False),
    ("{{each service=web}}{{host}}:{{service.port}}{{end}}{{each}}{{port}}{{end}}", [], False)])
def test_the_gossip_port_in_place_of_a_service_port_gets_a_warning(agent, tmp_path, text, flags, warns):
    template = tmp_path / "ports.tmpl"
    template.write_text(f"\n{text}", encoding="ascii")
    done = once(agent, template, tmp_path / "ports", *flags)
    assert done.returncode == 0
    assert (f"{template}, line 2: " in done.stderr and "{{service.port}}" in done.stderr) if warns else not done.stderr


def test_braces_next_to_a_directive_are_text(agent, tmp_path):
    template = tmp_path / "map.tmpl"
    template.write_text('{{{each}}"{{name}}":{"n":{{number}}}{{between}},{{end}}} {{each}}{{{{name}}}}{{end}}', "ascii")
    assert once(agent, template, "/dev/stdout").stdout == '{"web-1":{"n":1}} {{web-1}}'


def test_a_template_saved_on_windows_is_accepted(agent, tmp_path):
    template, path = tmp_path / "names.tmpl", tmp_path / "names"
    template.write_bytes("{{each}}\r\n{{name}}\r\n{{end}}\r\n".encode("utf-8-sig"))
    assert once(agent, template, path).returncode == 0
    assert path.read_bytes() == b"web-1\r\n"


def test_the_output_can_be_a_pipe(agent, names):
    done = once(agent, names, "/dev/stdout")
    assert (done.returncode, done.stdout) == (0, "web-1\n")


def test_redirected_output_is_appended_to(agent, names, tmp_path):
    log = tmp_path / "log"
    log.write_text("before\n", "ascii")
    with open(log, "ab") as out:
        subprocess.run([OURS.path, "render", f"-rpc-addr={agent.rpc_address}", "-once", names, "/dev/stdout"],
                       stdout=out, env=environment(), timeout=60, check=True)
    assert log.read_text("ascii") == "before\nweb-1\n"


def test_the_output_may_not_overwrite_the_template(agent, names, tmp_path):
    before, link = names.read_text("ascii"), tmp_path / "link"
    link.symlink_to(names)
    for path in (names, link):
        done = once(agent, names, path)
        assert done.returncode == 1 and "must be different files" in done.stderr
    assert names.read_text("ascii") == before


@pytest.mark.parametrize("condition, reason", [
    ('tag.role="web"', "has quotes"), ("tag.role==web", "has one = too many"),
    ("status=dead", "is not a member status")])
def test_a_condition_that_no_member_can_meet_is_an_error(agent, tmp_path, condition, reason):
    template = tmp_path / "bad.tmpl"
    template.write_text(f"{{{{each {condition}}}}}{{{{name}}}}{{{{end}}}}", encoding="ascii")
    done = once(agent, template, tmp_path / "bad")
    assert done.returncode == 1 and reason in done.stdout


def test_the_default_for_a_missing_tag_is_not_escaped(agent, tmp_path):
    template, path = tmp_path / "paths.tmpl", tmp_path / "paths"
    template.write_text("{{each}}{{tag.path or /health?full=1}}{{end}}", encoding="ascii")
    assert once(agent, template, path).returncode == 0
    assert path.read_text("ascii") == "/health?full=1"


def test_new_contents_are_as_private_as_the_file_while_they_are_checked(agent, names, tmp_path):
    path = tmp_path / "names"
    path.touch(0o600)
    done = once(agent, names, path, '-check=test "$(stat -c %a "$1")" = 600')
    assert done.returncode == 0, done


def test_a_command_that_fails_after_the_change_is_named_as_such(agent, names, tmp_path):
    path = tmp_path / "names"
    done = once(agent, names, path, "-run=exit 3")
    assert done.returncode == 1 and path.read_text("ascii") == "web-1\n"
    assert f"{path} is written, but -run failed: 'exit 3' exited with status 3" in done.stdout


def test_being_stopped_before_the_first_write_is_a_failure(agent, names, tmp_path):
    begun = tmp_path / "begun"
    process = agent.background("render", "-once", f"-check=touch {begun}; exec sleep 30", names, tmp_path / "names")
    wait_until(begun.exists, "the check runs")
    process.terminate()
    assert process.wait(TIMEOUT_S) == 128 + signal.SIGTERM
    assert not (tmp_path / "names").exists()


@pytest.mark.parametrize("program, seeds", [(OURS, True), (OURS, False), (SERF, False)],
                         ids=["seeds", "no-seeds", "serf"])
def test_the_file_is_kept_until_a_restarted_agent_has_joined(cluster, agent, names, tmp_path, program, seeds):
    if not shutil.which(program.path):
        pytest.skip("HashiCorp Serf is not installed")
    balancer = cluster.agent(program, "lb", *[f"-retry-join={next_host()}"] * seeds, profile="local")
    balancer.join(agent)
    flags = ["-service=web", f'-run=cat "$1" >> {tmp_path}/loaded']
    render = Render(balancer, names, tmp_path / "names", *flags)
    wait_until(lambda: (tmp_path / "loaded").exists(), "the first reload")
    balancer.leave()
    balancer.start()
    render.wait_log("the agent has not joined yet")
    if seeds:
        done = once(balancer, names, render.path, *flags)
        assert done.returncode == 1 and "has not joined yet" in done.stdout
    assert render.path.read_text() == "web-1\n"
    cluster.agent(OURS, "web-2", WEB, profile="local", join=[agent]).join(balancer)
    render.wait("web-1\nweb-2\n")
    assert render.stop() == 0


def test_an_isolated_agent_keeps_only_a_file_that_would_have_no_servers(cluster, agent, names, tmp_path):
    balancer = cluster.agent(OURS, "lb", profile="local", join=[agent])
    hosts = Render(balancer, names, tmp_path / "hosts")
    backends = Render(balancer, names, tmp_path / "backends", "-service=web")
    hosts.wait("lb\nweb-1\n")
    backends.wait("web-1\n")
    agent.kill()
    hosts.wait("lb\n")
    backends.wait_log("the agent is isolated")
    assert balancer.info()["agent"]["member_list"] == "isolated"
    assert backends.path.read_text() == "web-1\n"
    assert once(balancer, names, tmp_path / "new", "-service=web").returncode == 0
    balancer.cli("force-leave", "web-1")
    backends.wait("")
    hosts.stop()
    backends.stop()


@pytest.mark.slow
def test_an_isolated_agent_does_not_lose_its_backends_one_by_one(cluster, agent, names, tmp_path):
    backends = [agent] + [cluster.agent(OURS, f"web-{n}", WEB, profile="local", join=[agent]) for n in range(2, 7)]
    balancer = cluster.agent(OURS, "lb", profile="local", join=[agent])
    render = Render(balancer, names, tmp_path / "names", "-service=web")
    everyone = "".join(f"{backend.name}\n" for backend in backends)
    render.wait(everyone)
    for backend in backends:
        backend.kill()
    wait_until(lambda: "failed" in balancer.statuses().values(), "the first backend is declared failed")
    render.wait_log("the agent is isolated")
    assert render.path.read_text() == everyone
    render.stop()


def test_sighup_rereads_the_template_and_keeps_it_if_the_new_one_is_invalid(agent, names, tmp_path):
    render = Render(agent, names, tmp_path / "names")
    render.wait("web-1\n")
    names.write_text("{{each}}{{name}} {{tag.a}}{{end}}")
    render.process.send_signal(signal.SIGHUP)
    render.wait("web-1 ")
    names.write_text("{{each}}")
    render.process.send_signal(signal.SIGHUP)
    render.wait_log("keeping the old template")
    agent.cli("tags", "-set=a=b")
    render.wait("web-1 b")
    assert render.stop() == 0


def test_sighup_keeps_a_template_that_came_from_a_pipe(agent, tmp_path):
    pipe = tmp_path / "template"
    os.mkfifo(pipe)
    render = Render(agent, pipe, tmp_path / "names")
    pipe.write_text("{{each}}{{name}} {{tag.a}}{{end}}")
    render.wait("web-1 ")
    render.process.send_signal(signal.SIGHUP)
    render.wait_log("is not a regular file")
    agent.cli("tags", "-set=a=b")
    render.wait("web-1 b")
    assert render.stop() == 0


@pytest.mark.parametrize("option", ["-check", "-run"])
def test_a_command_that_hangs_is_killed_at_its_timeout(agent, names, tmp_path, option):
    done = once(agent, names, tmp_path / "names", "-command-timeout=100ms", f"{option}=sleep 1000; true")
    assert done.returncode == 1 and "was killed after 100ms (-command-timeout)" in done.stdout
    assert (tmp_path / "names").exists() == (option == "-run")


@pytest.mark.slow
def test_a_reload_that_hangs_once_is_killed_by_default_and_repeated(agent, names, tmp_path):
    script = f"if mkdir {tmp_path}/hung; then sleep 1000; else touch {tmp_path}/reloaded; fi"
    agent.background("render", f"-run={script}", names, tmp_path / "names", stderr=subprocess.DEVNULL)
    wait_until((tmp_path / "reloaded").exists, "the reload has run again", timeout_after(2 * 60))


def test_in_place_keeps_the_inode_and_mode_sets_the_permissions(agent, names, tmp_path):
    path = tmp_path / "names"
    path.write_text("a longer old text\n")
    inode = path.stat().st_ino
    assert once(agent, names, path, "-in-place", "-mode=0600").returncode == 0
    assert (path.read_text(), path.stat().st_ino, path.stat().st_mode & 0o777) == ("web-1\n", inode, 0o600)
    for target in path, tmp_path / "new":  # unchanged contents, and a new file
        assert once(agent, names, target, "-mode=664").returncode == 0 and target.stat().st_mode & 0o777 == 0o664
    for wrong in "", "rw", "0999", "4755", "64":
        assert "-mode must be" in once(agent, names, path, f"-mode={wrong}").stdout


def test_the_default_escaping_warns_when_it_changes_a_value(agent, names, tmp_path):
    agent.cli("tags", "-set=net=10.0.0.0/24")
    names.write_text("{{each}}{{name}} {{tag.net}}{{end}}")
    done = once(agent, names, "/dev/stdout")
    assert done.stdout == "web-1 10.0.0.0_24" and "{{tag.net}} of web-1; use -escape=text" in done.stderr
    assert once(agent, names, "/dev/stdout", "-escape=word").stderr == ""
    done = once(agent, names, "/dev/stdout", "-escape=text")
    assert (done.stdout, done.stderr) == ("web-1 10.0.0.0/24", "")


@pytest.mark.parametrize("program", BOTH, ids=lambda program: program.kind)
def test_service_selects_the_same_members_in_every_command(cluster, names, tmp_path, program):
    if not shutil.which(program.path):
        pytest.skip("HashiCorp Serf is not installed")
    asked = cluster.agent(program, "a-failing", "-tag=svc:web=80:failing", profile="local")
    for name, *tags in [("b-maint", "svc:web=80:passing", "serf:maint=disk"), ("c-good", "svc:Web=81:passing"),
                        ("d-sick", "svc:web=80:passing", "health=failing"), ("e-other", "svc:web2=80:passing")]:
        cluster.agent(SERF if program is SERF else OURS, name, *[f"-tag={tag}" for tag in tags], profile="local",
                      join=[asked])
    wait_until(lambda: len(asked.members()) == 5, "all have joined")
    assert asked.cli("members", "-service=WEB", "-format={{name}}{{tab}}{{service.port}}",
                     program=OURS) == "c-good\t81\n"
    assert asked.cli("members", "-service=web", "-first", "-format={{name}}", program=OURS) == "c-good\n"
    assert asked.cli("wait", "-service=web", program=OURS) == "1 instance of web is healthy\n"
    done = asked.run("wait", "-service=web", "-alive=2", "-timeout=5s", program=OURS)
    assert done.returncode == 1 and "1 of 2 instances of web are healthy after 5s" in done.stdout
    assert once(asked, names, "/dev/stdout", "-service=web").stdout == "c-good\n"
    names.write_text("{{each service=web}}{{name}}:{{service.port}}{{end}}")
    assert once(asked, names, "/dev/stdout").stdout == "c-good:81"
    for command in ["members"], ["wait"], ["watch"], ["render", names, "/dev/stdout"]:
        done = asked.run(command[0], "-service=web.*", *command[1:], program=OURS)
        assert done.returncode == 1 and 'invalid -service "web.*"' in done.stdout


@pytest.mark.slow
def test_prometheus_reports_instances_that_are_down_instead_of_dropping_them(cluster, agent, tmp_path):
    if not shutil.which("prometheus"):
        pytest.skip("prometheus is not installed")
    # An agent's own /metrics stands in for an exporter, and nothing listens on the port of the broken one.
    peers = {}
    for name, port in ("good", 7374), ("crashing", 7374), ("broken", 9100):
        host = next_host()
        peers[name] = cluster.grow(OURS, name, f"-http-addr={host}", host=host, profile="local", join=[agent],
                                   config={"services": {"node": f"tcp://{host}:{port}"}})
    prometheus = PrometheusServer(tmp_path, agent, "node.json")
    try:
        prometheus.wait_for("up", "member", {"good": 1, "crashing": 1, "broken": 0})
        peers["crashing"].kill()
        cluster.wait_status("crashing", "failed")
        peers["broken"].leave()
        prometheus.wait_for("up", "member", {"good": 1, "crashing": 0})
    finally:
        prometheus.stop()


class Backend(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(self.server.server_address[0].encode())

    def log_message(self, *_):
        pass


def start_balancer(name, path, directory):
    """Returns the process, and the command that reloads it."""
    if name == "haproxy":
        process = subprocess.Popen(["haproxy", "-W", "-db", "-q", "-f", path])
        return process, f"kill -USR2 {process.pid}"
    (directory / "nginx.conf").write_text(without_privileges(
        f"daemon off; pid {directory}/pid; events {{}} http {{ access_log off; include {path}; }}", directory))
    process = subprocess.Popen(["nginx", "-e", directory / "log", "-c", directory / "nginx.conf"])
    return process, f"kill -HUP {process.pid}"


@pytest.mark.slow
@pytest.mark.parametrize("name, example", [("haproxy", "haproxy.cfg"), ("nginx", "upstream.conf")])
def test_a_real_balancer_fails_no_request_while_its_agent_restarts(cluster, tmp_path, name, example):
    if not shutil.which(name):
        pytest.skip(f"{name} is not installed")
    port, servers = next_port(), []

    def add_backend(*seeds):
        servers.append(http.server.ThreadingHTTPServer((next_host(), 0), Backend))
        threading.Thread(target=servers[-1].serve_forever, daemon=True).start()
        host, backend_port = servers[-1].server_address
        return cluster.agent(OURS, f"web-{len(servers)}", f"-tag=svc:web={backend_port}:passing", host=host,
                             profile="local", join=seeds)

    def request():
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                f"http://127.0.0.1:{port}/", timeout=TIMEOUT_S) as response:
            return response.read().decode()

    first = add_backend()
    agent = cluster.agent(OURS, "lb", f"-retry-join={first.address}", profile="local")
    agent.cli("wait", "-service=web")
    template, path = tmp_path / "template", tmp_path / example
    template.write_text(EXAMPLES[f"{example}.tmpl"].replace(":8080", f":{port}").replace("listen 80", f"listen {port}"))
    assert once(agent, template, path).returncode == 0
    balancer, reload = start_balancer(name, path, tmp_path)
    render = Render(agent, template, path, f"-run={reload}")
    try:
        wait_until(lambda: listening("127.0.0.1", port), "the balancer listens")
        agent.leave()
        first.process.send_signal(signal.SIGSTOP)  # a seed node that is slow to answer
        agent.start()
        wait_until(lambda: request() and "has not joined yet" in render.log.read_text(), "the file is kept")
        first.process.send_signal(signal.SIGCONT)
        second = add_backend(first)
        wait_until(lambda: request() == second.host, "the new backend gets requests")
    finally:
        first.process.send_signal(signal.SIGCONT)
        render.stop()
        balancer.terminate()
        balancer.wait(TIMEOUT_S)
        for server in servers:
            server.shutdown()
            server.server_close()


# --- servers that the agent cannot vouch for ---

def write_blocks(directory, *conditions, old=None):
    """Returns a template with a block of names for each condition, and the path of its file."""
    template, path = directory / "template", directory / "file"
    template.write_text("".join("{{each %s}}\n{{name}}\n{{end}}\n" % condition for condition in conditions), "ascii")
    if old is not None:
        path.write_text(old, "ascii")
    return template, path


@pytest.mark.parametrize("services, old, new", [
    ("web", "", "web-1\n"), ("web", "web-2\n", "web-1\n"), ("web", "web-12\n", "web-1\n"),
    ("web", "web-1\nweb-2\n", None), ("db", "db-2\n", None), ("web db", "web-2\ndb-2\n", None)])
def test_an_agent_that_has_not_joined_only_adds_its_own_healthy_instance(cluster, tmp_path, services, old, new):
    alone = cluster.agent(OURS, "web-1", WEB, "-tag=svc:db=80:failing", f"-retry-join={next_host()}")
    template, path = write_blocks(tmp_path, *(f"service={name}" for name in services.split()), old=old)
    assert (once(alone, template, path).returncode, path.read_text("ascii")) == (1, old)
    render = Render(alone, template, path, f"-status-file={tmp_path}/status")
    wait_until((tmp_path / "status").exists, "the first update")
    assert path.read_text("ascii") == (new or old)
    render.stop()


def test_a_file_without_peers_follows_an_agent_that_has_not_joined(cluster, tmp_path):
    alone = cluster.agent(OURS, "web-1", WEB, f"-retry-join={next_host()}")
    render = Render(alone, *write_blocks(tmp_path, "service=web", "service=db", old=""))
    render.wait("web-1\n")
    alone.cli("maint", "-enable")
    render.wait("")
    assert "not joined" not in render.log.read_text("utf-8")
    render.stop()


@pytest.mark.parametrize("other", ["service=web", "tag.serf:maint="])
def test_a_service_without_instances_does_not_keep_a_drained_instance_of_another(agent, tmp_path, other):
    template, path = write_blocks(tmp_path, other, "fallback=db", old="web-1\ndb-1\n")
    assert (once(agent, template, path).returncode, path.read_text("ascii")) == (1, "web-1\ndb-1\n")
    path.write_text("web-1\n", "ascii")
    agent.cli("maint", "-enable")
    assert (once(agent, template, path).returncode, path.read_text("ascii")) == (0, "")


@pytest.mark.parametrize("states, listed", [("passing", "db-0\n"), ("failing", ""), ("maint", ""), ("standby", ""),
                                            ("passing standby", ""), ("passing passing", "db-1\n")])
def test_an_instance_whose_agent_has_left_is_retained_only_if_it_was_healthy_and_alone(cluster, agent, tmp_path, states, listed):
    databases = [cluster.grow(OURS, f"db-{n}", f"-tag=svc:db=80:{state}", join=[agent], profile="local")
                 for n, state in enumerate(states.split())]
    databases[0].interrupt()
    cluster.wait_status("db-0", "left")
    template, path = write_blocks(tmp_path, "retained=db", old="db-0\n")
    assert (once(agent, template, path).returncode, path.read_text("ascii")) == (0, listed)


def test_a_starting_instance_is_retained_only_if_it_was_listed_and_until_its_check_fails(cluster, agent, tmp_path):
    check = {"command": f"until [ -e {tmp_path}/end ]; do sleep 0.1; done; false", "timeout": "10m"}
    cluster.grow(OURS, "db-0", join=[agent], profile="local", config={"services": {"db": {"port": 80, "check": check}}})
    for old in ("", "db-0\n"):
        template, path = write_blocks(tmp_path, "retained=db", old=old)
        assert (once(agent, template, path).returncode, path.read_text("ascii")) == (0, old)
    render = Render(agent, template, path, f"-status-file={tmp_path}/status")
    wait_until((tmp_path / "status").exists, "the first update")
    assert path.read_text("ascii") == "db-0\n"
    (tmp_path / "end").touch()
    render.wait("")
    render.stop()


def test_the_checksum_follows_the_contents_and_does_not_count_as_an_edit(agent, tmp_path):
    template, path = write_blocks(tmp_path, "fallback=web")
    sums = []
    for state in ("failing", "passing", "failing"):
        agent.cli("tags", f"-set=svc:web=80:{state}")
        assert once(agent, template, path, "-checksum=# sum").returncode == 0
        sums += re.findall(r"\n# sum (\w{16})\n\Z", path.read_text("ascii"))
    assert sums[0] == sums[2] != sums[1]
    agent.cli("tags", "-delete=svc:web")
    assert "knows no instance" in once(agent, template, path, "-checksum=# sum").stdout
