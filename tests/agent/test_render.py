"""`serf render` keeps a file in sync with the member list. The examples of docs/render.md are tried with the real
programs that read them."""

import json
import re
import shutil
import signal
import subprocess

import pytest

from agents import OURS, REPOSITORY, environment, run, wait_until
from nginx import without_privileges

EXAMPLES = dict(re.findall(r"(?ms)^`([\w.-]+\.tmpl)`:\n\n```\n(.*?)^```$",
                           (REPOSITORY / "docs/render.md").read_text("utf-8")))

EVIL = 'a","b":"\\\n'


class Render:
    """A running `serf render`."""

    def __init__(self, agent, template, path, *flags):
        self.path, self.log = path, agent.cluster.new_path("render", ".out")
        with open(self.log, "wb") as out:
            self.process = subprocess.Popen(
                [OURS.path, "render", f"-rpc-addr={agent.rpc_address}", "-interval=100ms", *flags,
                 template, path], stdout=out, stderr=subprocess.STDOUT, env=environment())

    def wait(self, text):
        def same():
            found = self.path.read_text("utf-8") if self.path.exists() else None
            return found == text, f"{found}\n{self.log.read_text('utf-8')}"
        wait_until(same, 10, f"the file is {text!r}")

    def stop(self):
        self.process.terminate()
        return self.process.wait(10)


@pytest.fixture
def agent(cluster):
    return cluster.agent(OURS, "web-1", "-tag=role=web", profile="local")


@pytest.fixture
def names(tmp_path):
    """A template that lists the live members."""
    path = tmp_path / "names.tmpl"
    path.write_text("{{each}}\n{{name}}\n{{end}}\n", encoding="ascii")
    return path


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
    wait_until(lambda: len(runs.read_text("utf-8").splitlines()) == 3, 10, "three changes")
    assert set(runs.read_text("utf-8").splitlines()) == {str(tmp_path / "names")}
    assert render.stop() == 0


def test_a_command_that_failed_runs_again_though_the_file_stays_the_same(cluster, agent, names, tmp_path):
    runs = tmp_path / "runs"
    render = Render(agent, names, tmp_path / "names", f'-run=echo run >> {runs}; [ -e {tmp_path}/repaired ]')
    wait_until(lambda: runs.exists() and runs.read_text() == "run\n", 10, "the command fails")
    (tmp_path / "repaired").touch()
    agent.cli("tags", "-set=unused=1")
    wait_until(lambda: runs.read_text() == "run\n" * 2, 10, "it runs again")
    cluster.agent(OURS, "web-2", profile="local", join=[agent])
    wait_until(lambda: runs.read_text() == "run\n" * 3, 10, "it runs for the next change only")
    render.stop()


def test_a_file_that_fails_the_check_does_not_replace_the_old_one(cluster, agent, names, tmp_path):
    render = Render(agent, names, tmp_path / "names", '-check=! grep bad "$1"')
    render.wait("web-1\n")
    bad = cluster.agent(OURS, "bad", profile="local", join=[agent])
    wait_until(lambda: "the new contents were refused" in render.log.read_text("utf-8"), 10,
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
    wait_until(lambda: "until the agent answers" in render.log.read_text("utf-8"), 10,
               "the lost agent is said")
    other.leave()
    agent.start()  # alone: fewer than two are alive
    wait_until(lambda: "members alive: 1, required by -alive: 2" in render.log.read_text("utf-8"), 10,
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
    cluster.agent(OURS, 'x"; }', "-tag=role=web", f"-tag=zone={EVIL}", profile="local", join=[agent])
    cluster.wait_all_alive()
    return agent


def test_the_prometheus_example_is_json_whatever_a_member_is_called(hostile, tmp_path):
    groups = json.loads(render_once(hostile, tmp_path, "serf.json").read_text("utf-8"))
    assert [group["labels"]["member"] for group in groups] == ["web-1", 'x"; }']
    assert groups[1]["labels"]["zone"] == EVIL


def test_the_hosts_example_has_a_line_for_each_member(hostile, tmp_path):
    lines = render_once(hostile, tmp_path, "hosts").read_text("utf-8").splitlines()
    assert [line.split()[1] for line in lines if not line.startswith("#")] == [
        "localhost", "web-1", "x____"]


def test_haproxy_accepts_its_example(hostile, tmp_path):
    if not shutil.which("haproxy"):
        pytest.skip("haproxy is not installed")
    path = render_once(hostile, tmp_path, "haproxy.cfg", '-check=haproxy -c -f "$1"')
    assert "server x____ " in path.read_text("utf-8")


def test_nginx_accepts_its_example_and_never_gets_an_invalid_file(hostile, tmp_path):
    """Uses the check command from the manual."""
    if not shutil.which("nginx"):
        pytest.skip("nginx is not installed")
    page = (REPOSITORY / "docs/render.md").read_text("utf-8")
    check = re.search("-check='(echo .*nginx.*)'", page)[1].replace("/run/", f"{tmp_path}/")
    check = check.replace("events {}", f"pid {tmp_path}/pid; error_log {tmp_path}/log; events {{}}")
    check = without_privileges(check, tmp_path)
    path = render_once(hostile, tmp_path, "upstream.conf", f"-check={check}")
    good = path.read_text("utf-8")
    assert f"server {hostile.host}:80;" in good
    hostile.cli("tags", "-set=port=x")
    done = once(hostile, tmp_path / "upstream.conf.tmpl", path, f"-check={check}")
    assert done.returncode == 1 and "invalid port" in done.stderr and path.read_text("utf-8") == good


def test_an_error_in_a_template_names_its_line(agent, tmp_path):
    template = tmp_path / "bad.tmpl"
    template.write_text("{{each}}\n{{nmae}}\n{{end}}\n", encoding="ascii")
    done = run(OURS, "render", f"-rpc-addr={agent.rpc_address}", template, tmp_path / "bad")
    assert done.returncode == 1 and not (tmp_path / "bad").exists()
    assert f'{template}, line 2: "nmae" is no word of templates; did you mean name' in done.stdout


def once(agent, template, path, *flags):
    return run(OURS, "render", f"-rpc-addr={agent.rpc_address}", "-once", *flags, template, path)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_template_saved_on_windows_is_accepted(agent, tmp_path, encoding):
    template, path = tmp_path / "names.tmpl", tmp_path / "names"
    template.write_bytes("{{each}}\r\n{{name}}\r\n{{end}}\r\n".encode(encoding))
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
    ("status=dead", "is no status of members")])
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
    assert f"{path} is written, but -run failed: 'exit 3' ended with status 3" in done.stdout


def test_being_stopped_before_the_first_write_is_a_failure(agent, names, tmp_path):
    begun = tmp_path / "begun"
    process = subprocess.Popen([OURS.path, "render", f"-rpc-addr={agent.rpc_address}", "-once",
                                f"-check=touch {begun}; exec sleep 30", names, tmp_path / "names"],
                               env=environment())
    wait_until(begun.exists, 10, "the check runs")
    process.terminate()
    assert process.wait(10) == 128 + signal.SIGTERM
    assert not (tmp_path / "names").exists()
